import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.Random;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes the position of each order to `shipped`, in one transaction with its offset. The argument
 * is the transactional id. Each new consumer joins the group in another way.
 */
public class GroupWorker {
    private static final Random RANDOM = new Random();

    public static void main(String[] args) {
        var producerConfig = HuntClients.config();
        producerConfig.put("transactional.id", args[0]);
        producerConfig.put("transaction.timeout.ms", 5000);
        producerConfig.put("max.block.ms", 8000);
        while (true) {
            var text = new StringSerializer();
            var producer = new KafkaProducer<>(producerConfig, text, text);
            try (var consumer = subscribe(args[0])) {
                ship(consumer, producer);
            } catch (KafkaException e) {
                // The next producer ends the open transaction.
                System.out.println("starting again after " + e);
            }
            producer.close(Duration.ZERO);
        }
    }

    private static KafkaConsumer<String, String> subscribe(String name) {
        Properties config = HuntClients.config();
        config.put("group.id", "shipping");
        config.put("enable.auto.commit", false);
        config.put("isolation.level", "read_committed");
        config.put("auto.offset.reset", "earliest");
        config.put("max.poll.interval.ms", 10_000);
        config.put("default.api.timeout.ms", 8000);
        boolean isClassic = RANDOM.nextInt(3) == 0;
        if (isClassic) {
            config.put("session.timeout.ms", 4000);
            config.put("heartbeat.interval.ms", 1000);
            String assignor = RANDOM.nextBoolean() ? "Range" : "CooperativeSticky";
            String assignorClass = "org.apache.kafka.clients.consumer." + assignor + "Assignor";
            config.put("partition.assignment.strategy", assignorClass);
        } else {
            config.put("group.protocol", "consumer");
        }
        if (RANDOM.nextInt(3) == 0) {
            config.put("group.instance.id", name);
        }
        var text = new StringDeserializer();
        var consumer = new KafkaConsumer<>(config, text, text);
        if (isClassic || RANDOM.nextBoolean()) {
            consumer.subscribe(List.of("orders"));
        } else {
            consumer.subscribe(new SubscriptionPattern("ord.*"));
        }
        return consumer;
    }

    /** Returns after a random number of transactions. */
    private static void ship(
            KafkaConsumer<String, String> consumer, KafkaProducer<String, String> producer) {
        producer.initTransactions();
        for (int remaining = 1 + RANDOM.nextInt(12); remaining > 0; ) {
            var orders = consumer.poll(Duration.ofSeconds(1));
            if (orders.isEmpty()) {
                continue;
            }
            producer.beginTransaction();
            for (var order : orders) {
                String position = order.partition() + "@" + order.offset();
                producer.send(new ProducerRecord<>("shipped", position));
            }
            producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata());
            producer.commitTransaction();
            remaining--;
        }
    }
}
