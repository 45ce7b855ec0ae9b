import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Commits asynchronously for two seconds while a wakeup is pending. */
public class CommitAfterWakeup {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", "kafka-1:9092",
            "group.id", "billing",
            "enable.auto.commit", false,
            "key.deserializer", StringDeserializer.class,
            "value.deserializer", StringDeserializer.class);
        var offsets = Map.of(new TopicPartition("orders", 0), new OffsetAndMetadata(0));

        try (var consumer = new KafkaConsumer<String, String>(config)) {
            consumer.wakeup();
            for (int i = 0; i < 20; i++) {
                consumer.commitAsync(offsets, null);
                Thread.sleep(100);
            }
            System.out.println("no commit was interrupted");
        }
    }
}
