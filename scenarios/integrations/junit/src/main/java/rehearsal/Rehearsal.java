package rehearsal;

import static org.junit.jupiter.api.Assertions.fail;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * A thin wrapper around {@code rehearsal test}, {@code up} and {@code ctl}. The methods take the
 * same arguments as the corresponding commands.
 */
public final class Rehearsal implements AfterEachCallback {
    private static final String BINARY = System.getenv().getOrDefault("REHEARSAL", "rehearsal");

    /** Runs a cluster until stdin is closed, which also happens if the JVM is killed. */
    private static final String SUPERVISOR = """
            trap '' HUP INT TERM
            data=$(mktemp -d) || exit
            "$@" --data "$data" &
            exec > /dev/null
            read -r _
            kill -9 $! 2> /dev/null
            wait
            rm -rf "$data"
            """;

    private final List<Process> supervisors = new ArrayList<>();

    /** A running cluster. {@code bootstrap} is the value for {@code bootstrap.servers}. */
    public record Cluster(String bootstrap, String control) {
        /** Runs {@code rehearsal ctl} and returns its output (for a fault, the node name). */
        public String ctl(String... arguments) throws IOException, InterruptedException {
            return run(concat(List.of(BINARY, "ctl", "--url", control), arguments));
        }
    }

    /** Returns the report if the application passes. Otherwise fails the test with it. */
    public String test(String... arguments) throws IOException, InterruptedException {
        return run(concat(List.of(BINARY, "test"), arguments));
    }

    /** Tests a main class in a separate JVM, with the test's class path. */
    public String test(Class<?> main, String... options) throws IOException, InterruptedException {
        String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
        String classPath = System.getProperty("java.class.path");
        var command = concat(List.of(BINARY, "test"), options);
        return run(concat(command, "--", java, "-cp", classPath, main.getName()));
    }

    /** Starts a cluster and waits until it is ready. The cluster is removed after the test. */
    public Cluster up(String... arguments) throws IOException {
        var command =
                concat(List.of("sh", "-c", SUPERVISOR, "sh", BINARY, "up", "--json"), arguments);
        var supervisor = new ProcessBuilder(command).redirectError(Redirect.INHERIT).start();
        supervisors.add(supervisor);
        String addresses = supervisor.inputReader().readLine();
        if (addresses == null || !addresses.contains("\"type\":\"local-cluster\"")) {
            fail("`rehearsal up` failed; see stderr for details");
        }
        return new Cluster(field(addresses, "bootstrap"), field(addresses, "control"));
    }

    @Override
    public void afterEach(ExtensionContext context) throws IOException, InterruptedException {
        for (var supervisor : supervisors) {
            supervisor.getOutputStream().close();
            supervisor.waitFor();
        }
        supervisors.clear();
    }

    private static String run(List<String> command) throws IOException, InterruptedException {
        // Write the output to a file, because @Timeout cannot interrupt a read from a pipe.
        var output = Files.createTempFile("rehearsal", ".txt");
        output.toFile().deleteOnExit();
        var builder = new ProcessBuilder(command).redirectErrorStream(true);
        var process = builder.redirectOutput(output.toFile()).start();
        try {
            if (process.waitFor() != 0) {
                fail(Files.readString(output));
            }
            return Files.readString(output).strip();
        } finally {
            process.destroy();
        }
    }

    private static String field(String json, String name) {
        var matcher = Pattern.compile("\"" + name + "\":\"([^\"]*)\"").matcher(json);
        return matcher.find() ? matcher.group(1) : fail("no " + name + " in " + json);
    }

    private static List<String> concat(List<String> first, String... rest) {
        var all = new ArrayList<>(first);
        all.addAll(List.of(rest));
        return all;
    }
}
