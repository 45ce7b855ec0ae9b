import java.time.Duration;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.IntegerDeserializer;
import org.apache.kafka.common.serialization.IntegerSerializer;

/** Places numbered orders, and bills them in a consumer group that fails over to the backup. */
public class Shop {
    private static final int ORDERS = 60;
    private static final Duration TIMEOUT = Duration.ofSeconds(2);
    private static final BitSet billed = new BitSet();

    public static void main(String[] args) throws Exception {
        try {
            usePrimary();
        } catch (TimeoutException e) {
            System.out.println("lost the primary after billing " + billed.cardinality());
        }
        useBackup();

        int missed = ORDERS - billed.cardinality();
        System.out.println(missed + " of " + ORDERS + " orders were never billed");
        System.exit(missed == 0 ? 0 : 1);
    }

    /** Places two orders for each one that it bills, so that the group lags. */
    private static void usePrimary() throws Exception {
        var producer = new KafkaProducer<>(Map.of("bootstrap.servers", "primary:9092"),
            new IntegerSerializer(), new IntegerSerializer());
        var consumer = subscribe("primary:9092", "orders", "earliest");
        for (int next = 0; ; next += 2) {
            if (next < ORDERS) {
                producer.send(new ProducerRecord<>("orders", next)).get();
                producer.send(new ProducerRecord<>("orders", next + 1)).get();
            }
            consumer.poll(TIMEOUT).forEach(order -> billed.set(order.value()));
            consumer.commitSync(TIMEOUT);
            Thread.sleep(200);
        }
    }

    private static void useBackup() {
        // Without a translated offset, the group starts at the end, which is Kafka's default.
        var consumer = subscribe("backup:9092", "primary.orders", "latest");
        for (var batch = consumer.poll(TIMEOUT); !batch.isEmpty(); batch = consumer.poll(TIMEOUT)) {
            batch.forEach(order -> billed.set(order.value()));
        }
    }

    private static KafkaConsumer<?, Integer> subscribe(String server, String topic, String reset) {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", server,
            "group.id", "billing",
            "auto.offset.reset", reset,
            "enable.auto.commit", false,
            "max.poll.records", 1);
        var consumer =
            new KafkaConsumer<>(config, new IntegerDeserializer(), new IntegerDeserializer());
        consumer.subscribe(List.of(topic));
        return consumer;
    }
}
