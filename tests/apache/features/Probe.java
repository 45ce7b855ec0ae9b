import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The `java` clients of the scenarios in this directory. The first argument selects one. */
class Probe {
    private static final Map<String, Object> CONFIG = Map.of("bootstrap.servers", "kafka-1:9092");

    public static void main(String[] args) throws Exception {
        switch (args[0]) {
            case "echo" -> echo(args);
            case "administer" -> administer();
            case "produce" -> produce("orders");
            case "transact" -> transact();
            case "commit" -> commitWithoutJoining();
            case "lose-thread" -> new Thread(() -> List.of().iterator().next()).start();
            case "throw" -> {
                onShutdown(() -> System.out.println("the hook ran"));
                throw new IOException("expected");
            }
            case "lose-main" -> {
                new Thread(Probe::sleep).start();
                throw new IOException("expected");
            }
            case "hang-in-hook" -> {
                onShutdown(Probe::sleep);
                System.exit(1);
            }
            case "halt-in-hook" -> {
                onShutdown(() -> Runtime.getRuntime().halt(7));
                sleep();
            }
            default -> sleep();
        }
    }

    private static void onShutdown(Runnable hook) {
        Runtime.getRuntime().addShutdownHook(new Thread(hook));
    }

    private static void sleep() {
        System.out.print("asleep");
        System.out.flush();
        new Semaphore(0).acquireUninterruptibly();
    }

    private static void echo(String[] args) throws IOException {
        try {
            new ProcessBuilder("true").start();
        } catch (IOException e) {
            System.err.println("cannot fork");
        }
        System.out.println(List.of(args) + " " + System.getProperty("probe.colour"));
        System.out.print(Files.readString(Path.of("note.txt")));
        System.exit(3);
    }

    private static void administer() throws Exception {
        try (var admin = Admin.create(CONFIG)) {
            var compacted = new NewTopic("compacted", Optional.empty(), Optional.empty())
                .configs(Map.of("cleanup.policy", "compact", "segment.ms", "100"));
            admin.createTopics(List.of(compacted)).all().get();
            admin.deleteTopics(List.of("obsolete")).all().get();
            admin.createPartitions(Map.of("orders", NewPartitions.increaseTo(2))).all().get();

            var orders = new ConfigResource(ConfigResource.Type.TOPIC, "orders");
            var retention = new ConfigEntry("retention.ms", null);
            var reset = new AlterConfigOp(retention, AlterConfigOp.OpType.DELETE);
            admin.incrementalAlterConfigs(Map.of(orders, List.of(reset))).all().get();

            for (String topic : List.of("orders", "compacted", "automatic")) {
                produce(topic);
            }
            var first = new TopicPartition("orders", 0);
            admin.deleteRecords(Map.of(first, RecordsToDelete.beforeOffset(5))).all().get();
        }
    }

    /** Commits one record after 4 s, and aborts another 5 s later. */
    private static void transact() throws Exception {
        var config = new HashMap<>(CONFIG);
        config.put("transactional.id", "shop");
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<>(config, text, text)) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("orders", "committed")).get();
            Thread.sleep(4000);
            producer.commitTransaction();
        }
        Thread.sleep(5000);
        try (var producer = new KafkaProducer<>(config, text, text)) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("orders", "aborted")).get();
            producer.abortTransaction();
        }
    }

    private static void commitWithoutJoining() {
        var config = new HashMap<>(CONFIG);
        config.put("group.id", "billing");
        var text = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(config, text, text)) {
            consumer.commitSync(Map.of(new TopicPartition("orders", 0), new OffsetAndMetadata(0)));
        } catch (CommitFailedException e) {
            System.out.println("rejected");
        }
    }

    private static void produce(String topic) throws Exception {
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<>(CONFIG, text, text)) {
            for (int number = 0; number < 10; number++) {
                producer.send(new ProducerRecord<>(topic, 0, "key", "value " + number)).get();
                Thread.sleep(50);
            }
        }
    }
}
