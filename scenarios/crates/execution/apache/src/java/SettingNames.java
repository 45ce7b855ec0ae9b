import org.apache.kafka.common.config.ConfigDef;

/** Prints the names of the release's broker settings, one on each line. */
public class SettingNames {
    public static void main(String[] unused) throws ReflectiveOperationException {
        Object settings = kafka.server.KafkaConfig.class.getMethod("configDef").invoke(null);
        ((ConfigDef) settings).names().forEach(System.out::println);
    }
}
