import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Deletes one of a share group's two topics, and checks that old state is still pruned. */
public class PruneShareState {
    private static final TopicPartition STATE = new TopicPartition("__share_group_state", 0);

    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", "kafka-1:9092",
            "group.id", "shipping",
            "key.deserializer", StringDeserializer.class,
            "value.deserializer", StringDeserializer.class);

        try (var admin = Admin.create(Map.of("bootstrap.servers", "kafka-1:9092"));
             var consumer = new KafkaShareConsumer<String, String>(config)) {
            consumer.subscribe(List.of("orders", "refunds"));
            consume(consumer, 5);
            admin.deleteTopics(List.of("refunds")).all().get();
            consume(consumer, 5);
            long afterDeletion = offset(admin, OffsetSpec.latest());

            consume(consumer, 20);
            long start = offset(admin, OffsetSpec.earliest());
            long end = offset(admin, OffsetSpec.latest());
            System.out.println("the state log has the offsets " + start + " to " + end);
            System.out.println("pruned beyond the deletion: " + (start > afterDeletion));
        }
    }

    private static void consume(KafkaShareConsumer<String, String> consumer, int records) {
        int consumed = 0;
        while (consumed < records) {
            consumed += consumer.poll(Duration.ofMillis(500)).count();
        }
    }

    private static long offset(Admin admin, OffsetSpec spec) throws Exception {
        return admin.listOffsets(Map.of(STATE, spec)).partitionResult(STATE).get().offset();
    }
}
