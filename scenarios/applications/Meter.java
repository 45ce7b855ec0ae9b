// Publishes readings, and prints each one that Kafka has acknowledged.
//
// Bug: acks=1. The leader acknowledges a reading before it is replicated, and then fails.
// Fix: acks=all.

import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

public class Meter {
    public static void main(String[] args) throws Exception {
        var config = new Properties();
        config.put("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"));
        config.put("key.serializer", StringSerializer.class);
        config.put("value.serializer", StringSerializer.class);
        config.put("acks", List.of(args).contains("--fixed") ? "all" : "1");

        try (var producer = new KafkaProducer<String, String>(config)) {
            for (int number = 1; ; number++) {
                String id = System.getenv("REHEARSAL_PROCESS") + "-" + number;
                producer.send(new ProducerRecord<>("readings", id, "230 V")).get();
                System.out.println("rehearsal: sent " + id);
                Thread.sleep(100);
            }
        }
    }
}
