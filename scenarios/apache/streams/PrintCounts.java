import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.LongDeserializer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Prints the last committed count of each key. */
public class PrintCounts {
    public static void main(String[] args) {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", "kafka-1:9092,kafka-2:9092",
            "isolation.level", "read_committed",
            "auto.offset.reset", "earliest");
        var consumer =
            new KafkaConsumer<>(config, new StringDeserializer(), new LongDeserializer());
        var partition = new TopicPartition("counts", 0);
        consumer.assign(List.of(partition));

        var counts = new TreeMap<String, Long>();
        long end = consumer.endOffsets(List.of(partition)).get(partition);
        while (consumer.position(partition) < end) {
            for (var record : consumer.poll(Duration.ofMillis(100))) {
                counts.put(record.key(), record.value());
            }
        }
        System.out.println("counts: " + counts.values());
    }
}
