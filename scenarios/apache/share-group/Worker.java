import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Ships orders from a share group. The argument is the group's `share.auto.offset.reset`. */
public class Worker {
    private static final String BROKERS = "kafka-1:9092,kafka-2:9092";
    private static final String GROUP = "shipping";
    /** The offsets of the shipped orders. The file survives a kill. */
    private static final Path SHIPPED = Path.of("shipped");

    public static void main(String[] args) throws Exception {
        try (var admin = Admin.create(Map.of("bootstrap.servers", BROKERS))) {
            var group = new ConfigResource(ConfigResource.Type.GROUP, GROUP);
            var reset = new ConfigEntry("share.auto.offset.reset", args[0]);
            var change = new AlterConfigOp(reset, AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(group, List.of(change))).all().get();
        }

        Map<String, Object> config = Map.of("bootstrap.servers", BROKERS, "group.id", GROUP);
        var bytes = new ByteArrayDeserializer();
        var consumer = new KafkaShareConsumer<>(config, bytes, bytes);
        consumer.subscribe(List.of("orders"));
        while (true) {
            // Each poll acknowledges the orders of the previous one.
            for (var order : consumer.poll(Duration.ofMillis(500))) {
                Thread.sleep(50);
                Files.writeString(SHIPPED, order.offset() + "\n", CREATE, APPEND);
                int distinct = Set.copyOf(Files.readAllLines(SHIPPED)).size();
                System.out.println("shipped " + distinct + " orders");
            }
        }
    }
}
