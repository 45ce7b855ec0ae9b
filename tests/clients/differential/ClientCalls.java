import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.message.*;
import org.apache.kafka.common.record.internal.*;

/** Producer and consumer calls, and the related admin client calls. */
class ClientCalls extends Caller {
    static final TopicPartition RECORDS = new TopicPartition("records", 0);
    static final TopicPartition PAYMENTS = new TopicPartition("payments", 0);
    static final TopicPartition UNKNOWN = new TopicPartition("unknown", 0);
    /**
     * A base timestamp that is recent enough to survive retention, and has the same time of day in
     * both runs.
     */
    static final long MIDNIGHT = System.currentTimeMillis() / 86_400_000 * 86_400_000 - 86_400_000;

    static void records() throws Exception {
        area = "produce";
        create(
            placed("records", "1,2"),
            placed("empty", "1"),
            placed("small", "1").configs(map("max.message.bytes=200")),
            placed("compacted", "1").configs(map("cleanup.policy=compact")),
            placed("stamped", "1").configs(map("message.timestamp.type=LogAppendTime")),
            placed("zipped", "1").configs(map("compression.type=gzip")),
            placed("strict", "1").configs(map("min.insync.replicas=2"))).all().get();
        awaitMetadata();
        try (var producer = producer("linger.ms=1000")) {
            var header = new RecordHeader("header", new byte[] {1});
            var sent = new ArrayList<Future<RecordMetadata>>();
            for (long time : new long[] {100, 400, 200}) {
                sent.add(producer.send(new ProducerRecord<>(
                    "records", 0, MIDNIGHT + time, "key", "at " + time, List.of(header))));
            }
            producer.flush();
            call("a batch", () -> sent);
            call("partitions", () -> producer.partitionsFor("records"));
        }
        for (var codec : List.of("gzip", "snappy", "lz4", "zstd")) {
            call(codec, () -> sendOne("zipped", "value", "compression.type=" + codec));
        }
        call("acks=0", () -> sendOne("small", "value", "acks=0"));
        call("too large", () -> sendOne("small", "x".repeat(300)));
        call("no key to compact by", () -> sendOne("compacted", "value"));
        call("invalid topic", () -> sendOne("a/b", "value"));
        call("internal topic", () -> sendOne("__consumer_offsets", "value"));
        call("min ISR above the replicas", () -> sendOne("strict", "value", "retries=0"));
        var plain = new SimpleRecord(MIDNIGHT, new byte[1], new byte[1]);
        var keyless = new SimpleRecord(MIDNIGHT, new byte[1]);
        var future = new SimpleRecord(MIDNIGHT + 9 * 86_400_000L, new byte[1]);
        call("append time", () -> produce(broker1, "stamped", 1, batch(plain)));
        call("from the future", () -> produce(broker1, "zipped", 1, batch(future)));
        call("one without a key", () -> produce(broker1, "compacted", 1, batch(plain, keyless)));
        call("to a follower", () -> produce(broker2, "records", 1, batch(plain)));
        call("acks=2", () -> produce(broker1, "records", 2, batch(plain)));
        var damaged = batch(plain);
        damaged.buffer().put(damaged.sizeInBytes() - 2, (byte) 7);
        call("wrong checksum", () -> produce(broker1, "records", 1, damaged));
        var steps = "first 1 0, duplicate 1 0, gap 1 5, old-epoch 0 1, new-epoch 2 3";
        for (var step : steps.split(", ")) {
            var words = step.split(" ");
            var records = MemoryRecords.withIdempotentRecords(Compression.NONE, 777_777,
                Short.parseShort(words[1]), Integer.parseInt(words[2]), plain);
            call("idempotent, " + words[0], () -> produce(broker1, "compacted", -1, records));
        }

        area = "offsets";
        var specs = new TreeMap<>(Map.of(
            "earliest", OffsetSpec.earliest(),
            "latest", OffsetSpec.latest(),
            "max timestamp", OffsetSpec.maxTimestamp(),
            "earliest local", OffsetSpec.earliestLocal(),
            "latest tiered", OffsetSpec.latestTiered(),
            "earliest pending upload", OffsetSpec.earliestPendingUpload(),
            "at a time", OffsetSpec.forTimestamp(MIDNIGHT + 150),
            "after all", OffsetSpec.forTimestamp(MIDNIGHT + 500)));
        for (var spec : specs.entrySet()) {
            call(spec.getKey(), () -> admin.listOffsets(
                Map.of(RECORDS, spec.getValue(), new TopicPartition("empty", 0), spec.getValue())));
        }
        for (var partitions : List.of("{timestamp: -77}", "{timestamp: -1, currentLeaderEpoch: 7}",
                "{timestamp: -1, partitionIndex: 7}", "{timestamp: -1}, {timestamp: -2}")) {
            raw(partitions, broker1, "ListOffsets",
                "{replicaId: -1, topics: [{name: 'records', partitions: [" + partitions + "]}]}");
        }
        raw("of a follower", broker2, "ListOffsets",
            "{replicaId: -1, topics: [{name: 'records', partitions: [{timestamp: -1}]}]}");
        raw("end of an epoch", broker1, "OffsetForLeaderEpoch",
            "{replicaId: -1, topics: [{topic: 'records', partitions: [{}, {partition: 7}]}]}");

        area = "consume";
        try (var consumer = consumer("auto.offset.reset=none")) {
            consumer.assign(List.of(RECORDS));
            call("without a position", () -> poll(consumer, 1));
            consumer.seek(RECORDS, 0);
            call("records", () -> poll(consumer, 3));
            call("lag", () -> consumer.currentLag(RECORDS));
            call("for a time", () -> consumer.offsetsForTimes(Map.of(RECORDS, MIDNIGHT + 400)));
            call("delete records", () -> deleteRecords(RECORDS, 1));
            call("delete too many", () -> deleteRecords(RECORDS, 77));
            call("delete compacted", () -> deleteRecords(new TopicPartition("compacted", 0), 0));
            call("beginning", () -> consumer.beginningOffsets(List.of(RECORDS)));
            consumer.seek(RECORDS, 0);
            call("before the beginning", () -> poll(consumer, 1));
            var stamped = new TopicPartition("stamped", 0);
            consumer.assign(List.of(stamped));
            consumer.seek(stamped, 0);
            call("append time", () -> poll(consumer, 1));
        }
    }

    static void groups(String protocol) throws Exception {
        area = protocol + " groups";
        var group = protocol;
        var groups = List.of(group);
        var common = List.of("group.id=" + group, "group.protocol=" + protocol, "client.id=member",
            "group.instance.id=static", "enable.auto.commit=false", "auto.offset.reset=earliest");
        var offset = Map.of(RECORDS, new OffsetAndMetadata(2, "note"));
        call("describe unknown", () -> admin.describeConsumerGroups(groups));
        call("delete unknown", () -> admin.deleteConsumerGroups(groups));
        call("offsets of unknown", () -> admin.listConsumerGroupOffsets(group));
        call("delete offsets of unknown",
            () -> admin.deleteConsumerGroupOffsets(group, Set.of(RECORDS)).all());
        try (var consumer = consumer(common.toArray(String[]::new))) {
            call("poll", () -> {
                consumer.subscribe(List.of("records"));
                return poll(consumer, 2).size();
            });
            call("member", () -> consumer.groupMetadata());
            call("commit", () -> run(() -> consumer.commitSync(offset)));
            var large = Map.of(RECORDS, new OffsetAndMetadata(2, "x".repeat(5000)));
            call("commit a long note", () -> run(() -> consumer.commitSync(large)));
            call("committed", () -> consumer.committed(Set.of(RECORDS, UNKNOWN)));
            var withOperations =
                new DescribeConsumerGroupsOptions().includeAuthorizedOperations(true);
            call("describe", () -> admin.describeConsumerGroups(groups, withOperations));
            call("describe as classic", () -> admin.describeClassicGroups(groups));
            call("list", () -> admin.listGroups().all());
            for (var state : List.of(GroupState.STABLE, GroupState.EMPTY)) {
                var inState = new ListGroupsOptions().inGroupStates(Set.of(state));
                call("list " + state, () -> admin.listGroups(inState).all());
            }
            var ofType = new ListGroupsOptions().withTypes(Set.of(GroupType.parse(protocol)));
            call("list by type", () -> admin.listGroups(ofType).all());
            call("delete in use", () -> admin.deleteConsumerGroups(groups));
            call("alter offsets in use", () -> admin.alterConsumerGroupOffsets(group, offset));
            call("delete offsets in use",
                () -> admin.deleteConsumerGroupOffsets(group, Set.of(RECORDS)));
            var coordinator = coordinatorOf(group);
            var stranger = "groupId: '" + group + "', memberId: 'stranger'";
            raw("heartbeat of a stranger", coordinator, "Heartbeat", "{" + stranger + "}");
            raw("new heartbeat of a stranger", coordinator, "ConsumerGroupHeartbeat",
                "{" + stranger + ", memberEpoch: 7}");
            raw("sync of a stranger", coordinator, "SyncGroup", "{" + stranger + "}");
            raw("commit of a stranger", coordinator, "OffsetCommit",
                "{" + stranger + ", generationIdOrMemberEpoch: 7, "
                    + "topics: [{name: 'records', topicId: '" + idOf("records")
                    + "', partitions: [{}]}]}");
            var join = "{groupId: '" + group + "', protocolType: 'other', "
                + "protocols: [{name: 'x'}], sessionTimeoutMs: ";
            raw("join with another protocol", coordinator, "JoinGroup", join + "10000}");
            raw("join with a short session", coordinator, "JoinGroup", join + "1}");
            var other = coordinator.equals(broker1) ? broker2 : broker1;
            raw("at another broker", other, "Heartbeat", "{" + stranger + "}");
        }
        call("describe without its static member", () -> admin.describeConsumerGroups(groups));
        for (var instance : List.of("unknown", "static")) {
            var members =
                new RemoveMembersFromConsumerGroupOptions(List.of(new MemberToRemove(instance)));
            call("remove " + instance,
                () -> admin.removeMembersFromConsumerGroup(group, members).all());
        }
        call("describe empty", () -> admin.describeConsumerGroups(groups));
        var earlier = Map.of(RECORDS, new OffsetAndMetadata(1));
        call("alter offsets", () -> admin.alterConsumerGroupOffsets(group, earlier));
        call("offsets", () -> admin.listConsumerGroupOffsets(group));
        call("delete offsets",
            () -> admin.deleteConsumerGroupOffsets(group, Set.of(RECORDS, UNKNOWN)));
        call("delete", () -> admin.deleteConsumerGroups(groups));
    }

    static void otherGroups() throws Exception {
        area = "other groups";
        try (var consumer = consumer(
                "group.id=assignor", "group.protocol=consumer", "group.remote.assignor=unknown")) {
            call("unknown assignor", () -> {
                consumer.subscribe(List.of("records"));
                return poll(consumer, 1);
            });
        }
        try (var consumer = consumer(
                "group.id=pattern", "group.protocol=consumer", "auto.offset.reset=earliest")) {
            call("pattern", () -> {
                consumer.subscribe(new SubscriptionPattern("rec.*s"));
                return poll(consumer, 2).size();
            });
        }
        call("describe share", () -> admin.describeShareGroups(List.of("share")));
        call("share offsets",
            () -> admin.listShareGroupOffsets(Map.of("share", new ListShareGroupOffsetsSpec())));
        call("alter share offsets",
            () -> admin.alterShareGroupOffsets("share", Map.of(RECORDS, 1L)).all());
        call("delete share offsets",
            () -> admin.deleteShareGroupOffsets("share", Set.of("records")).all());
        call("delete share", () -> admin.deleteShareGroups(List.of("share")));
        call("describe Streams", () -> admin.describeStreamsGroups(List.of("streams")));
        for (var api : List.of("ShareGroupHeartbeat", "StreamsGroupHeartbeat", "ShareFetch",
                "ShareAcknowledge")) {
            raw(api, broker1, api, "{groupId: 'group', memberId: 'member'}");
        }
        raw("coordinator of no type", broker1, "FindCoordinator",
            "{keyType: 7, coordinatorKeys: ['x']}");
    }

    static void transactions() throws Exception {
        area = "transactions";
        create(placed("payments", "1,2")).all().get();
        awaitMetadata();
        var ids = List.of("pay");
        var record = new ProducerRecord<>("payments", 0, MIDNIGHT, "key", "value");
        var committedOnly = new ListOffsetsOptions(IsolationLevel.READ_COMMITTED);
        Callable<?> stableOffset =
            () -> admin.listOffsets(Map.of(PAYMENTS, OffsetSpec.latest()), committedOnly);
        try (var producer = producer("transactional.id=slow", "transaction.timeout.ms=999999999")) {
            call("too long a timeout", () -> run(producer::initTransactions));
        }
        call("describe unknown", () -> admin.describeTransactions(ids));
        try (var producer = producer("transactional.id=pay");
                var member = consumer("group.id=payers")) {
            producer.initTransactions();
            call("describe empty", () -> admin.describeTransactions(ids));
            producer.beginTransaction();
            call("send", () -> producer.send(record));
            producer.sendOffsetsToTransaction(
                Map.of(RECORDS, new OffsetAndMetadata(2)), member.groupMetadata());
            call("describe ongoing", () -> admin.describeTransactions(ids));
            call("producers", () -> admin.describeProducers(List.of(PAYMENTS)));
            call("stable offset", stableOffset);
            raw("pending offsets", coordinatorOf("payers"), "OffsetFetch",
                "{requireStable: true, groups: [{groupId: 'payers', topics: [{name: 'records', "
                + "topicId: '" + idOf("records") + "', partitionIndexes: [0]}]}]}");
            var filters = new TreeMap<>(Map.of(
                "all", new ListTransactionsOptions(),
                "empty", new ListTransactionsOptions().filterStates(Set.of(TransactionState.EMPTY)),
                "of a producer", new ListTransactionsOptions().filterProducerIds(Set.of(777L)),
                "long ones", new ListTransactionsOptions().filterOnDuration(999_999),
                "by pattern", new ListTransactionsOptions().filterOnTransactionalIdPattern("p.*"),
                "by a wrong pattern",
                new ListTransactionsOptions().filterOnTransactionalIdPattern("(")));
            for (var filter : filters.entrySet()) {
                call("list " + filter.getKey(),
                    () -> admin.listTransactions(filter.getValue()).all());
            }
            call("commit", () -> run(producer::commitTransaction));
            awaitState(TransactionState.COMPLETE_COMMIT);
            call("describe committed", () -> admin.describeTransactions(ids));
            call("offsets", () -> admin.listConsumerGroupOffsets("payers"));
            producer.beginTransaction();
            producer.send(record).get();
            call("abort", () -> run(producer::abortTransaction));
            awaitState(TransactionState.COMPLETE_ABORT);
            call("describe aborted", () -> admin.describeTransactions(ids));
            producer.beginTransaction();
            producer.send(record).get();
            for (int epochsBehind : new int[] {1, 0}) {
                call("repair, " + epochsBehind + " epochs behind", () -> {
                    var open = admin.describeTransactions(ids).description("pay").get();
                    var epoch = (short) (open.producerEpoch() - epochsBehind);
                    return admin.abortTransaction(
                        new AbortTransactionSpec(PAYMENTS, open.producerId(), epoch, 0));
                });
            }
            call("stable offset after the repair", stableOffset);
            call("fence", () -> admin.fenceProducers(ids));
            call("commit when fenced", () -> run(producer::commitTransaction));
        }
        call("terminate", () -> admin.forceTerminateTransaction("pay"));
        call("producers in the end", () -> admin.describeProducers(List.of(PAYMENTS)));
        raw("producers of an unknown partition", broker1, "DescribeProducers",
            "{topics: [{name: 'payments', partitionIndexes: [7]}, "
            + "{name: 'unknown', partitionIndexes: [0]}]}");
        var stray = MemoryRecords.withTransactionalRecords(
            Compression.NONE, 888_888, (short) 0, 0, new SimpleRecord(MIDNIGHT, new byte[1]));
        call("a batch outside of any", () -> produce(broker1, "empty", -1, stray));
        try (var consumer =
                consumer("isolation.level=read_committed", "auto.offset.reset=earliest")) {
            consumer.assign(List.of(PAYMENTS));
            call("read committed", () -> poll(consumer, 1));
        }
    }

    static void awaitState(TransactionState state) throws Exception {
        var ids = List.of("pay");
        await(() -> admin.describeTransactions(ids).description("pay").get().state() == state);
    }

    static Producer<String, String> producer(String... pairs) {
        return new KafkaProducer<>(settings(pairs));
    }

    static Consumer<String, String> consumer(String... pairs) {
        var settings = settings(pairs);
        settings.put("fetch.max.wait.ms", 20);
        return new KafkaConsumer<>(settings);
    }

    static RecordMetadata sendOne(String topic, String value, String... pairs) throws Exception {
        try (var producer = producer(pairs)) {
            return producer.send(new ProducerRecord<>(topic, 0, MIDNIGHT, null, value)).get();
        }
    }

    static MemoryRecords batch(SimpleRecord... records) {
        return MemoryRecords.withRecords(Compression.NONE, records);
    }

    static Object produce(String broker, String topic, int acks, MemoryRecords records)
            throws Exception {
        var fields = "{acks: %d, timeoutMs: 9000, "
            + "topicData: [{name: '%s', topicId: '%s', partitionData: [{}]}]}";
        var request =
            JSON.readValue(fields.formatted(acks, topic, idOf(topic)), ProduceRequestData.class);
        request.topicData().iterator().next().partitionData().get(0).setRecords(records);
        if (records.firstBatch().isTransactional()) request.setTransactionalId("stray");
        var response = (ProduceResponseData) send(broker, request);
        return response.responses().iterator().next().partitionResponses().get(0);
    }

    static List<Object> poll(Consumer<String, String> consumer, int count) throws Exception {
        var records = new ArrayList<Object>();
        long deadline = System.currentTimeMillis() + TIMEOUT_MS;
        while (records.size() < count && System.currentTimeMillis() < deadline) {
            consumer.poll(Duration.ofMillis(50)).forEach(records::add);
        }
        return records;
    }

    static Object deleteRecords(TopicPartition partition, long offset) {
        return admin.deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(offset)));
    }

    static String coordinatorOf(String group) throws Exception {
        var request = new FindCoordinatorRequestData().setKey(group);
        var response = (FindCoordinatorResponseData) send(broker1, request, 3);
        return response.nodeId() == 1 ? broker1 : broker2;
    }

    static String run(Runnable call) {
        call.run();
        return "done";
    }
}
