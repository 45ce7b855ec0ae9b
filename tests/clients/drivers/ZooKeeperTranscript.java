import static org.apache.zookeeper.CreateMode.*;
import static org.apache.zookeeper.ZooDefs.Ids.*;

import java.util.*;
import java.util.concurrent.*;
import org.apache.zookeeper.*;
import org.apache.zookeeper.Watcher.WatcherType;
import org.apache.zookeeper.data.*;

/**
 * Exercises the features that kazoo lacks, and prints the results. `zookeeper-3.8.0.txt` is the
 * output against real servers (extendedTypesEnabled=true, -Dznode.container.checkIntervalMs=1000).
 */
public class ZooKeeperTranscript {
    static final byte[] DATA = {1};
    static final List<String> events = new CopyOnWriteArrayList<>();
    static final Semaphore connections = new Semaphore(0);
    static ZooKeeper zk;

    public static void main(String[] arguments) throws Exception {
        zk = new ZooKeeper(arguments[0], 30_000, event -> {
            if (event.getPath() != null) events.add(event.getType() + " " + event.getPath());
            else if (event.getState().name().equals("SyncConnected")) connections.release();
        });
        connections.acquire();
        watches();
        reads();
        containers();
        permissions();
        zk.close();
    }

    static void watches() throws Exception {
        zk.addWatch("/p", AddWatchMode.PERSISTENT);
        zk.addWatch("/r", AddWatchMode.PERSISTENT_RECURSIVE);
        for (var path : List.of("/p", "/p/a", "/p/a/b", "/r", "/r/a", "/r/a/b", "/r-not")) {
            show("create", () -> create(path, PERSISTENT));
            show("set", () -> zk.setData(path, DATA, -1).getVersion());
        }
        // The client disconnects from a server that is not in its list, and re-registers its
        // watches.
        var server = zk.toString().replaceAll(".*remoteserver:\\S*/(\\S+) .*", "$1");
        zk.updateServerList("127.0.0.1:1");
        zk.updateServerList(server);
        connections.acquire();
        show("reconnected", () -> multi(Op.delete("/r/a/b", -1), Op.setData("/p", DATA, -1)));
        zk.getData("/r-not", true, null);
        show("remove another kind", () -> removeWatches("/r-not", WatcherType.Children));
        show("remove", () -> removeWatches("/r-not", WatcherType.Data));
        show("remove", () -> removeWatches("/r", WatcherType.Any));
        show("remove again", () -> removeWatches("/r", WatcherType.Any));
        show("unwatched", () -> multi(Op.delete("/r/a", -1), Op.delete("/r-not", -1)));
    }

    static void reads() throws Exception {
        create("/r/e", EPHEMERAL);
        create("/p-e", EPHEMERAL);
        for (var path : List.of("/p", "/r", "/missing")) {
            show("ephemerals " + path, () -> zk.getEphemerals(path));
            show("all children " + path, () -> zk.getAllChildrenNumber(path));
            show("multiRead " + path, () -> multi(Op.getData(path), Op.getChildren("/p")));
        }
        show("ephemerals", () -> new TreeSet<>(zk.getEphemerals()));
    }

    static void containers() throws Exception {
        show("container", () -> multi(Op.create("/unused", DATA, OPEN_ACL_UNSAFE, CONTAINER)));
        show("owner", () -> zk.exists(create("/c", CONTAINER), false).getEphemeralOwner());
        var mode = PERSISTENT_SEQUENTIAL_WITH_TTL;
        show("long TTL", () -> zk.create("/r/t", DATA, OPEN_ACL_UNSAFE, mode, null, 600_000));
        show("short TTL", () -> zk.create("/c/t", DATA, OPEN_ACL_UNSAFE, mode, null, 100));
        while (zk.exists("/c", false) != null) Thread.sleep(50);
        show("left", () -> new TreeSet<>(zk.getChildren("/", false)));
        show("left", () -> new TreeSet<>(zk.getChildren("/r", false)));
    }

    static void permissions() throws Exception {
        show("anonymous", () -> zk.create("/own", DATA, CREATOR_ALL_ACL, PERSISTENT));
        zk.addAuthInfo("digest", "ada:secret".getBytes());
        show("whoami", () -> zk.whoAmI().stream().map(ClientInfo::getUser).sorted().toList());
        zk.create("/own", DATA, CREATOR_ALL_ACL, PERSISTENT);
        show("ACL", () -> zk.getACL("/own", null).get(0).getId().getId());
        for (var range : List.of("127.0.0.0/8", "10.0.0.0/8")) {
            zk.setACL("/own", Arrays.asList(new ACL(ZooDefs.Perms.ALL, new Id("ip", range))), -1);
            show(range, () -> zk.getAllChildrenNumber("/own"));
        }
    }

    static String create(String path, CreateMode mode) throws Exception {
        return zk.create(path, DATA, OPEN_ACL_UNSAFE, mode);
    }

    /** Returns the types of the results. */
    static List<Integer> multi(Op... operations) throws Exception {
        return zk.multi(List.of(operations)).stream().map(OpResult::getType).toList();
    }

    static String removeWatches(String path, WatcherType type) throws Exception {
        zk.removeAllWatches(path, type, false);
        return path;
    }

    static void show(String what, Callable<Object> call) throws Exception {
        Object result;
        try {
            result = call.call();
        } catch (KeeperException error) {
            result = error.code();
        }
        // Callbacks and events are delivered in a single total order.
        var delivered = new CountDownLatch(1);
        zk.sync("/", (code, path, context) -> delivered.countDown(), null);
        delivered.await();
        System.out.println(what + ": " + result + (events.isEmpty() ? "" : ", events " + events));
        events.clear();
    }
}
