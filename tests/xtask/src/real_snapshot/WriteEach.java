import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.PartitionInfo;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes to every partition of the given topics with acks=all, and prints the partitions that
 * reject the write.
 */
public class WriteEach {
    /** The arguments are a bootstrap server and the topics. */
    public static void main(String[] args) throws InterruptedException {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", args[0],
            "acks", "all",
            "enable.idempotence", "false",
            "request.timeout.ms", "4000",
            "delivery.timeout.ms", "10000");
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<String, String>(settings, text, text)) {
            Map<String, Future<?>> results = new TreeMap<>();
            for (int index = 1; index < args.length; index++) {
                for (PartitionInfo one : producer.partitionsFor(args[index])) {
                    var record = new ProducerRecord<>(one.topic(), one.partition(), "key", "value");
                    results.put(one.topic() + "-" + one.partition(), producer.send(record));
                }
            }
            for (var result : results.entrySet()) {
                try {
                    result.getValue().get();
                } catch (ExecutionException refused) {
                    System.out.println("refuses " + result.getKey());
                }
            }
        }
    }
}
