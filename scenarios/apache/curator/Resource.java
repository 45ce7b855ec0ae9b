import java.net.ServerSocket;
import java.util.ArrayList;
import java.util.List;
import java.util.Scanner;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;

/**
 * A resource that only the leader may write to. It exits at the first write after the given number
 * of seconds, and fails if any leader has written after its successor.
 */
public class Resource {
    public static void main(String[] arguments) throws Exception {
        long end = System.currentTimeMillis() + 1_000 * Long.parseLong(arguments[0]);
        BlockingQueue<String> writes = listen();
        List<String> terms = new ArrayList<>();
        String current = null;
        String conflict = null;
        while (System.currentTimeMillis() < end) {
            String term = writes.take();
            if (!terms.contains(term)) {
                terms.add(term);
                current = term;
                System.out.println(leaderOf(term) + " leads");
            } else if (!term.equals(current)) {
                conflict = leaderOf(term) + " and " + leaderOf(current);
            }
        }
        if (conflict != null) {
            System.out.println("there were two leaders: " + conflict);
            System.exit(1);
        }
        System.out.println("the only leader is " + leaderOf(current));
        System.exit(0);
    }

    static String leaderOf(String term) {
        return term.split(" ")[0];
    }

    /** Returns the lines from all connections, in the order of their arrival. */
    static BlockingQueue<String> listen() throws Exception {
        var lines = new LinkedBlockingQueue<String>();
        var server = new ServerSocket(7000);
        var threads = Executors.newCachedThreadPool();
        threads.submit(() -> {
            while (true) {
                var input = new Scanner(server.accept().getInputStream());
                threads.submit(() -> {
                    while (input.hasNextLine()) {
                        lines.add(input.nextLine());
                    }
                });
            }
        });
        return lines;
    }
}
