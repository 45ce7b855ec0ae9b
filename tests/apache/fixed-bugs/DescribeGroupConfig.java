import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.DescribeConfigsOptions;
import org.apache.kafka.common.config.ConfigResource;

/** Prints the settings that determine a group's session timeout. */
public class DescribeGroupConfig {
    public static void main(String[] args) throws Exception {
        var group = new ConfigResource(ConfigResource.Type.GROUP, "billing");
        var options = new DescribeConfigsOptions().includeSynonyms(true);

        try (var admin = Admin.create(Map.of("bootstrap.servers", "kafka-1:9092"))) {
            var configs = admin.describeConfigs(List.of(group), options).all().get();
            ConfigEntry timeout = configs.get(group).get("consumer.session.timeout.ms");
            for (var synonym : timeout.synonyms()) {
                System.out.println(
                    synonym.name() + " = " + synonym.value() + " from " + synonym.source());
            }
        }
    }
}
