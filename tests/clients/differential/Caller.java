import com.fasterxml.jackson.annotation.JsonAutoDetect.Visibility;
import com.fasterxml.jackson.annotation.PropertyAccessor;
import com.fasterxml.jackson.core.JsonParser.Feature;
import com.fasterxml.jackson.databind.*;
import com.fasterxml.jackson.databind.deser.std.FromStringDeserializer;
import com.fasterxml.jackson.databind.module.SimpleModule;
import java.io.DataInputStream;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.serialization.*;

/** Makes calls and prints one line per call: its name, a tab, and the result as JSON. */
class Caller {
    static final ObjectMapper JSON = new ObjectMapper()
        .enable(Feature.ALLOW_UNQUOTED_FIELD_NAMES, Feature.ALLOW_SINGLE_QUOTES)
        .setVisibility(PropertyAccessor.ALL, Visibility.NONE)
        .setVisibility(PropertyAccessor.FIELD, Visibility.ANY)
        .registerModule(new SimpleModule().addDeserializer(Uuid.class, new UuidReader()));
    static final int TIMEOUT_MS = 20_000;

    /** Node addresses. `controller` is empty in ZooKeeper mode. */
    static String broker1, broker2, controller;
    static List<String> runningBrokers;
    static Admin admin;
    static String area;
    private static int barriers;

    static class UuidReader extends FromStringDeserializer<Uuid> {
        UuidReader() {
            super(Uuid.class);
        }

        @Override
        protected Uuid _deserialize(String text, DeserializationContext context) {
            return Uuid.fromString(text);
        }
    }

    static void call(String name, Callable<?> call) throws Exception {
        System.out.println(area + ": " + name + "\t" + JSON.writeValueAsString(Answers.of(call)));
    }

    /** Makes a call that changes metadata, and waits until all brokers have applied the change. */
    static void change(String name, Callable<?> call) throws Exception {
        call(name, call);
        awaitMetadata();
    }

    /**
     * Brokers apply changes in order, so a broker that has a later change also has all earlier
     * ones.
     */
    static void awaitMetadata() throws Exception {
        var mark = "" + (ProcessHandle.current().pid() * 1000 + ++barriers);
        alter(admin, topic("barrier"), "SET retention.ms " + mark).get();
        var request = "{resources: [{resourceType: 2, resourceName: 'barrier', "
            + "configurationKeys: ['retention.ms']}]}";
        for (var broker : runningBrokers) {
            await(() -> send(broker, "DescribeConfigs", request).toString().contains(mark));
        }
    }

    /** Waits for a condition. Times out silently, because later results will reveal the problem. */
    static void await(Callable<Boolean> condition) throws InterruptedException {
        long deadline = System.currentTimeMillis() + TIMEOUT_MS;
        while (Answers.of(condition).equals(false) && System.currentTimeMillis() < deadline) {
            Thread.sleep(20);
        }
    }

    /**
     * Sends a raw request, for cases that the clients reject, hide, or retry until they time out.
     */
    static void raw(String name, String address, String api, String fields) throws Exception {
        call(name, () -> send(address, api, fields));
    }

    /** `fields` holds the fields of Kafka's request class, as JSON without double quotes. */
    static ApiMessage send(String address, String api, String fields) throws Exception {
        var type = Class.forName("org.apache.kafka.common.message." + api + "RequestData");
        return send(address, (ApiMessage) JSON.readValue(fields, type));
    }

    /** Sends a request using the highest API version that the server supports. */
    static ApiMessage send(String address, ApiMessage request) throws Exception {
        var offered = (ApiVersionsResponseData) send(address, new ApiVersionsRequestData(), 0);
        var versions = offered.apiKeys().find(request.apiKey());
        if (versions == null) throw new UnsupportedOperationException("the API is not offered");
        return send(address, request, versions.maxVersion());
    }

    static ApiMessage send(String address, ApiMessage request, int version) throws Exception {
        var header = new RequestHeader(ApiKeys.forId(request.apiKey()), (short) version, "raw", 1);
        var body =
            RequestUtils.serialize(header.data(), header.headerVersion(), request, (short) version);
        var frame = ByteBuffer.allocate(4 + body.remaining()).putInt(body.remaining()).put(body);
        var parts = address.split(":");
        try (var socket = new Socket(parts[0], Integer.parseInt(parts[1]))) {
            socket.setSoTimeout(TIMEOUT_MS);
            socket.getOutputStream().write(frame.array());
            var input = new DataInputStream(socket.getInputStream());
            var response = ByteBuffer.wrap(input.readNBytes(input.readInt()));
            return AbstractResponse.parseResponse(response, header).data();
        }
    }

    /** Each of `pairs` is `KEY=VALUE`. */
    static Map<String, String> map(String... pairs) {
        var map = new TreeMap<String, String>();
        for (var pair : pairs) map.put(pair.split("=", 2)[0], pair.split("=", 2)[1]);
        return map;
    }

    static Properties settings(String... pairs) {
        var settings = new Properties();
        settings.put("bootstrap.servers", broker1);
        settings.put("request.timeout.ms", TIMEOUT_MS);
        settings.put("default.api.timeout.ms", TIMEOUT_MS);
        settings.put("max.block.ms", TIMEOUT_MS);
        for (var part : List.of("key", "value")) {
            settings.put(part + ".serializer", StringSerializer.class);
            settings.put(part + ".deserializer", StringDeserializer.class);
        }
        settings.putAll(map(pairs));
        return settings;
    }

    static Uuid idOf(String topic) throws Exception {
        return admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).topicId();
    }

    /** Each of `partitions` lists its replicas: `2,1`. */
    static NewTopic placed(String name, String... partitions) {
        var assignment = new TreeMap<Integer, List<Integer>>();
        for (var replicas : partitions) {
            var ids = Arrays.stream(replicas.split(",")).map(Integer::valueOf).toList();
            assignment.put(assignment.size(), ids);
        }
        return new NewTopic(name, assignment);
    }

    static CreateTopicsResult create(NewTopic... topics) {
        return admin.createTopics(List.of(topics));
    }

    static ConfigResource topic(String name) {
        return new ConfigResource(ConfigResource.Type.TOPIC, name);
    }

    static ConfigResource broker(String id) {
        return new ConfigResource(ConfigResource.Type.BROKER, id);
    }

    /** Each of `changes` is `OPERATION KEY [VALUE]`. */
    static KafkaFuture<Void> alter(Admin admin, ConfigResource resource, String... changes) {
        var operations = new ArrayList<AlterConfigOp>();
        for (var change : changes) {
            var words = change.split(" ", 3);
            var entry = new ConfigEntry(words[1], words.length > 2 ? words[2] : null);
            operations.add(new AlterConfigOp(entry, AlterConfigOp.OpType.valueOf(words[0])));
        }
        return admin.incrementalAlterConfigs(Map.of(resource, operations)).all();
    }
}
