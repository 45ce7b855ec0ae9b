import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.ServerSocket;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.common.MetricName;
import org.apache.kafka.common.metrics.KafkaMetric;
import org.apache.kafka.common.metrics.MetricsReporter;

/** Answers each connection to port 9404 with one byte: the number of last-pruned-offset metrics. */
public class PruneMetricReporter implements MetricsReporter {
    // Static, because a server may create several reporters.
    private static final Set<MetricName> METRICS = ConcurrentHashMap.newKeySet();

    static {
        var thread = new Thread(PruneMetricReporter::serve);
        thread.setDaemon(true);
        thread.start();
    }

    private static void serve() {
        try (var server = new ServerSocket(9404)) {
            while (true) {
                try (var socket = server.accept()) {
                    socket.getOutputStream().write(METRICS.size());
                }
            }
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    @Override
    public void init(List<KafkaMetric> metrics) {
        metrics.forEach(this::metricChange);
    }

    @Override
    public void metricChange(KafkaMetric metric) {
        if (metric.metricName().name().equals("last-pruned-offset")) {
            METRICS.add(metric.metricName());
        }
    }

    @Override
    public void metricRemoval(KafkaMetric metric) {
        METRICS.remove(metric.metricName());
    }

    @Override
    public void configure(Map<String, ?> config) {}

    @Override
    public void close() {}
}
