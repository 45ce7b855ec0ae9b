import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Renews a slow order once a second while a quick one arrives on another broker, and then accepts
 * all orders. The argument is the number of renewals.
 */
public class SlowShareWorker {
    public static void main(String[] args) throws Exception {
        var config = new Properties();
        config.put("bootstrap.servers", "kafka-1:9092");
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        config.put("group.id", "shipping");
        config.put("share.acknowledgement.mode", "explicit");
        var text = new StringDeserializer();
        var consumer = new KafkaShareConsumer<>(config, text, text);
        consumer.subscribe(List.of("orders"));

        // The group starts at the end of the log, so this waits until it has joined.
        var orders = consumer.poll(Duration.ZERO);
        while (orders.isEmpty()) {
            producer.send(new ProducerRecord<>("orders", 0, null, "slow")).get();
            orders = consumer.poll(Duration.ofSeconds(1));
        }
        producer.send(new ProducerRecord<>("orders", 1, null, "quick")).get();
        int renewals = Integer.parseInt(args[0]);
        for (int round = 0; round < renewals + 3; round++) {
            var type = round < renewals ? AcknowledgeType.RENEW : AcknowledgeType.ACCEPT;
            for (var order : orders) {
                System.out.println(type + " " + order.partition() + "@" + order.offset());
                consumer.acknowledge(order, type);
            }
            Thread.sleep(1000);
            orders = consumer.poll(Duration.ofSeconds(1));
        }
        System.exit(0);
    }
}
