import java.io.IOException;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.utils.Utils;

/**
 * Reproduces recovery-deletes-log on one combined node, on loopback ports 29400 and 29401. The
 * argument is a directory on a small file system of its own, which this program fills. The last
 * line of the output says whether acknowledged records were lost.
 */
public final class FullDisk {
    private static final String TOPIC = "orders";
    private static final int PARTITIONS = 6;
    private static final long DISK_BYTES_MAX = 256L << 20;
    private static final long FREE_BYTES = 1_200_000;
    private static final String CONTROLLER = "127.0.0.1:29400";
    private static final String BROKER = "127.0.0.1:29401";

    /** On the small file system: the topic's logs and the filler. */
    private final Path small;
    /** On another file system: the configuration, the metadata log and the node's output. */
    private final Path large;
    private volatile Process node;

    private FullDisk(Path disk) throws IOException {
        small = Files.createTempDirectory(disk, "reproducer");
        large = Files.createTempDirectory("reproducer");
    }

    public static void main(String[] arguments) throws Exception {
        Path disk = Path.of(arguments[0]);
        if (!Files.isDirectory(disk) || Files.getFileStore(disk).getTotalSpace() > DISK_BYTES_MAX) {
            System.err.println("-Ddisk must be a directory on a file system of at most 256 MiB");
            System.exit(2);
        }
        var reproducer = new FullDisk(disk);
        Runtime.getRuntime().addShutdownHook(new Thread(reproducer::cleanUp));
        try {
            System.out.println(reproducer.losesRecords() ? "REPRODUCED" : "not reproduced");
        } catch (IllegalStateException e) {
            System.err.println(Files.readString(reproducer.large.resolve("output")));
            throw e;
        }
    }

    private boolean losesRecords() throws Exception {
        format();
        require(starts(), "the node did not start");
        try (var admin = Admin.create(Map.of("bootstrap.servers", BROKER))) {
            admin.createTopics(List.of(new NewTopic(TOPIC, PARTITIONS, (short) 1))).all().get();
        }
        Path filler = small.resolve("filler");
        long fillerBytes = Files.getFileStore(small).getUsableSpace() - FREE_BYTES;
        require(fillerBytes >= 0, "the file system has less than 1.2 MB free");
        Files.write(filler, new byte[(int) fillerBytes]);
        long[] acknowledged = produceUntilFull();
        require(node.waitFor(60, TimeUnit.SECONDS), "the node did not exit on the full disk");

        System.out.println("the disk is full, and the node has exited");
        if (!starts()) {
            System.out.println("the node has exited again, so free the disk");
            Files.delete(filler);
            require(starts(), "the node did not start with free space");
        }

        long[] served = endOffsets();
        boolean hasLostRecords = false;
        for (int partition = 0; partition < PARTITIONS; partition++) {
            System.out.printf("%s-%d: %d records acknowledged, log end offset %d%n",
                TOPIC, partition, acknowledged[partition], served[partition]);
            hasLostRecords |= served[partition] < acknowledged[partition];
        }
        return hasLostRecords;
    }

    /** Sends to the partitions in turn, and returns each one's number of acknowledged records. */
    private static long[] produceUntilFull() throws InterruptedException {
        Map<String, Object> settings = Map.of("bootstrap.servers", BROKER, "acks", "all",
            "linger.ms", 0, "request.timeout.ms", 10_000, "delivery.timeout.ms", 10_000);
        var bytes = new ByteArraySerializer();
        long[] acknowledged = new long[PARTITIONS];
        try (var producer = new KafkaProducer<>(settings, bytes, bytes)) {
            for (int partition = 0; ; partition = (partition + 1) % PARTITIONS) {
                producer.send(new ProducerRecord<>(TOPIC, partition, null, new byte[1_000])).get();
                acknowledged[partition]++;
            }
        } catch (ExecutionException e) {
            return acknowledged;
        }
    }

    private static long[] endOffsets() throws ExecutionException, InterruptedException {
        var latest = new HashMap<TopicPartition, OffsetSpec>();
        for (int partition = 0; partition < PARTITIONS; partition++) {
            latest.put(new TopicPartition(TOPIC, partition), OffsetSpec.latest());
        }
        long[] offsets = new long[PARTITIONS];
        try (var admin = Admin.create(Map.of("bootstrap.servers", BROKER))) {
            admin.listOffsets(latest).all().get()
                .forEach((partition, end) -> offsets[partition.partition()] = end.offset());
        }
        return offsets;
    }

    private void format() throws IOException, InterruptedException {
        var settings = new Properties();
        settings.putAll(Map.of(
            "node.id", "1",
            "process.roles", "broker,controller",
            "listeners", "PLAINTEXT://" + BROKER + ",CONTROLLER://" + CONTROLLER,
            "controller.listener.names", "CONTROLLER",
            "controller.quorum.voters", "1@" + CONTROLLER,
            "log.dirs", small.resolve("data").toString(),
            "metadata.log.dir", large.resolve("metadata").toString()));
        try (OutputStream output = Files.newOutputStream(Path.of(configFile()))) {
            settings.store(output, null);
        }
        Process tool = java("kafka.tools.StorageTool", "format",
            "--cluster-id", Uuid.randomUuid().toString(), "--config", configFile());
        require(tool.waitFor() == 0, "the directories could not be formatted");
    }

    /** Starts the node, and waits until it is ready or has exited. */
    private boolean starts() throws IOException, InterruptedException {
        System.out.println("start the node");
        node = java("kafka.Kafka", configFile());
        for (int second = 0; second < 180; second++) {
            if (node.waitFor(1, TimeUnit.SECONDS)) {
                return false;
            }
            String log = Files.readString(large.resolve("output"));
            if (log.contains("Kafka Server started")) {
                log.lines().filter(line -> line.contains("Corruption found"))
                    .forEach(System.out::println);
                return true;
            }
        }
        throw new IllegalStateException("the node has neither started nor exited");
    }

    private Process java(String... arguments) throws IOException {
        String classPath = System.getProperty("java.class.path");
        var command = new ArrayList<>(List.of("java", "-cp", classPath));
        command.addAll(List.of(arguments));
        return new ProcessBuilder(command).redirectErrorStream(true)
            .redirectOutput(large.resolve("output").toFile()).start();
    }

    private String configFile() {
        return large.resolve("server.properties").toString();
    }

    private static void require(boolean condition, String problem) {
        if (!condition) {
            throw new IllegalStateException(problem);
        }
    }

    private void cleanUp() {
        if (node != null) {
            node.destroyForcibly().onExit().join();
        }
        try {
            Utils.delete(small.toFile());
            Utils.delete(large.toFile());
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }
}
