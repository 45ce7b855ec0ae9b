import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.*;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

/** Counts the orders of each key exactly once, as a member of a streams group (KIP-1071). */
public class Count {
    public static void main(String[] unused) {
        var config = HuntClients.config();
        config.put("application.id", "count");
        config.put("group.protocol", "streams");
        config.put("processing.guarantee", "exactly_once_v2");
        config.put("state.dir", "/state");
        config.put("replication.factor", 3);
        config.put("commit.interval.ms", 1000);
        config.put("transaction.timeout.ms", 5000);
        config.put("max.block.ms", 8000);
        config.put("default.api.timeout.ms", 8000);
        config.put("poll.ms", 300);
        // The auditor expects every update.
        config.put("statestore.cache.max.bytes", 0);

        var builder = new StreamsBuilder();
        builder.stream("orders", Consumed.with(Serdes.String(), Serdes.ByteArray()))
            .groupByKey()
            .count(Materialized.as("orders"))
            .toStream()
            .mapValues(count -> count.toString())
            .to("counts", Produced.with(Serdes.String(), Serdes.String()));
        var streams = new KafkaStreams(builder.build(), config);
        // Some timeouts end a stream thread by design.
        streams.setUncaughtExceptionHandler(error -> StreamThreadExceptionResponse.REPLACE_THREAD);
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }
}
