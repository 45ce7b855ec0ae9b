import java.io.File;
import java.util.Arrays;
import java.util.Random;
import java.util.concurrent.locks.ReentrantLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import sun.misc.Signal;

/**
 * Decides which lock acquisitions stall. `StallAgent` inserts the calls to this class.
 *
 * <p>Like Fray, it preempts threads only where they synchronise, and like PCT, it delays a few
 * threads for long instead of many briefly. PCT picks uniformly among all steps, but nearly all
 * steps of a server are in its request loops. Here, the n-th visit of a path is therefore n times
 * less likely to stall than the first.
 *
 * <p>The fields need no lock, because the threads of a simulated JVM run one at a time.
 */
public class Stalls {
    private static final double FIRST_VISIT_PROBABILITY = 0.25;
    /** Applies while another thread is stalled, which the others should usually overtake. */
    private static final double OVERLAP_PROBABILITY = 0.01;
    private static final int STALL_MAX_MS = 100;
    /** All threads share a budget that is well below the default timeouts. */
    private static final int BUDGET_MAX_MS = 500;
    private static final int REFILL_MS_PER_SECOND = 200;

    private static final ThreadLocal<int[]> PREVIOUS_SITE =
        ThreadLocal.withInitial(() -> new int[1]);

    /** The number of visits by hash of the path, or null while stalls are switched off. */
    private static int[] visits;
    private static Random random;
    private static int stalledThreads;
    private static double budgetMs = BUDGET_MAX_MS;
    private static long refilledAtNanos;

    /** Threads stall while the given file exists. SIGURG announces a change. */
    public static void main(String[] arguments) {
        random = new Random();
        refilledAtNanos = System.nanoTime();
        File flag = new File(arguments[0]);
        Runnable update = () -> visits = flag.exists() ? new int[1 << 16] : null;
        Signal.handle(new Signal("URG"), signal -> update.run());
        update.run();
    }

    /**
     * @param lock null if unknown
     * @param callback the function that the acquiring method received, if any. Its class tells the
     *     callers of a helper such as `inLock` apart.
     */
    public static void beforeLock(Object lock, Object callback, int site) {
        int[] counts = visits;
        if (counts == null || lock != null && isHeld(lock)) {
            return;
        }
        if (callback != null) {
            site += callback.getClass().hashCode();
        }
        // A path is two consecutive sites, so that a rare caller of a busy queue is rare too.
        int[] previous = PREVIOUS_SITE.get();
        int path = Math.floorMod(31 * previous[0] + site, counts.length);
        previous[0] = site;
        double probability = stalledThreads == 0 ? FIRST_VISIT_PROBABILITY : OVERLAP_PROBABILITY;
        if (random.nextDouble() * ++counts[path] < probability) {
            stall((int) StrictMath.pow(STALL_MAX_MS, random.nextDouble()));
        }
    }

    private static boolean isHeld(Object lock) {
        if (lock instanceof ReentrantLock) {
            return ((ReentrantLock) lock).isHeldByCurrentThread();
        }
        if (lock instanceof ReentrantReadWriteLock.WriteLock) {
            return ((ReentrantReadWriteLock.WriteLock) lock).isHeldByCurrentThread();
        }
        return Thread.holdsLock(lock);
    }

    private static void stall(int millis) {
        long now = System.nanoTime();
        double refill = (now - refilledAtNanos) / 1e9 * REFILL_MS_PER_SECOND;
        budgetMs = Math.min(budgetMs + refill, BUDGET_MAX_MS);
        refilledAtNanos = now;
        // Stalls thin out as the budget shrinks, which leaves some for the end of a long operation.
        if (random.nextDouble() * BUDGET_MAX_MS >= budgetMs - millis) {
            return;
        }
        budgetMs -= millis;
        log(millis);
        stalledThreads++;
        try {
            Thread.sleep(millis);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        stalledThreads--;
    }

    /** Uses the form that `engine/stalls.rs` expects. */
    private static void log(int millis) {
        String thread = Thread.currentThread().getName();
        var line = new StringBuilder("[").append(thread).append("] INFO rehearsal.Stalls - ");
        line.append("Stalls for ").append(millis).append(" ms: thread ").append(thread);
        Arrays.stream(new Throwable().getStackTrace())
            .dropWhile(frame -> frame.getClassName().equals("Stalls"))
            .limit(3)
            .forEach(frame -> line.append(" at ").append(frame));
        System.err.println(line);
    }
}
