import java.lang.reflect.Modifier;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.common.Uuid;

/** Converts any Kafka client result to maps, lists and scalars by reflection. */
class Answers {
    /** Internal references and caches in Java objects, which are not part of a result. */
    static final Set<String> INTERNAL = Set.of(
        "_unknownTaggedFields", "next", "prev", "hash", "idString");

    /** A collection element is identified by the first of these fields that it has. */
    static final List<String> KEYS = List.of(
        "clientId", "apiKey", "groupId", "transactionalId", "resourceName", "name", "topic",
        "partitionIndex", "partition", "brokerId", "nodeId", "replicaId");

    static Object of(Callable<?> call) {
        try {
            return plain(call.call());
        } catch (Exception error) {
            return plain(error);
        }
    }

    static Object plain(Object value) {
        if (value == null || value instanceof Number || value instanceof Boolean) return value;
        if (value instanceof String || value instanceof Enum) return value.toString();
        if (value instanceof Uuid id) return id.equals(Uuid.ZERO_UUID) ? "no id" : "id " + id;
        if (value instanceof byte[] bytes) return HexFormat.of().formatHex(bytes);
        if (value instanceof ByteBuffer bytes) return bytes.remaining() + " bytes";
        if (value instanceof Future<?> future) return of(future::get);
        if (value instanceof Optional<?> it) return plain(it.orElse(null));
        if (value instanceof OptionalInt it) return it.isPresent() ? it.getAsInt() : null;
        if (value instanceof OptionalLong it) return it.isPresent() ? it.getAsLong() : null;
        if (value instanceof Throwable error) return ofError(error);
        if (value instanceof Collection<?> elements) return ofCollection(elements);
        var fields = new TreeMap<String, Object>();
        if (value instanceof Map<?, ?> map) {
            map.forEach((key, entry) -> fields.put(key.toString(), plain(entry)));
            return fields;
        }
        for (Class<?> type = value.getClass(); type != Object.class; type = type.getSuperclass()) {
            for (var field : type.getDeclaredFields()) {
                boolean isStatic = Modifier.isStatic(field.getModifiers());
                if (!isStatic && !INTERNAL.contains(field.getName()) && field.trySetAccessible()) {
                    fields.put(field.getName(), of(() -> field.get(value)));
                }
            }
        }
        var present = fields.values().stream().filter(Objects::nonNull).toList();
        boolean isWrapper = value.getClass().getName().endsWith("Result") && present.size() == 1;
        return isWrapper ? present.get(0) : fields;
    }

    static Object ofError(Throwable error) {
        if (error instanceof ExecutionException) return ofError(error.getCause());
        var fields = new TreeMap<String, Object>();
        fields.put("error", error.getClass().getSimpleName());
        fields.put("message", error.getMessage());
        if (error.getCause() != null) fields.put("cause", ofError(error.getCause()));
        return fields;
    }

    /** Elements with a key become a map, so that their order does not matter. */
    static Object ofCollection(Collection<?> collection) {
        var elements = new ArrayList<Object>();
        collection.forEach(element -> elements.add(plain(element)));
        for (var key : KEYS) {
            var byKey = new TreeMap<String, Object>();
            for (var element : elements) {
                if (element instanceof Map<?, ?> fields && fields.get(key) != null) {
                    byKey.put(fields.get(key).toString(), element);
                }
            }
            if (!elements.isEmpty() && byKey.size() == elements.size()) return byKey;
        }
        if (!(collection instanceof List)) elements.sort(Comparator.comparing(Object::toString));
        return elements;
    }
}
