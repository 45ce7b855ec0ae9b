import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

/** Counts the orders of each key in RocksDB. The argument is the `processing.guarantee`. */
public class Count {
    public static void main(String[] args) {
        var config = new Properties();
        config.put("bootstrap.servers", "kafka-1:9092,kafka-2:9092");
        config.put("application.id", "count");
        config.put("processing.guarantee", args[0]);
        config.put("state.dir", "/state");
        config.put("replication.factor", 2);
        config.put("commit.interval.ms", 2000);
        // Publish every update, and take over from a killed process without waiting for a timeout.
        config.put("statestore.cache.max.bytes", 0);
        config.put("group.instance.id", "counter");

        var builder = new StreamsBuilder();
        builder.stream("orders", Consumed.with(Serdes.String(), Serdes.ByteArray()))
            .groupByKey()
            .count(Materialized.as("orders"))
            .toStream()
            .to("counts", Produced.with(Serdes.String(), Serdes.Long()));
        new KafkaStreams(builder.build(), config).start();
    }
}
