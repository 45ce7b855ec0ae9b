import java.io.File;
import java.io.StringReader;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs a two-broker cluster with clients in this JVM and shuts it down again, so that copies of the
 * JVM start with Kafka's classes loaded and compiled. The argument is "kraft" or "zookeeper".
 */
public class WarmUp {
    /** Enough to exceed the JIT compiler's thresholds on the produce and fetch paths. */
    private static final int RECORDS = 400;

    public static void main(String[] arguments) throws Exception {
        boolean isKraft = arguments[0].equals("kraft");
        Object zooKeeper = isKraft ? null : startZooKeeper();
        Object first = startBroker(1, isKraft);
        Object second = startBroker(2, isKraft);
        runClients();
        for (Object broker : List.of(second, first)) {
            call(broker, "shutdown");
            call(broker, "awaitShutdown");
        }
        if (zooKeeper != null) {
            call(zooKeeper, "shutdown");
        }
        System.gc();
        System.out.println("warm");
    }

    private static void call(Object target, String method) throws Exception {
        target.getClass().getMethod(method).invoke(target);
    }

    private static Object startZooKeeper() throws Exception {
        Class<?> serverClass = Class.forName("org.apache.zookeeper.server.ZooKeeperServer");
        Class<?> factoryClass = Class.forName("org.apache.zookeeper.server.ServerCnxnFactory");
        File data = new File("/warm-up/zookeeper");
        Object server = serverClass.getConstructor(File.class, File.class, int.class)
            .newInstance(data, data, 2_000);
        Object factory =
            factoryClass.getMethod("createFactory", int.class, int.class).invoke(null, 2181, 0);
        factoryClass.getMethod("startup", serverClass).invoke(factory, server);
        return factory;
    }

    private static Object startBroker(int id, boolean isKraft) throws Exception {
        String settings = "log.dirs=/warm-up/" + id
            + " log.cleaner.dedupe.buffer.size=4194304 controlled.shutdown.max.retries=1"
            + " offsets.topic.num.partitions=5 offsets.topic.replication.factor=2"
            + " transaction.state.log.num.partitions=5 transaction.state.log.replication.factor=2"
            + " listeners=PLAINTEXT://localhost:909" + id;
        if (isKraft) {
            settings += id == 1
                ? ",CONTROLLER://localhost:9090 process.roles=broker,controller"
                : " process.roles=broker";
            settings += " node.id=" + id
                + " controller.listener.names=CONTROLLER controller.quorum.voters=1@localhost:9090";
        } else {
            settings += " broker.id=" + id + " zookeeper.connect=localhost:2181";
        }
        settings = settings.replace(' ', '\n');
        if (isKraft) {
            String file = Files.writeString(Path.of("/tmp/" + id), settings).toString();
            String clusterId = "--cluster-id=cmVoZWFyc2FsLWthZmthAA";
            Tools.runInline("kafka.tools.StorageTool", "format", clusterId, "-c", file);
        }
        Properties properties = new Properties();
        properties.load(new StringReader(settings));
        Object server = buildServer(properties);
        call(server, "startup");
        return server;
    }

    private static Object buildServer(Properties properties) throws Exception {
        try {
            Method build = kafka.Kafka$.class.getDeclaredMethod("buildServer", Properties.class);
            build.setAccessible(true);
            return build.invoke(kafka.Kafka$.MODULE$, properties);
        } catch (NoSuchMethodException beforeKafka28) {
            Class<?> startable = Class.forName("kafka.server.KafkaServerStartable");
            return startable.getMethod("fromProps", Properties.class).invoke(null, properties);
        }
    }

    private static void runClients() throws Exception {
        Map<String, Object> settings = new HashMap<>();
        settings.put("bootstrap.servers", "localhost:9091");
        settings.put("group.id", "warm-up");
        settings.put("transactional.id", "warm-up");
        settings.put("auto.offset.reset", "earliest");
        Thread.sleep(1_000);
        try (Admin admin = Admin.create(settings)) {
            admin.createTopics(List.of(new NewTopic("warm-up", 2, (short) 2))).all().get();
        }
        var serializer = new StringSerializer();
        var deserializer = new StringDeserializer();
        try (var producer = new KafkaProducer<>(settings, serializer, serializer);
            var consumer = new KafkaConsumer<>(settings, deserializer, deserializer)) {
            consumer.subscribe(List.of("warm-up"));
            producer.initTransactions();
            producer.beginTransaction();
            for (int count = 1; count <= RECORDS; count++) {
                producer.send(new ProducerRecord<>("warm-up", "key " + count, "value")).get();
                if (count % 50 == 0) {
                    producer.commitTransaction();
                    producer.beginTransaction();
                }
                consumer.poll(Duration.ofSeconds(10));
            }
        }
    }
}
