import java.io.PrintWriter;
import java.net.Socket;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.state.SessionConnectionStateErrorPolicy;
import org.apache.curator.framework.state.StandardConnectionStateErrorPolicy;
import org.apache.curator.retry.RetryForever;

/**
 * Writes to the resource while Curator says that it is the leader. The arguments are its name and
 * its error policy: "standard" gives up the leadership as soon as the connection is suspended, and
 * "session" only when Curator considers the session lost.
 */
public class Candidate {
    public static void main(String[] arguments) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.builder()
            .connectString("zk-1:2181,zk-2:2181,zk-3:2181")
            .sessionTimeoutMs(6_000)
            .connectionTimeoutMs(2_000)
            .retryPolicy(new RetryForever(500))
            .connectionStateErrorPolicy(arguments[1].equals("session")
                ? new SessionConnectionStateErrorPolicy()
                : new StandardConnectionStateErrorPolicy())
            .build();
        client.start();
        LeaderLatch latch = new LeaderLatch(client, "/leader");
        latch.start();

        var resource = new PrintWriter(new Socket("resource", 7000).getOutputStream(), true);
        while (true) {
            latch.await();
            // The start time distinguishes this term from the candidate's earlier ones.
            String term = arguments[0] + " " + System.currentTimeMillis();
            while (latch.hasLeadership()) {
                resource.println(term);
                Thread.sleep(100);
            }
        }
    }
}
