package rehearsal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.function.Executable;

class RehearsalTest {
    @RegisterExtension final Rehearsal rehearsal = new Rehearsal();

    static class Printer {
        public static void main(String[] args) {
            throw new IllegalStateException("out of paper");
        }
    }

    @Test
    void successReturnsTheCommandOutput() throws Exception {
        assertTrue(rehearsal.test("--help").contains("--input"));
    }

    @Test
    void failureIncludesTheCommandOutput() {
        assertFails("out of paper", () -> rehearsal.test(Printer.class, "--input", "orders"));
    }

    @Test
    void ctlInjectsFaults() throws Exception {
        var cluster = rehearsal.up("--controllers", "1", "--brokers", "1", "--topic", "orders");
        assertEquals("kafka-1", cluster.ctl("kill", "leader(orders-0)"));
        assertTrue(cluster.ctl("status").contains(cluster.bootstrap() + "  down"));
        assertFails("not running", () -> cluster.ctl("kill", "kafka-1"));
    }

    @Test
    void aClusterThatCannotStartFailsTheTest() {
        assertFails("`rehearsal up` failed", () -> rehearsal.up("--brokers", "many"));
    }

    @AfterAll
    static void noProcessIsLeaked() {
        assertEquals(0, ProcessHandle.current().descendants().count());
    }

    private static void assertFails(String text, Executable call) {
        String message = assertThrows(AssertionError.class, call).getMessage();
        assertTrue(message.contains(text), message);
    }
}
