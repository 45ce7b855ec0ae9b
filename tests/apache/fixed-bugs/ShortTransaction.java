import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** Sends one record in a transaction with a timeout of one second, and prints the result. */
public class ShortTransaction {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", "kafka-1:9092",
            "transactional.id", "shop",
            "transaction.timeout.ms", 1000,
            "key.serializer", StringSerializer.class,
            "value.serializer", StringSerializer.class);

        var producer = new KafkaProducer<String, String>(config);
        producer.initTransactions();
        producer.beginTransaction();
        try {
            producer.send(new ProducerRecord<>("orders", "the first order")).get();
            System.out.println("send succeeded");
        } catch (ExecutionException error) {
            System.out.println("send failed: " + error.getCause().getClass().getSimpleName());
        } finally {
            producer.close(Duration.ZERO);
        }
    }
}
