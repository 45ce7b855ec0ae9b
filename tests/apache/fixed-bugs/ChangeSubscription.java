import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Switches from orders to the empty topic of refunds, and counts the orders that still arrive. */
public class ChangeSubscription {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", "kafka-1:9092",
            "group.id", "billing",
            "group.protocol", "consumer",
            "auto.offset.reset", "earliest",
            "max.poll.records", 1,
            "key.deserializer", StringDeserializer.class,
            "value.deserializer", StringDeserializer.class);

        // Let orders accumulate, so that the first fetch has more than one poll can return.
        Thread.sleep(2000);
        try (var consumer = new KafkaConsumer<String, String>(config)) {
            consumer.subscribe(List.of("orders"));
            if (consumer.poll(Duration.ofSeconds(8)).isEmpty()) {
                throw new RuntimeException("no order arrived before the change");
            }

            consumer.subscribe(List.of("refunds"));
            int orders = 0;
            for (int i = 0; i < 5; i++) {
                orders += consumer.poll(Duration.ofMillis(100)).count();
            }
            System.out.println("orders after the change: " + orders);
        }
    }
}
