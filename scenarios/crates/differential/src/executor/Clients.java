import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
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
 * The application of one client of a scenario, on Kafka's own producer and consumer. It does what
 * the simulated one does. {@code clients.rs} writes its settings to the input, and reads its events
 * from the output. It compiles with every release since 2.5.
 */
public class Clients {
    static final Map<String, String> SETTINGS = new HashMap<>();
    /** The partitions that fetches have found unchanged, and that were not reported yet. */
    static final Set<String> UNCHANGED = ConcurrentHashMap.newKeySet();

    public static void main(String[] unused) throws Exception {
        watchFetchSessions();
        loadClasses();
        say("ready");
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String setting : input.readLine().split("\t")) {
            String[] pair = setting.split("=", 2);
            SETTINGS.put(pair[0], pair[1]);
        }
        try {
            if (SETTINGS.containsKey("input")) {
                new Reader().run();
            } else {
                new Writer().runAlone();
            }
        } catch (RuntimeException e) {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    /**
     * The response to an incremental fetch leaves out the partitions that have nothing new. Only
     * the consumer's log tells of them, so those lines are taken from it.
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

    static void say(Object... fields) {
        var words = Arrays.stream(fields).map(String::valueOf);
        System.out.println(words.collect(Collectors.joining("\t")));
    }

    static void sayAll(List<Object> first, Collection<TopicPartition> partitions) {
        List<Object> fields = new ArrayList<>(first);
        fields.addAll(partitions);
        say(fields.toArray());
    }

    static long number(String key, long otherwise) {
        return SETTINGS.containsKey(key) ? Long.parseLong(SETTINGS.get(key)) : otherwise;
    }

    /** The settings of one of Kafka's clients: those whose keys have this prefix. */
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

    /** A record in four fields. The value is without its padding. */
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

    static class Writer {
        final String topic = SETTINGS.get("output");
        final boolean isTransactional = SETTINGS.containsKey("producer.transactional.id");
        /** Makes the values of this process differ from all others. */
        final String origin = " " + ProcessHandle.current().pid();
        final KafkaProducer<String, String> producer;
        long records;
        int nextPartition;
        long transactions;
        boolean isInTransaction;
        long transactionEndsAt;
        volatile boolean hasFailed;

        Writer() {
            var settings = settingsOf("producer.");
            // Without this setting, the application repeats a call that times out.
            settings.putIfAbsent("max.block.ms", Integer.MAX_VALUE);
            say("blocked");
            var text = new StringSerializer();
            producer = new KafkaProducer<>(settings, text, text);
            if (isTransactional) {
                producer.initTransactions();
                say("initialized");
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
                // It does not catch up after `send` has blocked.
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
            if (nextPartition >= producer.partitionsFor(topic).size()) {
                nextPartition = 0;
            }
            return new TopicPartition(topic, nextPartition++);
        }

        void send(TopicPartition partition) {
            if (isTransactional && !isInTransaction) {
                producer.beginTransaction();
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
            String record = describe(timestamp, key, value);
            Callback callback = (metadata, error) -> {
                if (error == null) {
                    say("acknowledged", partition, index, metadata.offset(), record);
                } else {
                    hasFailed = true;
                    say("failed", partition, index, reason(error));
                }
            };
            say("sent", partition, index, record);
            try {
                int number = partition.partition();
                producer.send(new ProducerRecord<>(topic, number, timestamp, key, value), callback);
            } catch (KafkaException e) {
                // The transaction has failed already. Its end will tell whether that is fatal.
                boolean isWrapped = e.getCause() instanceof ApiException;
                callback.onCompletion(null, isWrapped ? (Exception) e.getCause() : e);
            }
        }

        /** Its number, as far as there is room, the origin, and dots. */
        String value(long index) {
            int bytes = (int) number("bytes", 0);
            String text = String.format("%012d", index).substring(Math.max(0, 12 - bytes)) + origin;
            return (text + ".".repeat(bytes)).substring(0, bytes);
        }

        static Object reason(Exception error) {
            if (error instanceof TimeoutException && error.getMessage().startsWith("Expiring")) {
                return "expired";
            }
            if (error instanceof BufferExhaustedException) {
                return "blocked";
            }
            if (error instanceof NetworkException) {
                return "disconnected";
            }
            return Errors.forException(error).code();
        }

        /** Returns whether it was committed. A fatal error, such as being fenced, is thrown. */
        boolean endTransaction(Runnable sendOffsets) {
            boolean commits =
                ++transactions % number("abort.every", Long.MAX_VALUE) != 0 && !hasFailed;
            say("ending", commits);
            try {
                producer.flush();
                if (commits) {
                    sendOffsets.run();
                    producer.commitTransaction();
                }
            } catch (ProducerFencedException e) {
                throw e;
            } catch (KafkaException e) {
                commits = false;
            }
            if (!commits) {
                producer.abortTransaction();
            }
            say("ended", commits);
            isInTransaction = false;
            hasFailed = false;
            return commits;
        }
    }

    static class Reader implements ConsumerRebalanceListener {
        final String topic = SETTINGS.get("input");
        final boolean isMember = SETTINGS.containsKey("consumer.group.id");
        final Writer output = SETTINGS.containsKey("output") ? new Writer() : null;
        /** Whether it keeps some of its partitions in a rebalance. */
        final boolean isIncremental = SETTINGS.containsKey("consumer.group.protocol")
            || SETTINGS.containsKey("consumer.partition.assignment.strategy");
        final long processingNanos = 1_000 * number("processing.micros", 0);
        KafkaConsumer<String, String> consumer;
        /** The positions that were told, or follow from the records that were. */
        final Map<TopicPartition, Long> positions = new HashMap<>();
        /** The first and the next offsets of the input of the open transaction. */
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
                } catch (UnreleasedInstanceIdException | FencedInstanceIdException
                        | GroupIdNotFoundException e) {
                    say("replaced", Errors.forException(e).code());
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
                    // Once the topic is known, this looks into the consumer's metadata.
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
                say("consumed", partition, record.offset(), described);
                positions.put(partition, record.offset() + 1);
            }
            reportFetches();
            if (processingNanos > 0 && !records.isEmpty()) {
                long busyMicros = processingNanos * records.count() / 1_000;
                sayAll(List.of("busy", busyMicros), consumer.assignment());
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
            if (before == null || before != offset) {
                say("position", partition, offset, before != null && offset < before);
            }
        }

        /**
         * A consumer does not tell when a fetch has succeeded without records. But it sets the
         * metric of the lag for each partition of a response, so this clears that metric and waits
         * for it to change.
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
                    say("fetched", partition);
                } catch (TimeoutException e) {
                    // The position is being validated or reset.
                }
            }
        }

        void process(TopicPartition source, long offset) {
            TopicPartition to = output.choosePartition();
            say("processed", source, offset, to, output.records);
            output.send(to);
            firstInput.putIfAbsent(source, offset);
            nextInput.put(source, new OffsetAndMetadata(offset + 1));
        }

        /** The input of a transaction that is aborted is processed again. */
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
                sayAll(List.of("revoked"), partitions);
            }
        }

        @Override
        public void onPartitionsLost(Collection<TopicPartition> partitions) {
            if (output != null) {
                output.hasFailed = output.isInTransaction;
            }
            endTransaction();
            positions.clear();
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            int generation = consumer.groupMetadata().generationId();
            sayAll(List.of("assigned", generation), consumer.assignment());
            if (output != null && output.isTransactional) {
                // The check of exactly-once needs to know where the group has left off.
                var committed = consumer.committed(new HashSet<>(partitions), Duration.ofDays(1));
                for (TopicPartition partition : partitions) {
                    OffsetAndMetadata found = committed.get(partition);
                    say("committed", partition, found == null ? -1 : found.offset());
                }
            }
        }
    }

    /**
     * Sends AlterPartitionReassignments, and nothing else. The arguments are the options for the
     * brokers and for the settings, the topic, and each partition with its replicas or none.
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
