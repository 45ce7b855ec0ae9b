import java.io.File;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Writes the position of each order to `shipped` before it accepts or rejects the order. The
 * argument is the `share.acquire.mode`.
 */
public class ShareWorker {
    private static final String GROUP = "shipping";
    private static final Map<String, String> GROUP_CONFIG = Map.of(
        "share.auto.offset.reset", "earliest",
        "share.isolation.level", "read_committed",
        // Kafka drops an order at this limit, so it is as high as possible.
        "share.delivery.count.limit", "25",
        "errors.deadletterqueue.topic.name", "dlq.orders",
        "errors.deadletterqueue.copy.record.enable", "true");

    public static void main(String[] args) throws Exception {
        configureGroup();
        var config = HuntClients.config();
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        config.put("group.id", GROUP);
        config.put("share.acknowledgement.mode", "explicit");
        config.put("share.acquire.mode", args[0]);
        config.put("max.poll.records", 10);
        var text = new StringDeserializer();
        var consumer = new KafkaShareConsumer<>(config, text, text);
        consumer.subscribe(List.of("orders"));

        var random = new Random();
        while (true) {
            List<String> positions = new ArrayList<>();
            boolean renews = false;
            for (var order : consumer.poll(Duration.ofSeconds(1))) {
                var type = switch (random.nextInt(12)) {
                    case 0 -> AcknowledgeType.RELEASE;
                    case 1 -> AcknowledgeType.RENEW;
                    case 2 -> AcknowledgeType.REJECT;
                    default -> AcknowledgeType.ACCEPT;
                };
                if (type == AcknowledgeType.ACCEPT || type == AcknowledgeType.REJECT) {
                    positions.add(order.partition() + "@" + order.offset());
                }
                renews |= type == AcknowledgeType.RENEW;
                // Only the next commit or poll sends this.
                consumer.acknowledge(order, type);
            }
            if (!positions.isEmpty()) {
                producer.send(new ProducerRecord<>("shipped", String.join(" ", positions))).get();
            }
            try {
                switch (random.nextInt(3)) {
                    // A renewal would trigger `renewal-stalls-share-consumer`.
                    case 0 -> {
                        if (!renews) {
                            consumer.commitSync(Duration.ofSeconds(3));
                        }
                    }
                    case 1 -> consumer.commitAsync();
                    default -> {}
                }
            } catch (TimeoutException e) {
                System.out.println("the commit timed out");
            }
        }
    }

    private static void configureGroup() throws Exception {
        // The file survives a kill, so no admin request is needed during the faults.
        if (!new File("configured").createNewFile()) {
            return;
        }
        List<AlterConfigOp> changes = new ArrayList<>();
        GROUP_CONFIG.forEach((key, value) ->
            changes.add(new AlterConfigOp(new ConfigEntry(key, value), AlterConfigOp.OpType.SET)));
        try (var admin = Admin.create(HuntClients.config())) {
            var group = new ConfigResource(ConfigResource.Type.GROUP, GROUP);
            admin.incrementalAlterConfigs(Map.of(group, changes)).all().get();
        }
    }
}
