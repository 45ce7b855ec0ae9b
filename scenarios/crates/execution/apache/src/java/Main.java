import java.io.ByteArrayOutputStream;
import java.io.File;
import java.io.FileOutputStream;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.lang.management.ThreadMXBean;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiConsumer;
import org.apache.kafka.common.config.ConfigDef;
import sun.misc.Signal;

/**
 * The entry point of every JVM on the simulated clock. It reads commands from standard input, so
 * that copies of one JVM can become different servers and clients. Each line is a command and its
 * arguments, separated by tabs.
 */
public class Main {
    /** Classes whose static generators may have been created before the JVM was copied. */
    private static final String[] CLASSES_WITH_GENERATORS = {
        "java.util.Collections",
        "java.lang.Math$RandomNumberGeneratorHolder",
        "kafka.admin.AdminUtils$",
        "org.apache.kafka.admin.AdminUtils",
    };

    private static final long DEADLOCK_CHECK_NANOS = 250_000_000;
    private static final String UNCAUGHT = "Uncaught exception in thread";

    /** What a program's main method has thrown. */
    private static volatile Throwable mainFailure;

    public static void main(String[] unused) throws Throwable {
        // The engine sends this signal before it kills or pauses the JVM, and awaits a log line.
        Signal.handle(new Signal("WINCH"), signal -> {
            if (!reportDeadlock()) {
                System.err.println("[] DEBUG rehearsal.Deadlock - Found no deadlock");
            }
        });
        while (true) {
            String[] words = readLine().split("\t", -1);
            Arrays.setAll(words, index -> unescape(words[index]));
            String[] rest = Arrays.copyOfRange(words, 2, words.length);
            switch (words[0]) {
                case "seed":
                    seed(Long.parseLong(words[1]));
                    break;
                case "property":
                    System.setProperty(words[1], words[2]);
                    break;
                case "classpath":
                    appendToClasspath(words[1]);
                    break;
                case "write":
                    write(new File(words[1]), words[2]);
                    break;
                case "sync":
                    sync(new File(words[1]));
                    break;
                case "snap-count":
                    // ZooKeeper reads this setting only once, which may have been in the warm-up.
                    Class.forName("org.apache.zookeeper.server.SyncRequestProcessor")
                        .getMethod("setSnapCount", int.class)
                        .invoke(null, Integer.parseInt(words[1]));
                    break;
                case "min-segment-bytes":
                    setMinSegmentBytes(Integer.parseInt(words[1]));
                    break;
                case "tool":
                    if (Tools.runInline(words[1], rest) != 0) {
                        Runtime.getRuntime().halt(1);
                    }
                    break;
                case "call":
                    callMain(words[1], rest, Main::halt);
                    break;
                case "run":
                    watchThreads();
                    callMain(words[1], rest, Main::halt);
                    return;
                case "program":
                    runProgram(words[1], rest);
                    return;
                default:
                    throw new IllegalArgumentException(words[0]);
            }
        }
    }

    /** Leaves the rest of the input to the program. */
    private static String readLine() throws IOException {
        var line = new ByteArrayOutputStream();
        for (int next; (next = System.in.read()) != '\n'; ) {
            line.write(next);
        }
        return line.toString(StandardCharsets.UTF_8);
    }

    private static String unescape(String word) {
        return word.replace("%09", "\t").replace("%0A", "\n").replace("%25", "%");
    }

    private static void runProgram(String name, String[] arguments) throws Throwable {
        watchThreads();
        onShutdown(() -> log("DEBUG", "rehearsal.Shutdown", "Shutting down"));
        callMain(name, arguments, Main::endMainThread);
        if (mainFailure != null) {
            // The launcher awaits the other threads, runs the hooks, and exits with code 1.
            Thread.currentThread().setUncaughtExceptionHandler((thread, e) -> {});
            throw mainFailure;
        }
    }

    /** The exception counts as a dead thread if the program keeps running without it. */
    private static void endMainThread(String name, Throwable failure) {
        mainFailure = failure;
        var threads = Thread.getAllStackTraces().keySet().stream();
        // The launcher's thread and this one are about to end.
        boolean keepsRunning = threads.filter(thread -> !thread.isDaemon()).count() > 2;
        logFailure(keepsRunning ? UNCAUGHT : name + " failed", failure);
        Thread current = Thread.currentThread();
        current.getUncaughtExceptionHandler().uncaughtException(current, failure);
    }

    private static void halt(String name, Throwable failure) {
        logFailure(name + " failed", failure);
        Runtime.getRuntime().halt(1);
    }

    /** Uses a new thread, because this thread's random numbers are the same in every copy. */
    private static void callMain(
        String name, String[] arguments, BiConsumer<String, Throwable> onFailure
    ) throws InterruptedException {
        Thread thread = new Thread(() -> {
            try {
                Method main = Tools.findClass(name.split(" ")).getMethod("main", String[].class);
                main.setAccessible(true);
                main.invoke(null, (Object) arguments);
            } catch (NoSuchMethodException e) {
                log("ERROR", "rehearsal.Launch",
                    "it has no class `" + name + "` with a main method");
                Runtime.getRuntime().halt(1);
            } catch (ReflectiveOperationException | LinkageError e) {
                onFailure.accept(name, e instanceof InvocationTargetException ? e.getCause() : e);
            }
        }, "main");
        thread.start();
        thread.join();
    }

    /** Logs dead threads and deadlocks, in the form that `observe/jvm` expects. */
    private static void watchThreads() {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            if (e != mainFailure) {
                logFailure(UNCAUGHT, e);
            }
        });
        Thread detector = new Thread(Main::awaitDeadlock, "deadlock-detector");
        detector.setDaemon(true);
        detector.start();
        onShutdown(Main::reportDeadlock);
    }

    private static void onShutdown(Runnable hook) {
        try {
            Runtime.getRuntime().addShutdownHook(new Thread(hook, "last-check"));
        } catch (IllegalStateException e) {
            // The JVM was stopped before its program began.
        }
    }

    private static void awaitDeadlock() {
        do {
            LockSupport.parkNanos(DEADLOCK_CHECK_NANOS);
        } while (!reportDeadlock());
    }

    /** Returns whether there is a deadlock. */
    private static boolean reportDeadlock() {
        ThreadMXBean threads = ManagementFactory.getThreadMXBean();
        List<ThreadInfo> cycle = List.of();
        long[] ids = threads.findDeadlockedThreads();
        for (int index = 0; ids != null && index < ids.length && cycle.isEmpty(); index++) {
            cycle = cycleThrough(ids[index], ids.length, threads);
        }
        if (cycle.isEmpty()) {
            return false;
        }
        var text = new StringBuilder("Found a deadlock");
        for (ThreadInfo thread : cycle) {
            text.append(String.format("%njava.lang.Thread: thread `%s` waits for `%s`",
                thread.getThreadName(), thread.getLockOwnerName()));
            for (StackTraceElement frame : thread.getStackTrace()) {
                text.append(String.format("%n\tat %s.%s(%s:%d)", frame.getClassName(),
                    frame.getMethodName(), frame.getFileName(), frame.getLineNumber()));
            }
        }
        log("ERROR", "rehearsal.Deadlock", text.toString());
        return true;
    }

    /** Empty if the thread only waits behind a cycle, or if a timeout will break the cycle. */
    private static List<ThreadInfo> cycleThrough(long first, int lengthMax, ThreadMXBean threads) {
        List<ThreadInfo> cycle = new ArrayList<>();
        long next = first;
        while (next != -1 && cycle.size() < lengthMax) {
            ThreadInfo thread = threads.getThreadInfo(next, Integer.MAX_VALUE);
            if (thread == null || thread.getThreadState() == Thread.State.TIMED_WAITING) {
                break;
            }
            cycle.add(thread);
            next = thread.getLockOwnerId();
            if (next == first) {
                return cycle;
            }
        }
        return List.of();
    }

    private static void logFailure(String message, Throwable failure) {
        log("ERROR", "rehearsal.Main", message);
        failure.printStackTrace();
    }

    /** Starts a new line, in case a program has not finished its own. */
    private static void log(String level, String logger, String message) {
        String thread = Thread.currentThread().getName();
        System.err.println("\n[" + thread + "] " + level + " " + logger + " - " + message);
    }

    /** Uses the method that the JDK provides for agents. */
    private static void appendToClasspath(String path) throws ReflectiveOperationException {
        ClassLoader loader = ClassLoader.getSystemClassLoader();
        var append = loader.getClass()
            .getDeclaredMethod("appendToClassPathForInstrumentation", String.class);
        append.setAccessible(true);
        append.invoke(loader, path);
        System.setProperty("java.class.path", System.getProperty("java.class.path") + ":" + path);
    }

    private static void write(File file, String text) throws IOException {
        file.getParentFile().mkdirs();
        File partial = new File(file + ".tmp");
        try (var output = new FileOutputStream(partial)) {
            output.write(text.getBytes(StandardCharsets.UTF_8));
            output.getFD().sync();
        }
        partial.renameTo(file);
    }

    private static void sync(File directory) {
        for (File file : directory.listFiles(File::isFile)) {
            try (var output = new FileOutputStream(file, true)) {
                output.getFD().sync();
            } catch (IOException e) {
                // As after the `sync` command, the server has to cope with a failing disk itself.
            }
        }
    }

    /** Replaces the lower bound that Kafka 4 enforces, so that short runs can roll segments. */
    private static void setMinSegmentBytes(int bytes) throws ReflectiveOperationException {
        Class<?> logConfig = Class.forName("org.apache.kafka.storage.internals.log.LogConfig");
        var ofTopics = (ConfigDef) read(logConfig.getDeclaredField("CONFIG"));
        var ofBrokers = (ConfigDef) kafka.server.KafkaConfig.class.getMethod("configDef").invoke(null);
        Field validator = ConfigDef.ConfigKey.class.getField("validator");
        validator.setAccessible(true);
        validator.set(ofTopics.configKeys().get("segment.bytes"), ConfigDef.Range.atLeast(bytes));
        validator.set(ofBrokers.configKeys().get("log.segment.bytes"), ConfigDef.Range.atLeast(bytes));
    }

    /** Java derives its default seeds from these static fields and the clock. */
    private static void seed(long seed) throws ReflectiveOperationException {
        Random seeds = new Random(seed);
        ((AtomicLong) read(Random.class.getDeclaredField("seedUniquifier"))).set(seeds.nextLong() | 1);
        ((AtomicLong) read(ThreadLocalRandom.class.getDeclaredField("seeder"))).set(seeds.nextLong());
        scala.util.Random$.MODULE$.setSeed(seeds.nextLong());
        for (String name : CLASSES_WITH_GENERATORS) {
            try {
                for (Field field : Class.forName(name).getDeclaredFields()) {
                    if (field.getType() == Random.class && read(field) != null) {
                        ((Random) read(field)).setSeed(seeds.nextLong());
                    }
                }
            } catch (ClassNotFoundException e) {
                // The class belongs to another release.
            }
        }
    }

    /** Reads a static field, or a field of a Scala object. */
    private static Object read(Field field) throws ReflectiveOperationException {
        Class<?> owner = field.getDeclaringClass();
        field.setAccessible(true);
        return field.get(owner.getName().endsWith("$") ? owner.getField("MODULE$").get(null) : null);
    }
}
