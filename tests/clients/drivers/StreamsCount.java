import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler;

/**
 * Counts the values in `numbers` by their last digit, using a repartition topic and RocksDB, and
 * writes each new count to `counts` as `DIGIT:COUNT`. Arguments: bootstrap servers and a directory.
 */
public class StreamsCount {
    public static void main(String[] arguments) {
        var settings = new Properties();
        settings.put("application.id", "count");
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("state.dir", arguments[1]);
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        // Caching would suppress intermediate counts.
        settings.put("statestore.cache.max.bytes", 0);
        // With static membership, a restarted process need not wait for the old session to expire.
        settings.put("group.instance.id", "only");
        var builder = new StreamsBuilder();
        builder.<String, String>stream("numbers")
            .groupBy((key, number) -> number.substring(number.length() - 1))
            .count()
            .toStream()
            .mapValues((digit, count) -> digit + ":" + count)
            .to("counts");
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(
            error -> StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse.REPLACE_THREAD);
        streams.start();
    }
}
