import java.util.ArrayList;
import java.util.List;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

/** Maps (rules, name...) with Kafka. Each answer is "=" and the user, "none", or "error" for a faulty replacement. */
public class MappingJudge {
    public static List<String> judge(List<String> input) throws Exception {
        SslPrincipalMapper mapper = SslPrincipalMapper.fromRules(input.get(0));
        List<String> users = new ArrayList<>();
        for (String name : input.subList(1, input.size())) {
            try {
                users.add("=" + mapper.getName(name));
            } catch (SslPrincipalMapper.NoMatchingRule none) {
                users.add("none");
            } catch (RuntimeException error) {
                users.add("error");
            }
        }
        return users;
    }
}
