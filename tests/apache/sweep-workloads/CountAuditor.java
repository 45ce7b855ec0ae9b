import java.time.Duration;
import java.util.TreeMap;

/** Exits once every order is counted. Fails unless the counts of each key are 1, 2, 3 and so on. */
public class CountAuditor {
    public static void main(String[] unused) throws InterruptedException {
        // Waits for the last orders.
        Thread.sleep(10_000);
        var consumer = HuntClients.reader("orders", "counts");
        var orders = new TreeMap<String, Long>();
        var counts = new TreeMap<String, Long>();
        while (orders.isEmpty() || !orders.equals(counts) || !HuntClients.isAtEnd(consumer)) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                if (record.topic().equals("orders")) {
                    orders.merge(record.key(), 1L, Long::sum);
                    continue;
                }
                long expected = counts.merge(record.key(), 1L, Long::sum);
                if (Long.parseLong(record.value()) != expected) {
                    throw new AssertionError(
                        "count " + record.value() + " instead of " + expected + " in " + record);
                }
            }
            System.out.println("orders: " + orders.values() + ", counts: " + counts.values());
        }
    }
}
