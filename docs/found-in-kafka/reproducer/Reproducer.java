import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import kafka.server.KafkaConfig;
import kafka.server.KafkaRaftServer;
import kafka.tools.StorageTool;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.UnsupportedVersionException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Time;
import org.apache.kafka.common.utils.Utils;

/**
 * Reproduces a finding on a Kafka 4 cluster on loopback ports 29400 to 29405. The nodes run inside
 * this JVM, unless the finding needs to pause one.
 * The last line of the output says whether the bug occurred.
 */
public class Reproducer {
    static final int CONTROLLER = 0;
    /** A broker that has no replica of orders and is never stopped. */
    static final int BOOTSTRAP = 5;
    static final String CLUSTER_ID = Uuid.randomUuid().toString();
    static final String DYNAMIC_QUORUM = String.join(",", address(0), address(1), address(2));
    static final TopicPartition ORDERS = new TopicPartition("orders", 0);
    static final Map<String, Object> CLIENT = Map.of("bootstrap.servers", address(BOOTSTRAP));
    static final Map<Integer, KafkaRaftServer> SERVERS = new HashMap<>();
    static final Map<Integer, Process> PROCESSES = new HashMap<>();
    static Path directory;
    static Admin admin;

    /** Commits a transaction while its partition is offline, and aborts the next transaction. */
    static boolean markerSkipped() throws Exception {
        createCluster(List.of(1, 2));
        // Keep the coordinator's log off the brokers that will stop.
        var stateLog = new NewTopic("__transaction_state", Map.of(0, List.of(3, 4, BOOTSTRAP)))
            .configs(Map.of("cleanup.policy", "compact", "min.insync.replicas", "2"));
        admin.createTopics(List.of(stateLog)).all().get();
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<>(client("transactional.id", "shop"), text, text)) {
            producer.initTransactions();
            beginAndSend(producer, "committed");
            stop(2);
            stop(1);
            require("the partition is offline", partition -> partition.leader() == null);
            producer.commitTransaction();
            System.out.println("commitTransaction() succeeded");
            start(1);
            start(2);
            require("both replicas are in sync", partition -> partition.isr().size() == 2);
            beginAndSend(producer, "aborted");
            producer.abortTransaction();
            // This record shows that the consumer has read past the other two.
            beginAndSend(producer, "last");
            producer.commitTransaction();
        }
        List<String> received = readCommittedUntil("last");
        System.out.println("a read_committed consumer receives " + received);
        return !received.contains("committed");
    }

    /** Moves the only in-sync replica to another broker and back. */
    static boolean eligibleWithoutLog() throws Exception {
        createCluster(List.of(1, 2, 3));
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<>(CLIENT, text, text)) {
            for (int index = 0; index < 20; index++) {
                producer.send(new ProducerRecord<>(ORDERS.topic(), "record")).get();
            }
        }
        stop(2);
        stop(3);
        reassign(4, 2, 3);
        await("broker 4 leads", partition -> isLeader(4, partition));
        // Broker 1 needs a moment to delete its log.
        Thread.sleep(2_000);
        stop(1);
        reassign(1, 2, 3);
        stop(4);
        start(1);
        if (!await("broker 1 leads", partition -> isLeader(1, partition))) {
            return false;
        }
        var latest = admin.listOffsets(Map.of(ORDERS, OffsetSpec.latest()));
        long end = latest.partitionResult(ORDERS).get().offset();
        System.out.println("20 records were acknowledged, and the log ends at offset " + end);
        return end < 20;
    }

    /** Removes one of two replicas, and restarts the other as if it had crashed. */
    static boolean removedReplicaBlocksElection() throws Exception {
        createCluster(List.of(1, 2));
        reassign(2);
        require("broker 2 leads", partition -> isLeader(2, partition));
        stop(2);
        require("the partition is offline", partition -> !isLeader(2, partition));
        Files.delete(directory.resolve("2/.kafka_cleanshutdown"));
        start(2);
        return !await("broker 2 leads", partition -> isLeader(2, partition));
    }

    /** Replaces a reassignment that is in progress with one that keeps all replicas. */
    static boolean reassignmentKeepsOldList() throws Exception {
        createCluster(List.of(1, 2));
        stop(3);
        reassign(1, 3);
        reassign(1, 2, 3);
        start(3);
        require("broker 3 is in sync", partition -> ids(partition.isr()).contains(3));
        return !await("there are three replicas", partition -> partition.replicas().size() == 3);
    }

    /** Removes a paused voter, which then responds to the leader's BeginQuorumEpoch request. */
    static boolean removedVoterCrashesLeader() throws Exception {
        createDynamicQuorum();
        QuorumInfo quorum = admin.describeMetadataQuorum().quorumInfo().get();
        var follower = quorum.voters().stream()
            .filter(voter -> voter.replicaId() != quorum.leaderId())
            .findFirst().orElseThrow();
        signal("STOP", follower.replicaId());
        // The leader sends the request 1 to 2 s after the last fetch, and waits 2 s for a response.
        Thread.sleep(2_100);
        admin.removeRaftVoter(follower.replicaId(), follower.replicaDirectoryId()).all().get();
        System.out.println("removeRaftVoter() succeeded");
        signal("CONT", follower.replicaId());
        if (!PROCESSES.get(quorum.leaderId()).waitFor(10, TimeUnit.SECONDS)) {
            return false;
        }
        String log = Files.readString(directory.resolve(quorum.leaderId() + ".log"));
        System.out.println("the leader, node " + quorum.leaderId() + ", has exited:");
        log.lines().dropWhile(line -> !line.contains("fatal fault")).limit(5)
            .forEach(System.out::println);
        return log.contains("Unexpected acknowledgement from non-voter");
    }

    /** Delays the commit of the leader's removal until the request times out, and adds a broker. */
    static boolean removedLeaderStays() throws Exception {
        createDynamicQuorum();
        QuorumInfo quorum = admin.describeMetadataQuorum().quorumInfo().get();
        var leader = quorum.voters().stream()
            .filter(voter -> voter.replicaId() == quorum.leaderId())
            .findFirst().orElseThrow();
        int follower = (leader.replicaId() + 1) % 3;
        signal("STOP", follower);
        try {
            admin.removeRaftVoter(leader.replicaId(), leader.replicaDirectoryId()).all().get();
        } catch (ExecutionException e) {
            System.out.println("removeRaftVoter() failed: " + e.getCause());
        }
        // The request times out after 2 s, and a leader without a majority resigns after 3 s.
        signal("CONT", follower);
        if (brokerStarts(3)) {
            return false;
        }
        QuorumInfo later = admin.describeMetadataQuorum().quorumInfo().get();
        var voters = later.voters().stream().map(voter -> voter.replicaId()).toList();
        System.out.println("node " + later.leaderId() + " leads the voters " + voters);
        // Show that the removed leader was the only obstacle.
        signal("TERM", leader.replicaId());
        return !voters.contains(later.leaderId()) && brokerStarts(4);
    }

    /** Edits a follower's files as if it had lost power between a segment roll and the flush. */
    static boolean recoveryKeepsGap() throws Exception {
        createCluster(List.of(2, 1, 3), Map.of("min.insync.replicas", "2", "segment.ms", "60000"));
        Path log = directory.resolve("1/orders-0");
        Path rolledSegment = log.resolve("%020d.log".formatted(0));
        long now = System.currentTimeMillis();
        send(now - 120_000, "a", "b");
        long bytesOnDisk = Files.size(rolledSegment);
        send(now - 120_000, "c", "d");
        // The later timestamp rolls the segment at offset 4.
        send(now, "last");
        stop(1);

        System.out.println("discard what node 1 wrote after b, but keep the empty new segment");
        truncate(rolledSegment, bytesOnDisk);
        truncate(log.resolve("%020d.log".formatted(4)), 0);
        Files.delete(directory.resolve("1/.kafka_cleanshutdown"));
        for (String name : List.of("recovery-point", "replication")) {
            Path checkpoint = directory.resolve("1/" + name + "-offset-checkpoint");
            Files.writeString(checkpoint, "0\n1\norders 0 0\n");
        }

        start(1);
        require("all replicas are in sync", partition -> partition.isr().size() == 3);
        System.out.println("broker 2 serves " + readCommittedUntil("last"));
        stop(2);
        require("broker 1 leads", partition -> isLeader(1, partition));
        List<String> received = readCommittedUntil("last");
        System.out.println("broker 1 serves " + received);
        return !received.contains("d");
    }

    /** Recreates a topic between a consumer's last poll and its automatic commit on closing. */
    static boolean oldEpochBlocksConsumer(String groupProtocol) throws Exception {
        createCluster(List.of(1, 2));
        // Raise the leader epoch above that of a new partition.
        reassign(2, 3);
        require("broker 2 leads", partition -> isLeader(2, partition));
        send(System.currentTimeMillis(), "old");
        try (var first = subscribe(groupProtocol)) {
            if (!pollUntil(first, "old").contains("old")) {
                throw new IllegalStateException("the first consumer timed out");
            }
            System.out.println("delete the topic, and create it again");
            admin.deleteTopics(List.of(ORDERS.topic())).all().get();
            createTopic(List.of(1, 2), Map.of());
        }
        var offsets = admin.listConsumerGroupOffsets("billing").partitionsToOffsetAndMetadata();
        System.out.println("the first consumer has closed, and committed " + offsets.get());
        send(System.currentTimeMillis(), "a", "b", "last");
        try (var second = subscribe(groupProtocol)) {
            List<String> received = pollUntil(second, "last");
            System.out.println("the next consumer of " + second.assignment() + " gets " + received);
            return received.isEmpty();
        }
    }

    /** Renews records on one broker and accepts records on another, in one commit. */
    static boolean renewalStallsShareConsumer(boolean commitsSync) throws Exception {
        var serializer = new StringSerializer();
        try (var consumer = shareTwoPartitions();
                var producer = new KafkaProducer<>(CLIENT, serializer, serializer)) {
            for (var record : pollBothPartitions(producer, consumer)) {
                // Only an acceptance writes to the share coordinator, so it is answered last.
                // The lookup by name lets this file compile with releases that lack RENEW.
                String type = record.partition() == 0 ? "RENEW" : "ACCEPT";
                consumer.acknowledge(record, AcknowledgeType.valueOf(type));
            }
            if (commitsSync) {
                System.out.println("errors of commitSync(): " + consumer.commitSync().values());
            } else {
                consumer.commitAsync();
            }
            sendToBothPartitions(producer);
            // Outlast the acquisition lock of 30 s.
            for (int second = 0; second < 40; second++) {
                if (!consumer.poll(Duration.ofSeconds(1)).isEmpty()) {
                    return false;
                }
            }
            System.out.println("poll() has returned no records for 40 s");
            return true;
        }
    }

    /** Renews one partition's records for a while, and meanwhile produces to the other. */
    static boolean shareRecordReturnedTwice(int renewalSeconds) throws Exception {
        var serializer = new StringSerializer();
        try (var consumer = shareTwoPartitions();
                var producer = new KafkaProducer<>(CLIENT, serializer, serializer)) {
            var records = consumer.poll(Duration.ZERO);
            // The group starts at the end of the log, so this waits until it has joined.
            for (int attempt = 0; records.isEmpty(); attempt++) {
                if (attempt == 60) {
                    throw new IllegalStateException("no poll returned a record");
                }
                producer.send(new ProducerRecord<>(ORDERS.topic(), 0, null, "slow")).get();
                records = consumer.poll(Duration.ofSeconds(1));
            }
            producer.send(new ProducerRecord<>(ORDERS.topic(), 1, null, "quick")).get();
            for (int second = 0; second < renewalSeconds + 3; second++) {
                String type = second < renewalSeconds ? "RENEW" : "ACCEPT";
                for (var record : records) {
                    consumer.acknowledge(record, AcknowledgeType.valueOf(type));
                    if (type.equals("ACCEPT")) {
                        System.out.println("accept " + record.partition() + "@" + record.offset());
                    }
                }
                Thread.sleep(1_000);
                try {
                    records = consumer.poll(Duration.ofSeconds(1));
                } catch (IllegalStateException e) {
                    System.out.println("poll() throws " + e);
                    return e.getMessage().startsWith("All records must be acknowledged");
                }
            }
            return false;
        }
    }

    public static void main(String[] arguments) throws Exception {
        directory = Files.createTempDirectory("kafka-reproducer");
        int exitCode = 1;
        try {
            boolean isReproduced = switch (arguments[0]) {
                case "marker-skipped" -> markerSkipped();
                case "eligible-without-log" -> eligibleWithoutLog();
                case "removed-replica-blocks-election" -> removedReplicaBlocksElection();
                case "reassignment-keeps-old-list" -> reassignmentKeepsOldList();
                case "removed-voter-crashes-leader" -> removedVoterCrashesLeader();
                case "removed-leader-stays" -> removedLeaderStays();
                case "recovery-keeps-gap" -> recoveryKeepsGap();
                case "old-epoch-blocks-consumer" -> oldEpochBlocksConsumer("classic");
                case "old-epoch-blocks-consumer--control" -> oldEpochBlocksConsumer("consumer");
                case "renewal-stalls-share-consumer" -> renewalStallsShareConsumer(true);
                case "renewal-stalls-share-consumer--control" -> renewalStallsShareConsumer(false);
                case "share-record-returned-twice" -> shareRecordReturnedTwice(45);
                case "share-record-returned-twice--control" -> shareRecordReturnedTwice(5);
                default -> throw new IllegalArgumentException("unknown finding " + arguments[0]);
            };
            System.out.println(isReproduced ? "REPRODUCED" : "not reproduced");
            exitCode = 0;
        } catch (Exception e) {
            e.printStackTrace();
        }
        for (int id = BOOTSTRAP; id >= CONTROLLER; id--) {
            Optional.ofNullable(SERVERS.get(id)).ifPresent(KafkaRaftServer::shutdown);
        }
        for (Process process : PROCESSES.values()) {
            process.destroyForcibly().waitFor();
        }
        Utils.delete(directory.toFile());
        System.exit(exitCode);
    }

    static void createCluster(List<Integer> replicas) throws Exception {
        createCluster(replicas, Map.of("min.insync.replicas", "2"));
    }

    static void createCluster(List<Integer> replicas, Map<String, String> topicConfig)
            throws Exception {
        for (int id = CONTROLLER; id <= BOOTSTRAP; id++) {
            start(id);
        }
        admin = Admin.create(CLIENT);
        createTopic(replicas, topicConfig);
    }

    static void createTopic(List<Integer> replicas, Map<String, String> config) throws Exception {
        var topic = new NewTopic(ORDERS.topic(), Map.of(0, replicas));
        admin.createTopics(List.of(topic.configs(config))).all().get();
        require("the topic exists", partition -> ids(partition.isr()).equals(replicas));
    }

    /** Starts three controllers as child processes, and waits until all of them fetch. */
    static void createDynamicQuorum() throws Exception {
        var voters = new StringJoiner(",");
        for (int id = 0; id < 3; id++) {
            voters.add(id + "@" + address(id) + ":" + Uuid.randomUuid());
        }
        for (int id = 0; id < 3; id++) {
            startProcess(id, "controller", "--initial-controllers", voters.toString());
        }
        for (int attempt = 0; attempt < 30; attempt++) {
            admin = Admin.create(Map.of("bootstrap.controllers", DYNAMIC_QUORUM));
            List<QuorumInfo.ReplicaState> states = List.of();
            try {
                states = admin.describeMetadataQuorum().quorumInfo().get().voters();
            } catch (ExecutionException e) {
                // A controller rejects clients until it has loaded the metadata version.
                if (!(e.getCause() instanceof UnsupportedVersionException)) {
                    throw e;
                }
            }
            Thread.sleep(2_000);
            if (states.stream().filter(voter -> voter.logEndOffset() > 0).count() == 3) {
                return;
            }
            admin.close();
        }
        throw new IllegalStateException("timed out waiting until all voters fetch");
    }

    /** Formats and starts a node that uses the dynamic quorum, as a child process. */
    static void startProcess(int id, String role, String... formatOptions) throws Exception {
        System.out.println("start node " + id);
        var settings = new Properties();
        settings.putAll(Map.of(
            "node.id", "" + id,
            "process.roles", role,
            "listeners", (role.equals("broker") ? "PLAINTEXT://" : "CONTROLLER://") + address(id),
            "controller.listener.names", "CONTROLLER",
            "controller.quorum.bootstrap.servers", DYNAMIC_QUORUM,
            "log.dirs", directory.resolve("" + id).toString()));
        Path file = directory.resolve(id + ".properties");
        format(file, settings, formatOptions);
        String classPath = System.getProperty("java.class.path");
        var java = new ProcessBuilder("java", "-cp", classPath, "kafka.Kafka", file.toString());
        PROCESSES.put(id, java.redirectError(directory.resolve(id + ".log").toFile()).start());
    }

    /** Starts a broker process, and waits until it is ready or gives up registering (60 s). */
    static boolean brokerStarts(int id) throws Exception {
        startProcess(id, "broker");
        for (int second = 0; second < 120; second++) {
            boolean hasExited = PROCESSES.get(id).waitFor(1, TimeUnit.SECONDS);
            String log = Files.readString(directory.resolve(id + ".log"));
            if (log.contains("Kafka Server started")) {
                System.out.println("broker " + id + " is ready");
                return true;
            }
            if (hasExited) {
                System.out.println("broker " + id + " has exited:");
                log.lines().filter(line -> line.contains(" ERROR ")).limit(1)
                    .forEach(System.out::println);
                return false;
            }
        }
        throw new IllegalStateException("broker " + id + " has neither started nor exited");
    }

    static void signal(String name, int id) throws Exception {
        System.out.println("send SIG" + name + " to node " + id);
        String command = "kill -" + name + " " + PROCESSES.get(id).pid();
        new ProcessBuilder("sh", "-c", command).inheritIO().start().waitFor();
    }

    static String address(int id) {
        return "127.0.0.1:" + (29400 + id);
    }

    static void start(int id) throws Exception {
        System.out.println("start node " + id);
        var settings = new Properties();
        settings.putAll(Map.of(
            "node.id", "" + id,
            "process.roles", id == CONTROLLER ? "controller" : "broker",
            "listeners", (id == CONTROLLER ? "CONTROLLER://" : "PLAINTEXT://") + address(id),
            "controller.listener.names", "CONTROLLER",
            "controller.quorum.voters", CONTROLLER + "@" + address(CONTROLLER),
            "log.cleaner.dedupe.buffer.size", "2000000",
            "auto.create.topics.enable", "false",
            "offsets.topic.num.partitions", "1",
            "transaction.state.log.num.partitions", "1",
            "log.dirs", directory.resolve("" + id).toString()));
        settings.put("share.coordinator.state.topic.num.partitions", "1");
        Path file = directory.resolve(id + ".properties");
        if (!Files.exists(file)) {
            format(file, settings);
        }
        var server = new KafkaRaftServer(KafkaConfig.fromProps(settings), Time.SYSTEM);
        server.startup();
        SERVERS.put(id, server);
    }

    /** Writes a node's configuration file, and formats its log directory. */
    static void format(Path file, Properties settings, String... options) throws Exception {
        try (var output = Files.newOutputStream(file)) {
            settings.store(output, null);
        }
        var command = new ArrayList<>(
            List.of("format", "--cluster-id", CLUSTER_ID, "--config", file.toString()));
        command.addAll(List.of(options));
        var discarded = new PrintStream(OutputStream.nullOutputStream());
        StorageTool.execute(command.toArray(String[]::new), discarded);
    }

    static void truncate(Path file, long bytes) throws Exception {
        try (var channel = FileChannel.open(file, StandardOpenOption.WRITE)) {
            channel.truncate(bytes);
        }
    }

    static void stop(int id) {
        System.out.println("stop node " + id);
        SERVERS.remove(id).shutdown();
    }

    static void reassign(Integer... replicas) throws Exception {
        System.out.println("reassign to " + List.of(replicas));
        var target = Optional.of(new NewPartitionReassignment(List.of(replicas)));
        admin.alterPartitionReassignments(Map.of(ORDERS, target)).all().get();
    }

    static Map<String, Object> client(String property, String value) {
        var settings = new HashMap<>(CLIENT);
        settings.put(property, value);
        return settings;
    }

    static void beginAndSend(KafkaProducer<String, String> producer, String value)
            throws Exception {
        System.out.println("begin a transaction, and send the record: " + value);
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(ORDERS.topic(), value)).get();
    }

    /** Sends each value in its own batch, with acks=all. */
    static void send(long timestampMs, String... values) throws Exception {
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<>(CLIENT, text, text)) {
            for (String value : values) {
                producer.send(new ProducerRecord<>(ORDERS.topic(), 0, timestampMs, null, value))
                    .get();
            }
        }
        System.out.println("acknowledged: " + List.of(values));
    }

    /** Creates a cluster with a partition on each of two brokers, and a share consumer of both. */
    static KafkaShareConsumer<String, String> shareTwoPartitions() throws Exception {
        createCluster(List.of(1), Map.of());
        var secondPartition = NewPartitions.increaseTo(2, List.of(List.of(2)));
        admin.createPartitions(Map.of(ORDERS.topic(), secondPartition)).all().get();
        var settings = client("share.acknowledgement.mode", "explicit");
        settings.put("group.id", "shipping");
        var text = new StringDeserializer();
        var consumer = new KafkaShareConsumer<>(settings, text, text);
        consumer.subscribe(List.of(ORDERS.topic()));
        return consumer;
    }

    static void sendToBothPartitions(KafkaProducer<String, String> producer) throws Exception {
        for (int partition = 0; partition < 2; partition++) {
            producer.send(new ProducerRecord<>(ORDERS.topic(), partition, null, "order")).get();
        }
    }

    /** Sends and accepts records until one poll covers both partitions, and returns that poll. */
    static ConsumerRecords<String, String> pollBothPartitions(
            KafkaProducer<String, String> producer, KafkaShareConsumer<String, String> consumer)
            throws Exception {
        for (int attempt = 0; attempt < 60; attempt++) {
            sendToBothPartitions(producer);
            // Let both brokers respond before the next poll.
            Thread.sleep(1_000);
            var records = consumer.poll(Duration.ZERO);
            var partitions = new HashSet<Integer>();
            records.forEach(record -> partitions.add(record.partition()));
            if (partitions.size() == 2) {
                return records;
            }
            records.forEach(consumer::acknowledge);
        }
        throw new IllegalStateException("no poll returned records of both partitions");
    }

    static KafkaConsumer<String, String> subscribe(String groupProtocol) {
        var settings = client("group.protocol", groupProtocol);
        settings.putAll(Map.of("group.id", "billing", "auto.offset.reset", "earliest"));
        var text = new StringDeserializer();
        var consumer = new KafkaConsumer<>(settings, text, text);
        consumer.subscribe(List.of(ORDERS.topic()));
        return consumer;
    }

    static List<String> readCommittedUntil(String lastValue) {
        var settings = client("isolation.level", "read_committed");
        var text = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(settings, text, text)) {
            consumer.assign(List.of(ORDERS));
            consumer.seek(ORDERS, 0);
            List<String> values = pollUntil(consumer, lastValue);
            if (!values.contains(lastValue)) {
                throw new IllegalStateException("the consumer timed out after receiving " + values);
            }
            return values;
        }
    }

    /** Polls up to 30 s for a value, and returns all values received. */
    static List<String> pollUntil(KafkaConsumer<String, String> consumer, String lastValue) {
        var values = new ArrayList<String>();
        for (int attempt = 0; attempt < 30 && !values.contains(lastValue); attempt++) {
            consumer.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
        }
        return values;
    }

    /** Waits up to 15 s for a condition, and prints the partition's state. */
    static boolean await(String name, Predicate<TopicPartitionInfo> condition) throws Exception {
        for (int attemptsLeft = 30; ; attemptsLeft--) {
            Thread.sleep(500);
            try {
                var topics = admin.describeTopics(List.of(ORDERS.topic())).allTopicNames().get();
                var state = topics.get(ORDERS.topic()).partitions().get(0);
                boolean holds = condition.test(state);
                if (holds || attemptsLeft == 0) {
                    System.out.printf("  %s: %s (replicas %s, ISR %s, ELR %s)%n",
                        name, holds, ids(state.replicas()), ids(state.isr()), ids(state.elr()));
                    return holds;
                }
            } catch (ExecutionException e) {
                if (attemptsLeft == 0) {
                    throw e;
                }
            }
        }
    }

    static void require(String name, Predicate<TopicPartitionInfo> condition) throws Exception {
        if (!await(name, condition)) {
            throw new IllegalStateException("timed out waiting until " + name);
        }
    }

    static boolean isLeader(int id, TopicPartitionInfo partition) {
        return partition.leader() != null && partition.leader().id() == id;
    }

    static List<Integer> ids(List<Node> nodes) {
        return nodes.stream().map(Node::id).toList();
    }
}
