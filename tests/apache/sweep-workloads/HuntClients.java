import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Client settings that the programs in this directory share. */
public class HuntClients {
    /** Short timeouts let a client give up on a silent broker while the faults still last. */
    static Properties config() {
        var config = new Properties();
        config.put("bootstrap.servers", "kafka-1:9092,kafka-2:9092,kafka-3:9092");
        config.put("request.timeout.ms", 3000);
        config.put("socket.connection.setup.timeout.ms", 1000);
        config.put("socket.connection.setup.timeout.max.ms", 2000);
        config.put("metadata.max.age.ms", 5000);
        return config;
    }

    /** Reads the committed records of these topics from the beginning. */
    static KafkaConsumer<String, String> reader(String... topics) {
        var config = config();
        config.put("isolation.level", "read_committed");
        config.put("auto.offset.reset", "earliest");
        var text = new StringDeserializer();
        var consumer = new KafkaConsumer<>(config, text, text);
        List<TopicPartition> partitions = new ArrayList<>();
        for (String topic : topics) {
            for (var info : consumer.partitionsFor(topic)) {
                partitions.add(new TopicPartition(topic, info.partition()));
            }
        }
        consumer.assign(partitions);
        return consumer;
    }

    static boolean isAtEnd(KafkaConsumer<?, ?> consumer) {
        for (var end : consumer.endOffsets(consumer.assignment()).entrySet()) {
            if (consumer.position(end.getKey()) < end.getValue()) {
                return false;
            }
        }
        return true;
    }
}
