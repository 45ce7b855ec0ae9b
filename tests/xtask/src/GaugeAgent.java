import java.io.PrintWriter;
import java.lang.management.ManagementFactory;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import javax.management.MBeanServer;
import javax.management.ObjectName;

/**
 * A Java agent that polls a Kafka server's MBeans, and writes each change to a file of its own:
 * {@code MILLISECONDS NODE METRIC VALUE}. The value of a missing MBean is {@code -}. The metric
 * {@code up} is written once per second, so that the last line shows when the process ended.
 *
 * <p>The argument is the output directory, followed by {@code ;METRIC|MBEAN|ATTRIBUTE} for each
 * metric. If an MBean pattern matches several MBeans, their values are added.
 */
public class GaugeAgent {
    public static void premain(String argument) {
        String[] command = System.getProperty("sun.java.command", "").split(" ");
        if (!command[0].equals("kafka.Kafka")) return;
        String node = Path.of(command[1]).getParent().getFileName().toString();
        Thread thread = new Thread(() -> poll(node, argument.split(";")));
        thread.setDaemon(true);
        thread.start();
    }

    private static void poll(String node, String[] arguments) {
        MBeanServer server = ManagementFactory.getPlatformMBeanServer();
        Map<String, String> known = new HashMap<>();
        Path file = Path.of(arguments[0], ProcessHandle.current().pid() + ".txt");
        try (PrintWriter out = new PrintWriter(file.toFile())) {
            for (long round = 0; ; round++) {
                long now = System.currentTimeMillis();
                for (int index = 1; index < arguments.length; index++) {
                    String[] metric = arguments[index].split("\\|");
                    String value = read(server, new ObjectName(metric[1]), metric[2]);
                    if (!value.equals(known.getOrDefault(metric[0], "-"))) {
                        known.put(metric[0], value);
                        out.println(now + " " + node + " " + metric[0] + " " + value);
                    }
                }
                if (round % 5 == 0) out.println(now + " " + node + " up 1");
                out.flush();
                Thread.sleep(200);
            }
        } catch (Exception error) {
            error.printStackTrace();
        }
    }

    private static String read(MBeanServer server, ObjectName pattern, String attribute) {
        try {
            Long sum = null;
            for (ObjectName name : server.queryNames(pattern, null)) {
                long value = ((Number) server.getAttribute(name, attribute)).longValue();
                sum = sum == null ? value : sum + value;
            }
            return sum == null ? "-" : sum.toString();
        } catch (Exception removedMeanwhile) {
            return "-";
        }
    }
}
