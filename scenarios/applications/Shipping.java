// Writes a shipment for each order. The orders are written in transactions.
//
// Bug: the consumer reads uncommitted records (the default), so aborted orders are shipped.
// Fix: isolation.level=read_committed.

import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Shipping {
    public static void main(String[] args) throws Exception {
        var config = new Properties();
        config.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        config.put("key.serializer", StringSerializer.class);
        config.put("value.serializer", StringSerializer.class);
        config.put("key.deserializer", StringDeserializer.class);
        config.put("value.deserializer", StringDeserializer.class);
        config.put("group.id", "shipping");
        config.put("auto.offset.reset", "earliest");
        config.put("enable.auto.commit", false);
        if (List.of(args).contains("--fixed")) {
            config.put("isolation.level", "read_committed");
        }

        try (var consumer = new KafkaConsumer<String, String>(config);
                var producer = new KafkaProducer<String, String>(config)) {
            consumer.subscribe(List.of("orders"));
            while (true) {
                var orders = consumer.poll(Duration.ofSeconds(1));
                for (var order : orders) {
                    var shipment = new ProducerRecord<>("shipments", order.key(), order.value());
                    producer.send(shipment).get();
                }
                if (!orders.isEmpty()) {
                    consumer.commitSync();
                }
            }
        }
    }
}
