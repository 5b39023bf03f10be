import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import javax.security.auth.login.AppConfigurationEntry;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.security.oauthbearer.BrokerJwtValidator;

/** Checks (key set, token, audiences, issuer, name of the user's claim) as a broker does. Answers with the user. */
public class TokenJudge {
    public static List<String> judge(List<String> input) throws Exception {
        Path keys = Files.createTempFile("keys", ".json");
        Files.write(keys, input.get(0).getBytes(StandardCharsets.ISO_8859_1));
        String url = keys.toUri().toString();
        System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", url);
        Map<String, String> given = new HashMap<>();
        given.put("sasl.oauthbearer.jwks.endpoint.url", url);
        given.put("sasl.oauthbearer.expected.audience", input.get(2));
        if (!input.get(3).isEmpty()) {
            given.put("sasl.oauthbearer.expected.issuer", input.get(3));
        }
        given.put("sasl.oauthbearer.sub.claim.name", input.get(4));
        Map<String, Object> settings = new HashMap<>(new ConfigDef().withClientSaslSupport().parse(given));
        settings.put("sasl.oauthbearer.allow.unverified.audience", true);
        settings.put("sasl.oauthbearer.allow.unverified.issuer", true);
        AppConfigurationEntry module =
            new AppConfigurationEntry("any", AppConfigurationEntry.LoginModuleControlFlag.REQUIRED, Map.of());
        BrokerJwtValidator validator = new BrokerJwtValidator();
        validator.configure(settings, "OAUTHBEARER", List.of(module));
        return List.of(validator.validate(input.get(1)).principalName());
    }
}
