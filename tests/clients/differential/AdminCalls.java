import static org.apache.kafka.clients.admin.FeatureUpdate.UpgradeType.*;

import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;

/** Admin calls for the cluster, its topics and their configs. */
class AdminCalls extends Caller {
    static final Uuid UNKNOWN_ID = new Uuid(7, 7);
    static final TopicPartition MOVED = new TopicPartition("moved", 0);

    static void cluster() throws Exception {
        area = "cluster";
        var client = "{clientSoftwareName: 'raw', clientSoftwareVersion: '1'}";
        raw("ApiVersions", broker1, "ApiVersions", client);
        raw("ApiVersions of a nameless client", broker1, "ApiVersions", "{}");
        call("ApiVersions of the future", () -> {
            var answer = send(broker1, new ApiVersionsRequestData(), 99);
            return ((ApiVersionsResponseData) answer).errorCode();
        });
        call("describe", () -> describeCluster(admin));
        raw("DescribeCluster of controllers", broker1, "DescribeCluster", "{endpointType: 2}");
        raw("DescribeCluster of no type", broker1, "DescribeCluster", "{endpointType: 9}");
        call("quorum", () -> admin.describeMetadataQuorum());
        call("remove an unknown voter", () -> admin.removeRaftVoter(77, UNKNOWN_ID));
        call("unregister an unknown broker", () -> admin.unregisterBroker(77));
        call("unregister an unknown controller", () -> admin.unregisterController(77));
        call("client instance id", () -> admin.clientInstanceId(java.time.Duration.ofSeconds(5)));

        area = "features";
        call("describe", () -> admin.describeFeatures().featureMetadata());
        call("unknown", () -> updateFeature("no.version", 1, UPGRADE));
        call("too high", () -> updateFeature("metadata.version", 999, UPGRADE));
        call("lower, as an upgrade", () -> updateFeature("metadata.version", 8, UPGRADE));
        call("lower, with loss", () -> updateFeature("metadata.version", 8, SAFE_DOWNGRADE));
        call("lower, unsafely", () -> updateFeature("metadata.version", 8, UNSAFE_DOWNGRADE));
        call("higher, as a downgrade", () -> updateFeature("kraft.version", 1, SAFE_DOWNGRADE));
        change("transactions down", () -> updateFeature("transaction.version", 1, SAFE_DOWNGRADE));
        call("describe after that", () -> admin.describeFeatures().featureMetadata().get()
            .finalizedFeatures().get("transaction.version"));
        change("transactions up", () -> updateFeature("transaction.version", 2, UPGRADE));
        change("transactions as they are", () -> updateFeature("transaction.version", 2, UPGRADE));
        if (controller.isEmpty()) return;

        area = "controllers";
        raw("ApiVersions", controller, "ApiVersions", client);
        raw("DescribeCluster of brokers", controller, "DescribeCluster", "{endpointType: 1}");
        var settings = settings("bootstrap.controllers=" + controller);
        settings.remove("bootstrap.servers");
        try (var direct = Admin.create(settings)) {
            call("describe", () -> describeCluster(direct));
            call("quorum", () -> direct.describeMetadataQuorum().quorumInfo().get().leaderId());
            call("features", () -> direct.describeFeatures().featureMetadata().get()
                .finalizedFeatures().get("metadata.version"));
            call("reassignments", () -> direct.listPartitionReassignments());
            call("own config", () -> describe(direct, broker("101"), "process.roles", "node.id"));
            call("cluster config", () -> describe(direct, broker("")));
            call("topic config", () -> describe(direct, topic("barrier"), "segment.ms"));
            change("alter", () -> alter(direct, topic("barrier"), "SET segment.ms 86400000"));
        }
    }

    static void topics() throws Exception {
        area = "create topics";
        change("placed",
            () -> create(placed("orders", "1,2", "2,1").configs(map("segment.ms=9999999"))));
        change("with defaults",
            () -> brief(new NewTopic("plain", Optional.empty(), Optional.empty())));
        change("with a dot", () -> brief(placed("a.b", "1")));
        call("again", () -> create(placed("orders", "1")));
        call("colliding", () -> create(placed("a_b", "1")));
        for (var name : List.of("a/b", "..", "__cluster_metadata")) {
            call("named " + name, () -> validate(placed(name, "1")));
        }
        call("with a long name", () -> validate(placed("x".repeat(250), "1")));
        call("no partitions", () -> create(new NewTopic("bad", 0, (short) 1)));
        call("no replicas", () -> create(new NewTopic("bad", 1, (short) 0)));
        call("too many replicas", () -> create(new NewTopic("bad", 1, (short) 3)));
        for (var replicas : List.of("1,1", "1 1,2")) {
            call("on " + replicas, () -> create(placed("bad", replicas.split(" "))));
        }
        call("with a gap", () -> create(new NewTopic("bad", Map.of(1, List.of(1)))));
        for (var config : List.of(
                "no.such=1", "retention.ms=soon", "segment.bytes=1", "cleanup.policy=never",
                "min.insync.replicas=0", "compression.type=rar", "preallocate=perhaps",
                "min.cleanable.dirty.ratio=2", "remote.storage.enable=true",
                "message.format.version=2.4", "compression.gzip.level=77",
                "leader.replication.throttled.replicas=x", "local.retention.ms=999999999999")) {
            call("with " + config, () -> validate(placed("bad", "1").configs(map(config))));
        }
        call("on an unknown broker", () -> validate(placed("bad", "77")));
        call("only validated", () -> validate(placed("validated", "1")));
        raw("twice in a request", broker1, "CreateTopics", "{timeoutMs: 9000, topics: ["
            + "{name: 'bad', numPartitions: 1}, {name: 'bad', numPartitions: 1}]}");

        area = "create partitions";
        change("placed", () -> grow("a.b", NewPartitions.increaseTo(2, List.of(List.of(2)))));
        call("as many", () -> grow("a.b", NewPartitions.increaseTo(2)));
        call("fewer", () -> grow("a.b", NewPartitions.increaseTo(1)));
        call("unknown topic", () -> grow("unknown", NewPartitions.increaseTo(2)));
        for (var lists : List.of(
                List.of(List.of(77)), List.of(List.of(1, 2)), List.of(List.of(1), List.of(2)))) {
            call("on " + lists, () -> grow("a.b", NewPartitions.increaseTo(3, lists)));
        }

        area = "describe topics";
        var id = idOf("orders");
        var withOperations = new DescribeTopicsOptions().includeAuthorizedOperations(true);
        call("list", () -> admin.listTopics());
        call("by name", () -> admin.describeTopics(List.of("orders", "a.b", "unknown", "a/b")));
        call("with operations", () -> admin.describeTopics(List.of("orders"), withOperations));
        call("by id", () -> admin.describeTopics(ids(id), withOperations).topicIdValues().values());
        call("by unknown id", () -> admin.describeTopics(ids(UNKNOWN_ID)));
        raw("Metadata", broker1, "Metadata", "{allowAutoTopicCreation: false, "
            + "includeTopicAuthorizedOperations: true, "
            + "topics: [{name: 'orders'}, {name: 'unknown'}, {name: 'a/b'}]}");
        raw("Metadata that creates", broker1, "Metadata", "{topics: [{name: 'automatic'}]}");
        raw("first page", broker1, "DescribeTopicPartitions",
            "{topics: [{name: 'a.b'}, {name: 'orders'}], responsePartitionLimit: 3}");
        raw("cursor elsewhere", broker1, "DescribeTopicPartitions",
            "{topics: [{name: 'a.b'}], cursor: {topicName: 'orders'}}");

        area = "delete topics";
        var plain = idOf("plain");
        change("by id", () -> admin.deleteTopics(ids(plain)).topicIdValues().values());
        change("by name", () -> admin.deleteTopics(List.of("a.b", "unknown")));
        call("by unknown id", () -> admin.deleteTopics(ids(UNKNOWN_ID)));
        raw("by name and id", broker1, "DeleteTopics",
            "{timeoutMs: 9000, topics: [{name: 'orders', topicId: '" + id + "'}]}");
        raw("by neither", broker1, "DeleteTopics", "{timeoutMs: 9000, topics: [{name: null}]}");
        raw("twice", broker1, "DeleteTopics",
            "{timeoutMs: 9000, topics: [{name: 'x'}, {name: 'x'}]}");
        call("what is left", () -> admin.listTopics().names());
    }

    static void configs() throws Exception {
        area = "topic configs";
        var orders = topic("orders");
        call("all", () -> describe(admin, orders));
        call("documented", () -> admin.describeConfigs(List.of(orders), new DescribeConfigsOptions()
            .includeDocumentation(true)).all().get().get(orders).get("segment.ms"));
        call("unknown topic", () -> describe(admin, topic("unknown")));
        call("invalid topic", () -> describe(admin, topic("a/b")));
        change("change", () -> alter(admin, orders, "SET retention.bytes 1000000",
            "APPEND cleanup.policy compact", "DELETE segment.ms"));
        call("changed",
            () -> describe(admin, orders, "retention.bytes", "cleanup.policy", "segment.ms"));
        change("subtract", () -> alter(admin, orders, "SUBTRACT cleanup.policy compact"));
        for (var change : List.of("SET no.such 1", "SET retention.ms soon", "SET retention.ms",
                "APPEND retention.ms 1", "APPEND no.such 1", "DELETE no.such")) {
            call(change, () -> alter(admin, orders, change));
        }
        call("a key twice", () -> alter(admin, orders, "SET flush.ms 1", "SET flush.ms 2"));
        call("change an unknown topic", () -> alter(admin, topic("unknown"), "SET flush.ms 1"));
        change("replace", () -> send(broker1, "AlterConfigs", "{resources: [{resourceType: 2, "
            + "resourceName: 'orders', configs: [{name: 'segment.ms', value: '8888888'}]}]}"));
        call("replaced", () -> describe(admin, orders, "retention.bytes", "segment.ms"));

        area = "broker configs";
        call("all", () -> describe(admin, broker("1")));
        call("of the cluster", () -> describe(admin, broker("")));
        for (var name : List.of("2", "one")) {
            raw("of broker " + name + " from 1", broker1, "DescribeConfigs",
                "{resources: [{resourceType: 4, resourceName: '" + name + "'}]}");
        }
        change("change the cluster", () -> alter(admin, broker(""), "SET log.retention.ms 7200000",
            "SET message.max.bytes 2000", "SET min.insync.replicas 2"));
        change("change one", () -> alter(admin, broker("1"), "SET log.retention.ms 3600000"));
        call("changed cluster", () -> describe(admin, broker("")));
        call("changed one",
            () -> describe(admin, broker("1"), "log.retention.ms", "message.max.bytes"));
        raw("changed topic", broker1, "DescribeConfigs", "{includeSynonyms: true, resources: [{"
            + "resourceType: 2, resourceName: 'orders', configurationKeys: ['retention.ms', "
            + "'min.insync.replicas']}]}");
        call("too large now", () -> ClientCalls.sendOne("orders", "x".repeat(3000)));
        change("undo the cluster", () -> alter(admin, broker(""),
            "DELETE log.retention.ms", "DELETE message.max.bytes", "SET min.insync.replicas 1"));
        change("undo one", () -> alter(admin, broker("1"), "DELETE log.retention.ms"));
        for (var id : List.of("", "1")) {
            for (var change : List.of("SET log.retention.hours 1", "SET log.retention.ms soon",
                    "SET min.insync.replicas 0", "SET min.insync.replicas 1",
                    "DELETE min.insync.replicas", "SET no.such 1", "DELETE no.such",
                    "SET ssl.keystore.type JKS", "SET num.io.threads 9", "DELETE num.io.threads",
                    "SET leader.replication.throttled.rate 1000000000",
                    "DELETE leader.replication.throttled.rate")) {
                call(change + " on '" + id + "'", () -> alter(admin, broker(id), change));
            }
        }
        awaitMetadata();

        area = "other configs";
        for (var type : ConfigResource.Type.values()) {
            if (type != ConfigResource.Type.UNKNOWN) {
                call("list " + type, () -> sorted(admin.listConfigResources(
                    Set.of(type), new ListConfigResourcesOptions()).all().get()));
            }
        }
        for (var type : List.of("BROKER_LOGGER", "CLIENT_METRICS", "GROUP")) {
            var resource = new ConfigResource(ConfigResource.Type.valueOf(type), "1");
            call("describe " + type, () -> !describe(admin, resource).isEmpty());
            call("change " + type, () -> alter(admin, resource, "SET no.such 1"));
        }
    }

    static void replicas() throws Exception {
        area = "reassignments";
        create(placed("moved", "1")).all().get();
        awaitMetadata();
        for (var replicas : List.of(List.of(77), List.of(1, 1), List.of(-1))) {
            call("to " + replicas, () -> reassign(MOVED, replicas, true));
        }
        call("unknown topic", () -> reassign(new TopicPartition("unknown", 0), List.of(1), true));
        call("unknown partition", () -> reassign(new TopicPartition("moved", 7), List.of(1), true));
        call("cancel none",
            () -> admin.alterPartitionReassignments(Map.of(MOVED, Optional.empty())));
        call("more replicas, forbidden", () -> reassign(MOVED, List.of(2, 1), false));
        call("more replicas", () -> reassign(MOVED, List.of(2, 1), true));
        await(() -> admin.listPartitionReassignments().reassignments().get().isEmpty());
        awaitMetadata();
        call("done", () -> admin.describeTopics(List.of("moved")));

        area = "elections";
        var unknown = new TopicPartition("unknown", 0);
        change("preferred",
            () -> admin.electLeaders(ElectionType.PREFERRED, Set.of(MOVED, unknown)));
        call("preferred again", () -> admin.electLeaders(ElectionType.PREFERRED, Set.of(MOVED)));
        call("unclean", () -> admin.electLeaders(ElectionType.UNCLEAN, Set.of(MOVED)));
        call("all", () -> admin.electLeaders(ElectionType.PREFERRED, null));

        area = "log dirs";
        ClientCalls.sendOne("moved", "value");
        var replica = new TopicPartitionReplica("moved", 0, 2);
        raw("describe", broker2, "DescribeLogDirs",
            "{topics: [{topic: 'moved', partitions: [0, 7]}]}");
        call("of a replica", () -> admin.describeReplicaLogDirs(List.of(replica)));
        call("move to an unknown one",
            () -> admin.alterReplicaLogDirs(Map.of(replica, "/unknown")));
    }

    static void security() throws Exception {
        area = "security";
        var acl = new AclBinding(
            new ResourcePattern(ResourceType.TOPIC, "orders", PatternType.LITERAL),
            new AccessControlEntry("User:ann", "*", AclOperation.READ, AclPermissionType.ALLOW));
        call("create ACLs", () -> admin.createAcls(List.of(acl)).all());
        call("describe ACLs", () -> admin.describeAcls(AclBindingFilter.ANY));
        call("delete ACLs", () -> admin.deleteAcls(List.of(AclBindingFilter.ANY)).all());
        call("create a token", () -> admin.createDelegationToken());
        call("renew a token", () -> admin.renewDelegationToken(new byte[1]));
        call("expire a token", () -> admin.expireDelegationToken(new byte[1]));
        call("describe tokens", () -> admin.describeDelegationToken());
        call("describe users", () -> admin.describeUserScramCredentials().all());
        call("delete an unknown user", () -> admin.alterUserScramCredentials(
            List.of(new UserScramCredentialDeletion("ann", ScramMechanism.SCRAM_SHA_256))));
        call("describe quotas", () -> admin.describeClientQuotas(ClientQuotaFilter.all()));
        call("set a quota", () -> admin.alterClientQuotas(List.of(new ClientQuotaAlteration(
            new ClientQuotaEntity(map("client-id=absent")),
            List.of(new ClientQuotaAlteration.Op("producer_byte_rate", 1e6))))).all());
    }

    /** The calls that run after broker 2 is killed. */
    static void withoutBroker() throws Exception {
        area = "a broker is down";
        await(() -> admin.describeCluster().nodes().get().size() == 1);
        awaitMetadata();
        var withFenced = new DescribeClusterOptions().includeFencedBrokers(true);
        call("cluster", () -> admin.describeCluster().nodes());
        call("with fenced brokers", () -> byId(admin.describeCluster(withFenced).nodes().get()));
        raw("Metadata", broker1, "Metadata", "{topics: [{name: 'moved'}, {name: 'lonely'}]}");
        raw("partitions", broker1, "DescribeTopicPartitions", "{topics: [{name: 'lonely'}]}");
        call("create", () -> brief(new NewTopic("wide", 1, (short) 2)));
        call("create on it", () -> validate(placed("bad", "2")));
        call("preferred election", () -> admin.electLeaders(ElectionType.PREFERRED, Set.of(MOVED)));
        var lonely = Set.of(new TopicPartition("lonely", 0));
        call("unclean election", () -> admin.electLeaders(ElectionType.UNCLEAN, lonely));
        change("raise min ISR", () -> alter(admin, broker(""), "SET min.insync.replicas 2"));
        call("too few replicas", () -> ClientCalls.sendOne("moved", "value", "retries=0"));
        change("lower min ISR", () -> alter(admin, broker(""), "SET min.insync.replicas 1"));
        var barrier = new TopicPartition("barrier", 0);
        change("reassign to it", () -> reassign(barrier, List.of(2), true));
        call("reassignments", () -> admin.listPartitionReassignments());
        change("cancel",
            () -> admin.alterPartitionReassignments(Map.of(barrier, Optional.empty())));
        change("unregister it", () -> admin.unregisterBroker(2));
        call("unregistered", () -> byId(admin.describeCluster(withFenced).nodes().get()));
        raw("its partitions", broker1, "DescribeTopicPartitions", "{topics: [{name: 'lonely'}]}");
    }

    /** Creates a topic, and omits its configs from the result. */
    static Object brief(NewTopic topic) {
        var created = create(topic);
        return List.of(
            created.numPartitions(topic.name()), created.replicationFactor(topic.name()));
    }

    static Object validate(NewTopic topic) {
        var options = new CreateTopicsOptions().validateOnly(true);
        return admin.createTopics(List.of(topic), options).all();
    }

    static Object grow(String topic, NewPartitions partitions) {
        return admin.createPartitions(Map.of(topic, partitions));
    }

    static TopicCollection ids(Uuid id) {
        return TopicCollection.ofTopicIds(List.of(id));
    }

    static Object reassign(TopicPartition partition, List<Integer> replicas, boolean mayResize) {
        var options =
            new AlterPartitionReassignmentsOptions().allowReplicationFactorChange(mayResize);
        var target = Optional.of(new NewPartitionReassignment(replicas));
        return admin.alterPartitionReassignments(Map.of(partition, target), options);
    }

    static Object updateFeature(String name, int level, FeatureUpdate.UpgradeType type) {
        var update = new FeatureUpdate((short) level, type);
        return admin.updateFeatures(Map.of(name, update), new UpdateFeaturesOptions()).all();
    }

    static Object describeCluster(Admin admin) throws Exception {
        var cluster =
            admin.describeCluster(new DescribeClusterOptions().includeAuthorizedOperations(true));
        return Map.of(
            "nodes", byId(cluster.nodes().get()), "operations", cluster.authorizedOperations());
    }

    /** Returns the config entries with the given keys, or all entries if no key is given. */
    static List<ConfigEntry> describe(Admin admin, ConfigResource resource, String... keys)
            throws Exception {
        var options = new DescribeConfigsOptions().includeSynonyms(true);
        var config = admin.describeConfigs(List.of(resource), options).all().get().get(resource);
        var wanted = List.of(keys);
        return config.entries()
            .stream()
            .filter(it -> wanted.isEmpty() || wanted.contains(it.name()))
            .toList();
    }

    static List<Node> byId(Collection<Node> nodes) {
        return nodes.stream().sorted(Comparator.comparing(Node::id)).toList();
    }

    static List<String> sorted(Collection<?> elements) {
        return elements.stream().map(Object::toString).sorted().toList();
    }
}
