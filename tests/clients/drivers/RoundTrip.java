import java.io.FileInputStream;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/**
 * Writes a record to partition 0 of a topic and reads up to that record, using the client settings
 * from a file.
 */
public class RoundTrip {
    public static void main(String[] arguments) throws Exception {
        var settings = new Properties();
        settings.load(new FileInputStream(arguments[2]));
        settings.put("bootstrap.servers", arguments[0]);
        var partition = new TopicPartition(arguments[1], 0);
        var record = new ProducerRecord<>(partition.topic(), 0, "key", "java");
        var text = new StringSerializer();
        var read = new StringDeserializer();
        try (var producer = new KafkaProducer<>(settings, text, text);
                var consumer = new KafkaConsumer<>(settings, read, read)) {
            long offset = producer.send(record).get().offset();
            consumer.assign(List.of(partition));
            consumer.seek(partition, 0);
            while (consumer.position(partition) <= offset) {
                consumer.poll(Duration.ofSeconds(1)).forEach(it -> System.out.println(it.value()));
            }
        }
    }
}
