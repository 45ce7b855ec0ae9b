import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Commits a group's first offset in a transaction that lasts two seconds, and reads it back. */
public class SlowOffsetCommit {
    public static void main(String[] args) throws Exception {
        Map<String, Object> producerConfig = Map.of(
            "bootstrap.servers", "kafka-1:9092",
            "transactional.id", "billing",
            "key.serializer", StringSerializer.class,
            "value.serializer", StringSerializer.class);
        Map<String, Object> consumerConfig = Map.of(
            "bootstrap.servers", "kafka-1:9092",
            "group.id", "billing",
            "key.deserializer", StringDeserializer.class,
            "value.deserializer", StringDeserializer.class);
        var orders = new TopicPartition("orders", 0);

        try (var producer = new KafkaProducer<String, String>(producerConfig);
             var consumer = new KafkaConsumer<String, String>(consumerConfig)) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.sendOffsetsToTransaction(
                Map.of(orders, new OffsetAndMetadata(1)), consumer.groupMetadata());
            Thread.sleep(2000);
            producer.commitTransaction();

            // Leave time for the commit marker to reach the group coordinator.
            Thread.sleep(1000);
            OffsetAndMetadata found = consumer.committed(Set.of(orders)).get(orders);
            System.out.println("committed offset: " + (found == null ? "none" : found.offset()));
        }
    }
}
