import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;

/**
 * Runs Kafka's command line tools, each in a thread. A JVM of their own would send their first
 * request seconds after the step that runs them.
 *
 * <p>Each line of the input has, separated by tabs: a name, the main classes to try, and the
 * arguments. Each line of the output has the name, the exit code, and what the tool has printed,
 * with NUL for a line break.
 */
public class Tools {
    private static final String[] EXIT_CLASSES = {
        "org.apache.kafka.common.utils.Exit", "org.apache.kafka.common.utils.internals.Exit",
    };

    private static final PrintStream RESULTS = System.out;
    private static final PrintStream LOG = System.err;
    private static final InheritableThreadLocal<Execution> CURRENT = new InheritableThreadLocal<>();

    private static class Execution {
        final ByteArrayOutputStream output = new ByteArrayOutputStream();
        Integer exitCode;
    }

    /** Ends a tool instead of the JVM. */
    private static class ToolExit extends Error {}

    public static void main(String[] unused) throws Exception {
        // The logger keeps the stream that it finds first, so the log is no part of the output.
        System.setProperty("org.slf4j.simpleLogger.cacheOutputStream", "true");
        org.slf4j.LoggerFactory.getLogger(Tools.class);
        captureOutput();
        captureExit();
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line; (line = input.readLine()) != null; ) {
            String[] fields = line.split("\t", -1);
            String[] arguments = Arrays.copyOfRange(fields, 2, fields.length);
            new Thread(() -> run(fields[0], fields[1].split(" "), arguments)).start();
        }
        Runtime.getRuntime().halt(0);
    }

    /** Runs a tool in the calling thread of another program, and returns its exit code. */
    static int runInline(String mainClass, String... arguments) throws Exception {
        // `Exit.resetExitProcedure` would not restore the default.
        var procedure = findClass(EXIT_CLASSES).getDeclaredField("exitProcedure");
        procedure.setAccessible(true);
        Object original = procedure.get(null);
        captureExit();
        int exitCode = execute(new String[] {mainClass}, arguments).exitCode;
        procedure.set(null, original);
        return exitCode;
    }

    private static void run(String name, String[] classes, String[] arguments) {
        Execution execution = execute(classes, arguments);
        String output = execution.output.toString(StandardCharsets.UTF_8).replace('\n', '\0');
        RESULTS.println(name + "\t" + execution.exitCode + "\t" + output);
    }

    private static Execution execute(String[] classes, String[] arguments) {
        Execution execution = new Execution();
        CURRENT.set(execution);
        try {
            findClass(classes).getMethod("main", String[].class).invoke(null, (Object) arguments);
        } catch (ReflectiveOperationException e) {
            if (execution.exitCode == null) {
                System.err.println(e instanceof InvocationTargetException ? e.getCause() : e);
            }
            exit(1);
        }
        exit(0);
        return execution;
    }

    /** Only the first code counts: a tool may catch {@link ToolExit}, and exit again. */
    private static void exit(int code) {
        Execution execution = CURRENT.get();
        if (execution.exitCode == null) {
            execution.exitCode = code;
        }
    }

    static Class<?> findClass(String[] names) throws ClassNotFoundException {
        for (String name : names) {
            if (Tools.class.getResource("/" + name.replace('.', '/') + ".class") != null) {
                return Class.forName(name);
            }
        }
        throw new ClassNotFoundException(String.join(" or ", names));
    }

    private static void captureOutput() {
        OutputStream ofThread = new OutputStream() {
            @Override
            public void write(int b) {
                Execution execution = CURRENT.get();
                if (execution == null) {
                    LOG.write(b);
                } else if (execution.exitCode == null) {
                    execution.output.write(b);
                }
            }
        };
        System.setOut(new PrintStream(ofThread, true, StandardCharsets.UTF_8));
        System.setErr(System.out);
    }

    private static void captureExit() throws ReflectiveOperationException {
        Class<?> exit = findClass(EXIT_CLASSES);
        Class<?> type = Class.forName(exit.getName() + "$Procedure");
        Object procedure = Proxy.newProxyInstance(
            type.getClassLoader(),
            new Class<?>[] {type},
            (Object proxy, Method method, Object[] arguments) -> {
                exit((Integer) arguments[0]);
                throw new ToolExit();
            });
        exit.getMethod("setExitProcedure", type).invoke(null, procedure);
    }
}
