import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/** Exits once the committed orders, and no others, have been shipped at least once. */
public class ShareAuditor {
    public static void main(String[] unused) throws InterruptedException {
        // Waits for the last orders.
        Thread.sleep(10_000);
        var consumer = HuntClients.reader("orders", "shipped");
        Set<String> orders = new TreeSet<>();
        Set<String> shipped = new TreeSet<>();
        while (orders.isEmpty() || !orders.equals(shipped) || !HuntClients.isAtEnd(consumer)) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                if (record.topic().equals("orders")) {
                    orders.add(record.partition() + "@" + record.offset());
                } else {
                    shipped.addAll(List.of(record.value().split(" ")));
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
