import java.util.concurrent.Phaser;

/** Two threads take two locks in opposite orders, before the first periodic check. */
public class Deadlock {
    private static final Phaser BOTH_LOCKED = new Phaser(2);

    public static void main(String[] unused) {
        new Thread(() -> lock("a", "b")).start();
        lock("b", "a");
    }

    private static void lock(Object first, Object second) {
        synchronized (first) {
            BOTH_LOCKED.arriveAndAwaitAdvance();
            synchronized (second) {
                System.out.println("unreachable");
            }
        }
    }
}
