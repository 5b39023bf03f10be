import java.nio.file.Files;
import java.nio.file.Path;
import java.security.URIParameter;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import javax.security.auth.login.AppConfigurationEntry;
import javax.security.auth.login.Configuration;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.JaasContext;

/** Reads ("value", text) with Kafka, and ("file", text, section...) with the JDK. Lists the login modules. */
public class JaasJudge {
    public static List<String> judge(List<String> input) throws Exception {
        List<String> answer = new ArrayList<>();
        if (input.get(0).equals("value")) {
            JaasContext context = JaasContext.loadClientContext(Map.of("sasl.jaas.config", new Password(input.get(1))));
            describe(context.configurationEntries().get(0), answer);
            return answer;
        }
        Path file = Files.writeString(Path.of(System.getProperty("java.io.tmpdir"), "jaas.conf"), input.get(1));
        Configuration configuration = Configuration.getInstance("JavaLoginConfig", new URIParameter(file.toUri()));
        for (String section : input.subList(2, input.size())) {
            AppConfigurationEntry[] entries = configuration.getAppConfigurationEntry(section);
            for (AppConfigurationEntry entry : entries == null ? new AppConfigurationEntry[0] : entries) {
                answer.add(section);
                describe(entry, answer);
            }
        }
        return answer;
    }

    private static void describe(AppConfigurationEntry entry, List<String> answer) {
        answer.add(entry.getLoginModuleName());
        answer.add(entry.getControlFlag().toString().replaceAll(".* ", ""));
        Map<String, String> sorted = new TreeMap<>();
        entry.getOptions().forEach((name, value) -> {
            if (name != null) {
                sorted.put(name, (String) value);
            }
        });
        sorted.forEach((name, value) -> answer.addAll(List.of(name, value)));
    }
}
