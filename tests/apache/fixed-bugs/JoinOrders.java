import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.KTable;

/** Joins two orders with their customer. The first order gets its customer only in an update. */
public class JoinOrders {
    private static final String NO_CUSTOMER = "nobody";

    public static void main(String[] args) throws Exception {
        writeInput();

        var builder = new StreamsBuilder();
        KTable<String, String> orders = builder.table("orders");
        KTable<String, String> customers = builder.table("customers");
        var joined = new TreeMap<String, String>();
        orders.join(customers, JoinOrders::customerId, (order, name) -> name)
            .toStream()
            .foreach((orderId, name) -> {
                joined.put(orderId, name);
                System.out.println("joined: " + joined);
            });

        var config = new Properties();
        config.put("bootstrap.servers", "kafka-1:9092");
        config.put("application.id", "join");
        config.put("default.key.serde", Serdes.StringSerde.class);
        config.put("default.value.serde", Serdes.StringSerde.class);
        // A cache would merge the two versions of the first order.
        config.put("statestore.cache.max.bytes", 0);
        new KafkaStreams(builder.build(), config).start();
        Thread.currentThread().join();
    }

    private static String customerId(String order) {
        return order.equals(NO_CUSTOMER) ? null : order;
    }

    private static void writeInput() {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", "kafka-1:9092",
            "key.serializer", StringSerializer.class,
            "value.serializer", StringSerializer.class);
        try (var producer = new KafkaProducer<String, String>(config)) {
            producer.send(new ProducerRecord<>("customers", "customer-1", "Ada"));
            producer.send(new ProducerRecord<>("orders", "order-1", NO_CUSTOMER));
            producer.send(new ProducerRecord<>("orders", "order-1", "customer-1"));
            producer.send(new ProducerRecord<>("orders", "order-2", "customer-1"));
        }
    }
}
