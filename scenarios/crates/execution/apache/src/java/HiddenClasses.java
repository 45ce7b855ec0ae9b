import java.io.IOException;
import java.io.InputStream;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;

/**
 * Prints a line for each jar or class directory among the arguments: the name of a class of which
 * the class path has another version, or nothing. It reads the classes, but does not load them.
 */
public class HiddenClasses {
    public static void main(String[] files) {
        for (String file : files) {
            try {
                System.out.println(firstIn(Path.of(file)));
            } catch (IOException | RuntimeException e) {
                System.err.print("cannot read " + Path.of(file).getFileName() + ": " + e);
                System.exit(1);
            }
        }
    }

    static String firstIn(Path root) throws IOException {
        if (!Files.isDirectory(root)) {
            root = FileSystems.newFileSystem(root, (ClassLoader) null).getPath("/");
        }
        for (Path file : Files.walk(root).sorted().toArray(Path[]::new)) {
            String name = root.relativize(file).toString();
            if (!name.endsWith(".class") || name.endsWith("-info.class")) {
                continue;
            }
            try (InputStream other = ClassLoader.getSystemResourceAsStream(name)) {
                if (other != null
                        && !Arrays.equals(other.readAllBytes(), Files.readAllBytes(file))) {
                    return name.substring(0, name.lastIndexOf('.')).replace('/', '.');
                }
            }
        }
        return "";
    }
}
