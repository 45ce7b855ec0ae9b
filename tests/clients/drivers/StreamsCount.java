import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler;

/**
 * Counts the values of `numbers` by their last digit, through a repartition topic and RocksDB, and
 * writes each new count to `counts`, as `DIGIT:COUNT`. Arguments: the bootstrap servers, a folder.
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
        // A cache would skip counts.
        settings.put("statestore.cache.max.bytes", 0);
        // The next process need not wait until the session of a killed one has timed out.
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
