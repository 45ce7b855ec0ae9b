import static org.apache.kafka.clients.admin.FeatureUpdate.UpgradeType.SAFE_DOWNGRADE;

import java.util.List;
import org.apache.kafka.clients.admin.Admin;

/**
 * Arguments: `healthy` or `degraded`, then the addresses of broker 1, broker 2 and the controller.
 */
public class Calls extends Caller {
    public static void main(String[] arguments) throws Exception {
        broker1 = arguments[1];
        broker2 = arguments[2];
        controller = arguments[3];
        admin = Admin.create(settings());
        if (arguments[0].equals("healthy")) {
            runningBrokers = List.of(broker1, broker2);
            prepare();
            AdminCalls.cluster();
            AdminCalls.topics();
            AdminCalls.configs();
            AdminCalls.replicas();
            ClientCalls.records();
            ClientCalls.groups("classic");
            ClientCalls.groups("consumer");
            ClientCalls.otherGroups();
            ClientCalls.transactions();
            AdminCalls.security();
        } else {
            runningBrokers = List.of(broker1);
            AdminCalls.withoutBroker();
        }
        System.exit(0);
    }

    static void prepare() throws Exception {
        await(() -> admin.describeCluster().nodes().get().size() == 2);
        create(placed("barrier", "1"), placed("lonely", "2")).all().get();
        // Share and streams groups are not simulated. Releases without them reject the call.
        for (var feature : List.of("share.version", "streams.version")) {
            Answers.of(() -> AdminCalls.updateFeature(feature, 0, SAFE_DOWNGRADE));
        }
        awaitMetadata();
    }
}
