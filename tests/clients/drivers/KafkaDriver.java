import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

/** Implements the `LineDriver` commands from programs.py with kafka-clients. */
public class KafkaDriver {
    static String bootstrap;
    static final Map<String, Producer<String, String>> producers = new HashMap<>();
    static final Map<String, Thread> consumers = new ConcurrentHashMap<>();

    public static void main(String[] arguments) {
        bootstrap = arguments[0];
        for (var lines = new Scanner(System.in); lines.hasNextLine(); ) {
            try {
                var answer = execute(List.of(lines.nextLine().split(" ")));
                System.out.println("ok " + String.join(" ", answer));
            } catch (Exception error) {
                error.printStackTrace();
                System.out.println("error " + error);
            }
        }
        System.exit(0);
    }

    static List<String> execute(List<String> words) throws Exception {
        String topic = words.get(1);
        var rest = words.stream().skip(3).toList();
        switch (words.get(0)) {
            case "produce" -> {
                var producer = producers.computeIfAbsent(words.get(2), KafkaDriver::producer);
                return send(producer, topic, rest);
            }
            case "transact" -> transact(topic, words.get(2).equals("commit"), rest);
            case "subscribe" -> subscribe(topic, words.get(2), rest.get(0), rest.get(1));
            case "close" -> consumers.remove(words.get(2)).join();
            default -> {
                try (var admin = Admin.create(settings())) {
                    administer(admin, topic, words.get(2));
                }
            }
        }
        return List.of();
    }

    static Properties settings(String... pairs) {
        var settings = new Properties();
        settings.put("bootstrap.servers", bootstrap);
        for (var part : List.of("key", "value")) {
            settings.put(part + ".serializer", StringSerializer.class);
            settings.put(part + ".deserializer", StringDeserializer.class);
        }
        for (int at = 0; at < pairs.length; at += 2) settings.put(pairs[at], pairs[at + 1]);
        return settings;
    }

    static Producer<String, String> producer(String mode) {
        return new KafkaProducer<>(switch (mode) {
            case "default", "acks-all", "idempotent" -> settings();
            default -> settings("compression.type", mode);
        });
    }

    static List<String> send(Producer<String, String> producer, String topic, List<String> values) {
        List<String> acknowledged = new CopyOnWriteArrayList<>();
        for (var value : values) {
            producer.send(new ProducerRecord<>(topic, value, value), (at, error) -> {
                if (error == null) acknowledged.add(value);
                else error.printStackTrace();
            });
        }
        producer.flush();
        return acknowledged;
    }

    static void transact(String topic, boolean commits, List<String> values) {
        var settings = settings("transactional.id", topic);
        try (var producer = new KafkaProducer<String, String>(settings)) {
            producer.initTransactions();
            producer.beginTransaction();
            send(producer, topic, values);
            var offset = Map.of(new TopicPartition(topic, 0), new OffsetAndMetadata(values.size()));
            producer.sendOffsetsToTransaction(offset, new ConsumerGroupMetadata(topic));
            if (commits) producer.commitTransaction();
            else producer.abortTransaction();
        }
    }

    static void subscribe(String topic, String name, String group, String isolation) {
        var settings = settings("group.id", group, "auto.offset.reset", "earliest");
        if (!isolation.equals("default")) settings.put("isolation.level", isolation);
        settings.put("group.protocol", System.getProperty("group.protocol", "classic"));
        consumers.put(name, new Thread(() -> {
            try (var consumer = new KafkaConsumer<String, String>(settings)) {
                consumer.subscribe(List.of(topic));
                while (consumers.containsKey(name)) {
                    for (var record : consumer.poll(Duration.ofMillis(100))) {
                        System.out.println("value " + name + " " + record.value());
                    }
                    var line = new StringBuilder("partitions " + name);
                    for (var assigned : consumer.assignment()) {
                        // Block until the consumer has resolved its starting offset.
                        consumer.position(assigned);
                        line.append(" " + assigned.partition());
                    }
                    System.out.println(line);
                }
            }
        }));
        consumers.get(name).start();
    }

    /** Makes the same calls as `kafka-topics --describe`. Returns each partition's ISR size. */
    static List<String> describe(Admin admin, String topic) throws Exception {
        var names = admin.listTopics(new ListTopicsOptions().listInternal(true)).names().get();
        require(names.contains(topic), "the topic");
        var described = admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic);
        admin.describeConfigs(List.of(resource(topic))).all().get();
        var live = admin.describeCluster().nodes().get();
        var partitions = new HashSet<TopicPartition>();
        for (var partition : described.partitions()) {
            require(live.contains(partition.leader()), "a leader");
            partitions.add(new TopicPartition(topic, partition.partition()));
        }
        admin.listPartitionReassignments(partitions).reassignments().get();
        return described.partitions().stream().map(info -> "" + info.isr().size()).toList();
    }

    static void administer(Admin admin, String topic, String group) throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, 1, (short) 2))).all().get();
        admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(2))).all().get();
        var entry = new ConfigEntry("retention.ms", "12345678");
        var change = new AlterConfigOp(entry, AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(resource(topic), List.of(change))).all().get();
        require(describe(admin, topic).size() == 2, "the new partition");
        var configs = admin.describeConfigs(List.of(resource(topic))).all().get();
        require(configs.toString().contains("12345678"), "the setting");
        var first = new TopicPartition(topic, 0);
        admin.listOffsets(Map.of(first, OffsetSpec.forTimestamp(1))).all().get();
        admin.deleteRecords(Map.of(first, RecordsToDelete.beforeOffset(0))).all().get();
        var brokers = admin.describeCluster().nodes().get().stream().map(Node::id).toList();
        // By default, the admin client waits a minute for a broker that has just died.
        var briefly = new DescribeLogDirsOptions().timeoutMs(5000);
        var dirs = admin.describeLogDirs(brokers, briefly).allDescriptions().get();
        require(dirs.toString().contains(topic), "the log");
        var described = admin.describeConsumerGroups(List.of(group)).all().get().get(group);
        require(!described.members().isEmpty(), "the member");
        var groups = admin.listConsumerGroups(new ListConsumerGroupsOptions().timeoutMs(5000));
        require(groups.all().get().toString().contains(group), "the group");
        admin.deleteTopics(List.of(topic)).all().get();
    }

    static ConfigResource resource(String topic) {
        return new ConfigResource(ConfigResource.Type.TOPIC, topic);
    }

    static void require(boolean isFound, String what) {
        if (!isFound) throw new IllegalStateException(what + " is missing");
    }
}
