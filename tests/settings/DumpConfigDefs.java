import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.Collection;
import java.util.List;
import java.util.TreeSet;
import org.apache.kafka.common.config.ConfigDef;

/** Prints the scope, name, type, valid values and default of every setting of one Kafka release. */
public final class DumpConfigDefs {
    private static final String NONE = "-";

    private DumpConfigDefs() {
    }

    public static void main(String[] arguments) throws ReflectiveOperationException {
        print("broker", "kafka.server.KafkaConfig$");
        print("topic", "kafka.log.LogConfig$", "org.apache.kafka.storage.internals.log.LogConfig");
        print("producer", "org.apache.kafka.clients.producer.ProducerConfig");
        print("consumer", "org.apache.kafka.clients.consumer.ConsumerConfig");
    }

    private static void print(String scope, String... classes) throws ReflectiveOperationException {
        for (ConfigDef.ConfigKey key : find(classes).configKeys().values()) {
            String value = key.hasDefault() && key.defaultValue != null
                ? "=" + ConfigDef.convertToString(key.defaultValue, key.type)
                : NONE;
            System.out.println(
                String.join("\t", scope, key.name, key.type.name(), valid(key.validator), value));
        }
    }

    /** The definitions in the first of these classes that the release has. */
    private static ConfigDef find(String... classes) throws ReflectiveOperationException {
        for (String name : classes) {
            if (DumpConfigDefs.class.getResource("/" + name.replace('.', '/') + ".class") == null) {
                continue;
            }
            Class<?> owner = Class.forName(name);
            for (Field field : owner.getDeclaredFields()) {
                if (field.getName().endsWith("configDef") || field.getName().equals("CONFIG")) {
                    field.setAccessible(true);
                    boolean isStatic = Modifier.isStatic(field.getModifiers());
                    Object instance = isStatic ? null : owner.getField("MODULE$").get(null);
                    return (ConfigDef) field.get(instance);
                }
            }
        }
        throw new ClassNotFoundException("no ConfigDef in " + List.of(classes));
    }

    /** A range or a list of values. Other validators are code, which a table cannot hold. */
    private static String valid(Object validator) throws ReflectiveOperationException {
        if (validator instanceof ConfigDef.Range) {
            Object min = read(validator, "min");
            Object max = read(validator, "max");
            return (min == null ? "" : min) + ".." + (max == null ? "" : max);
        }
        if (validator instanceof ConfigDef.ValidList) {
            return valid(read(validator, "validString"));
        }
        if (validator instanceof ConfigDef.ValidString) {
            Collection<?> values = (Collection<?>) read(validator, "validStrings");
            List<String> words = values.stream().map(String::valueOf).toList();
            return words.isEmpty() ? NONE : String.join(",", words);
        }
        // Kafka 2.3 does not have this class.
        if (validator != null
                && validator.getClass().getName().endsWith("$CaseInsensitiveValidString")) {
            Collection<?> values = (Collection<?>) read(validator, "validStrings");
            var names = new TreeSet<>(values.stream().map(String::valueOf).toList());
            return "~" + String.join(",", names);
        }
        return NONE;
    }

    private static Object read(Object object, String name) throws ReflectiveOperationException {
        Field field = object.getClass().getDeclaredField(name);
        field.setAccessible(true);
        return field.get(object);
    }
}
