import java.io.IOException;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;

/** Fails unless all arguments are jars, and one of them replaces a class on the class path. */
public class CheckJars {
    public static void main(String[] files) {
        boolean replacesClass = false;
        for (String file : files) {
            try (var jar = new JarFile(file)) {
                replacesClass |= jar.stream().map(JarEntry::getName).anyMatch(CheckJars::isClass);
            } catch (IOException e) {
                fail("cannot read " + file + ": " + e.getMessage());
            }
        }
        if (!replacesClass) {
            fail("no jar replaces a class of this Kafka release");
        }
    }

    static boolean isClass(String name) {
        return name.endsWith(".class")
            && !name.endsWith("module-info.class")
            && ClassLoader.getSystemResource(name) != null;
    }

    static void fail(String message) {
        System.out.print(message);
        System.exit(1);
    }
}
