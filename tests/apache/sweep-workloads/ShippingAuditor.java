import java.time.Duration;
import java.util.Set;
import java.util.TreeSet;

/**
 * Exits once the committed orders, and no others, have been shipped. The argument is
 * `at-least-once` or `exactly-once`.
 */
public class ShippingAuditor {
    public static void main(String[] args) throws InterruptedException {
        // Waits for the last orders.
        Thread.sleep(10_000);
        var consumer = HuntClients.reader("orders", "shipped");
        Set<String> orders = new TreeSet<>();
        Set<String> shipped = new TreeSet<>();
        while (orders.isEmpty() || !orders.equals(shipped) || !HuntClients.isAtEnd(consumer)) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                if (record.topic().equals("orders")) {
                    orders.add(record.partition() + "@" + record.offset());
                    continue;
                }
                for (String position : record.value().split(" ")) {
                    if (!shipped.add(position) && args[0].equals("exactly-once")) {
                        throw new AssertionError(position + " was shipped again in " + record);
                    }
                }
            }
            System.out.println(orders.size() + " orders, not shipped: " + without(orders, shipped)
                + ", not committed: " + without(shipped, orders));
        }
    }

    private static Set<String> without(Set<String> all, Set<String> excluded) {
        var rest = new TreeSet<>(all);
        rest.removeAll(excluded);
        return rest;
    }
}
