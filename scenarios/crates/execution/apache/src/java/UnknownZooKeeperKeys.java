import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;

/**
 * Prints the given zoo.cfg keys that the ZooKeeper on the class path ignores. A server turns
 * each key that QuorumPeerConfig does not parse into the system property "zookeeper.KEY".
 */
public class UnknownZooKeeperKeys {
    public static void main(String[] keys) throws IOException {
        List<String> unknown = new ArrayList<>(List.of(keys));
        for (String file : System.getProperty("java.class.path").split(File.pathSeparator)) {
            if (file.endsWith(".jar")) {
                try (var jar = new JarFile(file)) {
                    removeKeysOf(jar, unknown);
                }
            }
        }
        unknown.forEach(System.out::println);
    }

    static void removeKeysOf(JarFile jar, List<String> keys) throws IOException {
        for (JarEntry entry : Collections.list(jar.entries())) {
            if (entry.getName().startsWith("org/apache/zookeeper/")) {
                byte[] bytes = jar.getInputStream(entry).readAllBytes();
                String code = new String(bytes, StandardCharsets.ISO_8859_1);
                keys.removeIf(key -> hasConstant(code, "zookeeper." + key));
                if (entry.getName().endsWith("/QuorumPeerConfig.class")) {
                    keys.removeIf(key -> hasConstant(code, key));
                }
            }
        }
    }

    /** In a class file, the length of a string precedes its text. */
    static boolean hasConstant(String code, String text) {
        return code.contains("\0" + (char) text.length() + text);
    }
}
