import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;

/** Joins a streams group (KIP-1071) with default settings, and exits at the first order. */
public class FirstOrder {
    public static void main(String[] unused) {
        var config = new Properties();
        config.put("bootstrap.servers", "kafka-1:9092");
        config.put("application.id", "first-order");
        config.put("group.protocol", "streams");
        var builder = new StreamsBuilder();
        builder.stream("orders", Consumed.with(Serdes.ByteArray(), Serdes.ByteArray()))
            .foreach((key, value) -> System.exit(0));
        new KafkaStreams(builder.build(), config).start();
    }
}
