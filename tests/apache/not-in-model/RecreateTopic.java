import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Recreates a topic between a consumer's last poll and its automatic commit on closing. */
public class RecreateTopic {
    private static final Map<String, Object> CLUSTER = Map.of("bootstrap.servers", "kafka-1:9092");

    public static void main(String[] args) throws Exception {
        produce(5);
        try (var admin = Admin.create(CLUSTER); var first = subscribe(args[0])) {
            readThrough(first, 4);
            admin.deleteTopics(List.of("orders")).all().get();
            admin.createTopics(List.of(new NewTopic("orders", 1, (short) 1))).all().get();
            Thread.sleep(1000);
        }
        produce(10);
        try (var second = subscribe(args[0])) {
            readThrough(second, 9);
            System.out.println("the second consumer read the last record");
        }
    }

    private static void produce(int count) throws Exception {
        var serializer = new StringSerializer();
        try (var producer = new KafkaProducer<>(CLUSTER, serializer, serializer)) {
            for (int i = 0; i < count; i++) {
                producer.send(new ProducerRecord<>("orders", "order " + i + " of " + count)).get();
            }
        }
    }

    private static KafkaConsumer<String, String> subscribe(String protocol) {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", "kafka-1:9092",
            "group.id", "billing",
            "group.protocol", protocol,
            "auto.offset.reset", "earliest");
        var deserializer = new StringDeserializer();
        var consumer = new KafkaConsumer<>(config, deserializer, deserializer);
        consumer.subscribe(List.of("orders"));
        return consumer;
    }

    private static void readThrough(KafkaConsumer<String, String> consumer, long lastOffset) {
        long offset = -1;
        while (offset < lastOffset) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                System.out.println("read " + record.value());
                offset = record.offset();
            }
        }
    }
}
