import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.AbstractConfig;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.network.ChannelBuilders;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.oauthbearer.internals.secured.ConfigurationUtils;

/**
 * ("keys") lists name, type and default of each broker key. ("resolve", key, value...) gives the value of "asked" after
 * the config providers. ("oauth", key, value...) gives the value of the key "asked" for tokens at the listener CLIENT.
 */
public class SettingsJudge {
    private static final ConfigDef KEYS = KafkaConfig.configDef();

    public static List<String> judge(List<String> input) throws Exception {
        Map<String, String> given = new HashMap<>();
        for (int at = 1; at < input.size(); at += 2) {
            given.put(input.get(at), input.get(at + 1));
        }
        return switch (input.get(0)) {
            case "keys" -> keys();
            case "resolve" -> List.of(new AbstractConfig(new ConfigDef(), given, false).originalsStrings().get("asked"));
            default -> List.of(forTokens(given));
        };
    }

    private static List<String> keys() {
        List<String> fields = new ArrayList<>();
        for (ConfigDef.ConfigKey key : KEYS.configKeys().values()) {
            String text = key.hasDefault() ? ConfigDef.convertToString(key.defaultValue, key.type) : null;
            fields.addAll(List.of(key.name, key.type.name(), text == null ? "" : text));
        }
        return fields;
    }

    @SuppressWarnings("unchecked")
    private static String forTokens(Map<String, String> given) throws Exception {
        given.putAll(Map.of("process.roles", "broker", "node.id", "1", "controller.listener.names", "CONTROLLER"));
        Method ofListener =
            ChannelBuilders.class.getDeclaredMethod("channelBuilderConfigs", AbstractConfig.class, ListenerName.class);
        ofListener.setAccessible(true);
        Object configs = ofListener.invoke(null, new AbstractConfig(KEYS, given, false), new ListenerName("CLIENT"));
        Object value = new ConfigurationUtils((Map<String, ?>) configs, "OAUTHBEARER").get(given.get("asked"));
        return String.valueOf(value);
    }
}
