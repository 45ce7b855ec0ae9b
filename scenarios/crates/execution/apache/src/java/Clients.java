import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.metrics.KafkaMetric;
import org.apache.kafka.common.metrics.MeasurableStat;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Runs the workload of one scenario client on Kafka's Java producer and consumer, mirroring the
 * simulated client. {@code clients.rs} writes the settings to stdin and reads events from stdout.
 * Compiles against every release since 2.5.
 */
public class Clients {
    /** The system property that distinguishes simulated processes, which all have one pid. */
    static final String PROCESS_NUMBER = "rehearsal.process";
    static final Map<String, String> SETTINGS = new HashMap<>();
    /** Partitions that were fetched without changes and have not been reported yet. */
    static final Set<String> UNCHANGED = ConcurrentHashMap.newKeySet();

    public static void main(String[] unused) throws Exception {
        if (!isSimulated()) {
            watchFetchSessions();
            loadClasses();
        }
        emit("ready");
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String setting : input.readLine().split("\t")) {
            String[] pair = setting.split("=", 2);
            SETTINGS.put(pair[0], pair[1]);
        }
        try {
            if (SETTINGS.containsKey("input")) {
                new Reader().run();
            } else {
                emit("blocked");
                new Writer().runAlone();
            }
        } catch (RuntimeException e) {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    /** The simulator sees fetches and positions by itself, and loading classes takes no time. */
    static boolean isSimulated() {
        return System.getProperty(PROCESS_NUMBER) != null;
    }

    /**
     * An incremental fetch response omits unchanged partitions. They appear only in the consumer's
     * log output, so this method intercepts those log lines.
     */
    static void watchFetchSessions() {
        String handler = "org.apache.kafka.clients.FetchSessionHandler";
        System.setProperty("org.slf4j.simpleLogger.log." + handler, "trace");
        Pattern implied = Pattern.compile("fetch response.* implied=\\((.*)\\)");
        System.setErr(new PrintStream(System.err, true) {
            @Override
            public void println(String line) {
                Matcher found = implied.matcher(line);
                if (found.find()) {
                    UNCHANGED.addAll(List.of(found.group(1).split(", ")));
                } else if (!line.contains("DEBUG FetchSessionHandler")) {
                    super.println(line);
                }
            }
        });
    }

    static void loadClasses() {
        Map<String, Object> nowhere = Map.of("bootstrap.servers", "localhost:1");
        new KafkaProducer<>(nowhere, new StringSerializer(), new StringSerializer())
            .close(Duration.ZERO);
        new KafkaConsumer<>(nowhere, new StringDeserializer(), new StringDeserializer()).close();
    }

    static void emit(Object... fields) {
        var words = Arrays.stream(fields).map(String::valueOf);
        System.out.println(words.collect(Collectors.joining("\t")));
    }

    static void emitAll(List<Object> first, Collection<TopicPartition> partitions) {
        List<Object> fields = new ArrayList<>(first);
        fields.addAll(partitions);
        emit(fields.toArray());
    }

    static long number(String key, long otherwise) {
        return SETTINGS.containsKey(key) ? Long.parseLong(SETTINGS.get(key)) : otherwise;
    }

    /** Builds a Kafka client configuration from the settings with this key prefix. */
    static Map<String, Object> settingsOf(String prefix) {
        Map<String, Object> settings = new HashMap<>();
        settings.put("client.id", SETTINGS.get("id"));
        settings.put("bootstrap.servers", SETTINGS.get("bootstrap"));
        SETTINGS.forEach((key, value) -> {
            if (key.startsWith(prefix)) {
                settings.put(key.substring(prefix.length()), value);
            }
        });
        return settings;
    }

    /** Formats a record as four fields: timestamp, key, value length and unpadded value. */
    static String describe(long timestamp, String key, String value) {
        int end = value == null ? 0 : value.length();
        while (end > 0 && value.charAt(end - 1) == '.') {
            end--;
        }
        String text = value == null ? "-1\t" : value.length() + "\t" + value.substring(0, end);
        return timestamp + "\t" + (key == null ? "" : key) + "\t" + text;
    }

    static void sleepUntil(long nanos) {
        while (System.nanoTime() < nanos) {
            LockSupport.parkNanos(nanos - System.nanoTime());
        }
    }

    /** Repeats a call whenever it has blocked for {@code max.block.ms}. */
    static void retry(Runnable call) {
        while (true) {
            try {
                call.run();
                return;
            } catch (TimeoutException e) {
                // Time must pass even if the limit is zero.
                sleepUntil(System.nanoTime() + 1_000_000);
            }
        }
    }

    /** Makes a transactional call from whose failure the application cannot recover. */
    static void require(Runnable call) {
        try {
            retry(call);
        } catch (KafkaException e) {
            Throwable cause = e.getCause() instanceof ApiException ? e.getCause() : e;
            emit("fatal", Errors.forException(cause).code());
            throw e;
        }
    }

    static class Writer {
        final String topic = SETTINGS.get("output");
        final boolean isTransactional = SETTINGS.containsKey("producer.transactional.id");
        /** A suffix that makes record values unique to this process. */
        final String origin = " "
            + (isSimulated() ? System.getProperty(PROCESS_NUMBER) : ProcessHandle.current().pid());
        final KafkaProducer<String, String> producer;
        final Map<String, Long> tombstoneTimes = new HashMap<>();
        final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor(task -> {
            var thread = new Thread(task, "blocking-monitor");
            thread.setDaemon(true);
            return thread;
        });
        /** Guarded by {@code this}. */
        boolean isAwaitingMetadata;
        /** Set if the last wait for metadata timed out, which fails the records that needed it. */
        TimeoutException metadataTimeout;
        long records;
        int nextPartition;
        long transactions;
        boolean isInTransaction;
        long transactionEndsAt;
        volatile boolean hasFailed;

        Writer() {
            var settings = settingsOf("producer.");
            // Without this setting, the application retries a call that times out.
            settings.putIfAbsent("max.block.ms", Integer.MAX_VALUE);
            var text = new StringSerializer();
            producer = new KafkaProducer<>(settings, text, text);
            if (isTransactional) {
                require(producer::initTransactions);
                emit("initialized");
            }
        }

        void runAlone() {
            long interval = 1_000 * number("interval.micros", 0);
            long next = System.nanoTime();
            for (long batch = 0; batch < number("batches", Long.MAX_VALUE); batch++) {
                endTransactionDueBy(next);
                sleepUntil(next);
                TopicPartition partition = choosePartition();
                for (long count = 0; count < number("records", 1); count++) {
                    send(partition);
                }
                // Do not send a burst to catch up after `send` has blocked.
                long now = System.nanoTime();
                next = next + interval > now ? next + interval : now + interval;
            }
            endTransactionDueBy(Long.MAX_VALUE);
            sleepUntil(Long.MAX_VALUE);
        }

        void endTransactionDueBy(long nanos) {
            if (isInTransaction && (hasFailed || transactionEndsAt <= nanos)) {
                sleepUntil(hasFailed ? 0 : transactionEndsAt);
                endTransaction(() -> {});
            }
        }

        TopicPartition choosePartition() {
            if (SETTINGS.containsKey("partition")) {
                return new TopicPartition(topic, (int) number("partition", 0));
            }
            // A producer that reaches no broker discards its metadata (KIP-899), and blocks here.
            setAwaitingMetadata(true);
            timer.schedule(this::reportIfBlocked, 10, TimeUnit.MILLISECONDS);
            metadataTimeout = null;
            try {
                if (nextPartition >= producer.partitionsFor(topic).size()) {
                    nextPartition = 0;
                }
            } catch (TimeoutException e) {
                metadataTimeout = e;
                nextPartition = 0;
            }
            setAwaitingMetadata(false);
            return new TopicPartition(topic, nextPartition++);
        }

        synchronized void setAwaitingMetadata(boolean isAwaiting) {
            isAwaitingMetadata = isAwaiting;
        }

        synchronized void reportIfBlocked() {
            if (isAwaitingMetadata) {
                emit("blocked");
            }
        }

        void send(TopicPartition partition) {
            if (isTransactional && !isInTransaction) {
                require(producer::beginTransaction);
                isInTransaction = true;
                transactionEndsAt = System.nanoTime() + 1_000 * number("transaction.micros", 0);
            }
            long index = records++;
            long keys = number("keys", 0);
            String key = keys == 0 ? null : String.format("%012d", index % keys);
            boolean isTombstone =
                key != null && records % number("tombstone.every", Long.MAX_VALUE) == 0;
            String value = isTombstone ? null : value(index);
            long timestamp = System.currentTimeMillis();
            if (isTombstone) {
                // Records are identified by their content, so equal ones look like duplicates.
                timestamp = tombstoneTimes.merge(
                    partition + key, timestamp, (last, now) -> Math.max(last + 1, now));
            }
            String record = describe(timestamp, key, value);
            Callback callback = (metadata, error) -> {
                if (error == null) {
                    emit("acknowledged", partition, index, metadata.offset(), record);
                } else {
                    hasFailed = true;
                    emit("failed", partition, index, reason(error));
                }
            };
            emit("sent", partition, index, record);
            if (metadataTimeout != null) {
                callback.onCompletion(null, metadataTimeout);
                return;
            }
            try {
                int number = partition.partition();
                producer.send(new ProducerRecord<>(topic, number, timestamp, key, value), callback);
            } catch (KafkaException e) {
                // The transaction has already failed. Ending it shows whether the error is fatal.
                boolean isWrapped = e.getCause() instanceof ApiException;
                callback.onCompletion(null, isWrapped ? (Exception) e.getCause() : e);
            }
        }

        /** Builds a value: the record index (truncated to fit), the origin, and dots as padding. */
        String value(long index) {
            int bytes = (int) number("bytes", 0);
            String text = String.format("%012d", index).substring(Math.max(0, 12 - bytes)) + origin;
            return (text + ".".repeat(bytes)).substring(0, bytes);
        }

        static Object reason(Exception error) {
            String timeout = error instanceof TimeoutException ? error.getMessage() : "";
            if (timeout.startsWith("Expiring")) {
                return "expired";
            }
            if (timeout.startsWith("Disconnected")) {
                return "unanswered";
            }
            if (error instanceof BufferExhaustedException
                    || timeout.startsWith("Failed to allocate")
                    || timeout.contains("not present in metadata")) {
                return "blocked";
            }
            if (error instanceof NetworkException) {
                return "disconnected";
            }
            return Errors.forException(error).code();
        }

        /** Returns whether the transaction committed. Throws on a fatal error such as fencing. */
        boolean endTransaction(Runnable sendOffsets) {
            boolean wantsCommit =
                ++transactions % number("abort.every", Long.MAX_VALUE) != 0 && !hasFailed;
            emit("ending", wantsCommit);
            boolean commits = wantsCommit;
            try {
                producer.flush();
                if (commits) {
                    retry(sendOffsets);
                    retry(producer::commitTransaction);
                }
            } catch (KafkaException e) {
                commits = false;
            }
            if (!commits) {
                require(producer::abortTransaction);
            }
            if (wantsCommit && !commits) {
                // Only a successful abort shows that the commit will not take effect.
                emit("ending", false);
            }
            emit("ended", commits);
            isInTransaction = false;
            hasFailed = false;
            return commits;
        }
    }

    static class Reader implements ConsumerRebalanceListener {
        /** The errors after which a KIP-848 consumer is recreated. Old releases lack the first. */
        static final Set<String> REPLACED =
            Set.of("UNRELEASED_INSTANCE_ID", "FENCED_INSTANCE_ID", "GROUP_ID_NOT_FOUND");
        final String topic = SETTINGS.get("input");
        final boolean isMember = SETTINGS.containsKey("consumer.group.id");
        final Writer output = SETTINGS.containsKey("output") ? new Writer() : null;
        /** Whether the consumer keeps some of its partitions during a rebalance. */
        final boolean isIncremental = SETTINGS.containsKey("consumer.group.protocol")
            || SETTINGS.containsKey("consumer.partition.assignment.strategy");
        final long processingNanos = 1_000 * number("processing.micros", 0);
        KafkaConsumer<String, String> consumer;
        /** The positions reported so far, explicitly or implied by reported records. */
        final Map<TopicPartition, Long> positions = new HashMap<>();
        /** The first and next input offsets of the open transaction. */
        final Map<TopicPartition, Long> firstInput = new HashMap<>();
        final Map<TopicPartition, OffsetAndMetadata> nextInput = new HashMap<>();
        volatile boolean isStopping;

        void run() {
            var closed = new CountDownLatch(1);
            Runtime.getRuntime().addShutdownHook(new Thread(() -> {
                isStopping = true;
                try {
                    closed.await();
                } catch (InterruptedException e) {
                    Thread.currentThread().interrupt();
                }
            }));
            createConsumer();
            while (!isStopping) {
                if (!isMember) {
                    assignKnownPartitions();
                }
                try {
                    poll();
                } catch (ApiException e) {
                    if (!SETTINGS.containsKey("consumer.group.protocol")
                            || !REPLACED.contains(Errors.forException(e).name())) {
                        throw e;
                    }
                    emit("replaced", Errors.forException(e).code());
                    consumer.close(Duration.ZERO);
                    positions.clear();
                    sleepUntil(System.nanoTime() + 1_000_000_000);
                    createConsumer();
                }
            }
            consumer.close();
            closed.countDown();
        }

        void createConsumer() {
            var text = new StringDeserializer();
            consumer = new KafkaConsumer<>(settingsOf("consumer."), text, text);
            if (isMember) {
                consumer.subscribe(List.of(topic), this);
            }
        }

        void assignKnownPartitions() {
            Set<TopicPartition> partitions = new HashSet<>();
            if (SETTINGS.containsKey("partitions")) {
                for (String number : SETTINGS.get("partitions").split(",")) {
                    partitions.add(new TopicPartition(topic, Integer.parseInt(number)));
                }
            } else {
                try {
                    // Once the topic is known, this reads the consumer's cached metadata.
                    List<PartitionInfo> known = consumer.partitionsFor(topic);
                    for (PartitionInfo info : known == null ? List.<PartitionInfo>of() : known) {
                        partitions.add(new TopicPartition(topic, info.partition()));
                    }
                } catch (TimeoutException e) {
                    return;
                }
            }
            if (!consumer.assignment().containsAll(partitions)) {
                consumer.assign(partitions);
            }
        }

        void poll() {
            if (!isMember && consumer.assignment().isEmpty()) {
                sleepUntil(System.nanoTime() + 100_000_000);
                return;
            }
            ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(50));
            for (ConsumerRecord<String, String> record : records) {
                var partition = new TopicPartition(topic, record.partition());
                moveTo(partition, record.offset());
                String described = describe(record.timestamp(), record.key(), record.value());
                emit("consumed", partition, record.offset(), described);
                positions.put(partition, record.offset() + 1);
            }
            if (!isSimulated()) {
                reportFetches();
            }
            if (processingNanos > 0 && !records.isEmpty()) {
                long busyMicros = processingNanos * records.count() / 1_000;
                emitAll(List.of("busy", busyMicros), consumer.assignment());
            }
            long doneAt = System.nanoTime();
            for (ConsumerRecord<String, String> record : records) {
                doneAt += processingNanos;
                sleepUntil(doneAt);
                if (output != null) {
                    process(new TopicPartition(topic, record.partition()), record.offset());
                }
            }
            if (output == null) {
                return;
            }
            if (!output.isTransactional) {
                output.producer.flush();
            } else if (output.hasFailed || output.transactionEndsAt <= System.nanoTime()) {
                endTransaction();
            }
        }

        void moveTo(TopicPartition partition, long offset) {
            Long before = positions.put(partition, offset);
            if (!isSimulated() && (before == null || before != offset)) {
                emit("position", partition, offset, before != null && offset < before);
            }
        }

        /**
         * The consumer API does not report a successful fetch that returns no records. However, the
         * consumer updates the lag metric for each partition in a response, so this method clears
         * the metric and watches for it to change.
         */
        void reportFetches() {
            Set<String> fetched = new HashSet<>(UNCHANGED);
            UNCHANGED.removeAll(fetched);
            consumer.metrics().forEach((name, metric) -> {
                if (name.name().equals("records-lag") && (double) metric.metricValue() >= 0) {
                    var lag = (KafkaMetric) metric;
                    ((MeasurableStat) lag.measurable()).record(lag.config(), -1, 0);
                    fetched.add(topic + "-" + name.tags().get("partition"));
                }
            });
            for (TopicPartition partition : consumer.assignment()) {
                if (!fetched.contains(partition.toString())) {
                    continue;
                }
                try {
                    moveTo(partition, consumer.position(partition, Duration.ZERO));
                    emit("fetched", partition);
                } catch (TimeoutException e) {
                    // The position is being validated or reset.
                }
            }
        }

        void process(TopicPartition source, long offset) {
            TopicPartition to = output.choosePartition();
            emit("processed", source, offset, to, output.records);
            output.send(to);
            firstInput.putIfAbsent(source, offset);
            nextInput.put(source, new OffsetAndMetadata(offset + 1));
        }

        /** Ends the open transaction. The input of an aborted transaction is reprocessed. */
        void endTransaction() {
            if (output == null || !output.isInTransaction) {
                return;
            }
            Runnable sendOffsets = () ->
                output.producer.sendOffsetsToTransaction(nextInput, consumer.groupMetadata());
            if (!output.endTransaction(sendOffsets)) {
                firstInput.forEach(consumer::seek);
                positions.keySet().removeAll(firstInput.keySet());
            }
            firstInput.clear();
            nextInput.clear();
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            endTransaction();
            positions.keySet().removeAll(partitions);
            if (isIncremental && !partitions.isEmpty()) {
                emitAll(List.of("revoked"), partitions);
            }
        }

        @Override
        public void onPartitionsLost(Collection<TopicPartition> partitions) {
            if (output != null) {
                output.hasFailed = output.isInTransaction;
            }
            onPartitionsRevoked(partitions);
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            int generation = consumer.groupMetadata().generationId();
            emitAll(List.of("assigned", generation), consumer.assignment());
            if (!isSimulated() && output != null && output.isTransactional) {
                // The exactly-once invariant needs the group's committed offsets.
                var committed = consumer.committed(new HashSet<>(partitions), Duration.ofDays(1));
                for (TopicPartition partition : partitions) {
                    OffsetAndMetadata found = committed.get(partition);
                    emit("committed", partition, found == null ? -1 : found.offset());
                }
            }
        }
    }

    /**
     * Sends only an AlterPartitionReassignments request. The arguments are the bootstrap server and
     * command config options, the topic, and then each partition with its replicas (empty cancels).
     */
    public static class Reassignment {
        public static void main(String[] arguments) throws Exception {
            Properties settings = new Properties();
            try (var file = new java.io.FileReader(arguments[3])) {
                settings.load(file);
            }
            settings.put("bootstrap.servers", arguments[1]);
            Map<TopicPartition, Optional<NewPartitionReassignment>> targets = new HashMap<>();
            for (int index = 5; index < arguments.length; index += 2) {
                List<Integer> replicas = Arrays.stream(arguments[index + 1].split(","))
                    .filter(id -> !id.isEmpty())
                    .map(Integer::valueOf)
                    .collect(Collectors.toList());
                targets.put(
                    new TopicPartition(arguments[4], Integer.parseInt(arguments[index])),
                    replicas.isEmpty()
                        ? Optional.empty()
                        : Optional.of(new NewPartitionReassignment(replicas)));
            }
            try (Admin admin = Admin.create(settings)) {
                for (var result : admin.alterPartitionReassignments(targets).values().values()) {
                    try {
                        result.get();
                    } catch (ExecutionException e) {
                        if (!(e.getCause() instanceof NoReassignmentInProgressException)) {
                            throw e;
                        }
                    }
                }
            }
        }
    }
}
