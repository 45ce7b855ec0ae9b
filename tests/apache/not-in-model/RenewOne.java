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
 * Renews the orders of one broker and accepts those of another in one commit, then expects any
 * record. The argument is `sync` or `async`.
 */
public class RenewOne {
    public static void main(String[] args) throws Exception {
        var config = new Properties();
        config.put("bootstrap.servers", "kafka-1:9092");
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        config.put("group.id", "shipping");
        config.put("share.acknowledgement.mode", "explicit");
        var text = new StringDeserializer();
        var consumer = new KafkaShareConsumer<>(config, text, text);
        consumer.subscribe(List.of("orders"));

        boolean hasBoth = false;
        while (!hasBoth) {
            produce(producer);
            // Lets both brokers answer before the next poll.
            Thread.sleep(1000);
            var orders = consumer.poll(Duration.ZERO);
            hasBoth = orders.partitions().stream()
                .filter(partition -> !orders.records(partition).isEmpty())
                .count() == 2;
            for (var order : orders) {
                // Only an acceptance writes to the share coordinator, so it is answered last.
                boolean renews = hasBoth && order.partition() == 0;
                var type = renews ? AcknowledgeType.RENEW : AcknowledgeType.ACCEPT;
                consumer.acknowledge(order, type);
            }
        }
        if (args[0].equals("sync")) {
            System.out.println("committed: " + consumer.commitSync().values());
        } else {
            consumer.commitAsync();
        }
        produce(producer);
        // Outlasts the acquisition lock of 30 s.
        for (int second = 0; second < 40; second++) {
            if (!consumer.poll(Duration.ofSeconds(1)).isEmpty()) {
                System.exit(0);
            }
        }
        System.out.println("no records for 40 s");
        System.exit(1);
    }

    private static void produce(KafkaProducer<String, String> producer) throws Exception {
        for (int partition = 0; partition < 2; partition++) {
            producer.send(new ProducerRecord<>("orders", partition, null, "order")).get();
        }
    }
}
