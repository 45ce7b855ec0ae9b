import java.io.IOException;
import java.net.Socket;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Moves the share coordinator, and asks the old one's PruneMetricReporter what is left. */
public class MoveShareState {
    private static final TopicPartition STATE = new TopicPartition("__share_group_state", 0);

    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", "kafka-1:9092",
            "group.id", "shipping",
            "key.deserializer", StringDeserializer.class,
            "value.deserializer", StringDeserializer.class);

        try (var admin = Admin.create(Map.of("bootstrap.servers", "kafka-1:9092"));
             var consumer = new KafkaShareConsumer<String, String>(config)) {
            // The metric appears only once there has been some state to prune.
            consumer.subscribe(List.of("orders"));
            int consumed = 0;
            while (consumed < 10) {
                consumed += consumer.poll(Duration.ofMillis(500)).count();
            }

            var topics = admin.describeTopics(List.of(STATE.topic())).allTopicNames().get();
            var oldLeader = topics.get(STATE.topic()).partitions().get(0).leader();
            int before = countMetrics(oldLeader.host());

            int otherBroker = oldLeader.id() == 1 ? 2 : 1;
            var move = new NewPartitionReassignment(List.of(otherBroker));
            admin.alterPartitionReassignments(Map.of(STATE, Optional.of(move))).all().get();
            while (!admin.listPartitionReassignments().reassignments().get().isEmpty()) {
                Thread.sleep(200);
            }
            Thread.sleep(2000);

            int after = countMetrics(oldLeader.host());
            System.out.printf("metrics on the old leader: %d before, %d after%n", before, after);
        }
    }

    private static int countMetrics(String host) throws IOException {
        try (var socket = new Socket(host, 9404)) {
            return socket.getInputStream().read();
        }
    }
}
