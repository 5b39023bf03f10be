import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.internals.PluginMetricsImpl;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.controller.AclControlManager;
import org.apache.kafka.metadata.authorizer.StandardAcl;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.server.authorizer.Action;
import org.apache.kafka.server.authorizer.AuthorizableRequestContext;

/**
 * Kafka's verdicts. The input is `host` and a host to validate, or the value of allow.everyone.if.no.acl.found followed
 * by rows with tabs between their fields: ACLs, and questions about one resource or about any.
 */
public class AclJudge {
    public static List<String> judge(List<String> input) throws Exception {
        if (input.get(0).equals("host")) {
            return List.of(validity(input.get(1)));
        }
        try (Metrics metrics = new Metrics(); StandardAuthorizer authorizer = new StandardAuthorizer()) {
            authorizer.configure(Map.of("super.users", "User:root", "allow.everyone.if.no.acl.found", input.get(0)));
            authorizer.withPluginMetrics(new PluginMetricsImpl(metrics, Map.of()));
            authorizer.completeInitialLoad();
            List<String> verdicts = new ArrayList<>();
            for (String line : input.subList(1, input.size())) {
                String[] row = line.split("\t");
                ResourceType type = ResourceType.fromCode(Byte.parseByte(row[3]));
                AclOperation operation = AclOperation.fromCode(Byte.parseByte(row[4]));
                if (row[0].equals("acl")) {
                    PatternType pattern = PatternType.fromCode(Byte.parseByte(row[6]));
                    AclPermissionType permission = AclPermissionType.fromCode(Byte.parseByte(row[7]));
                    authorizer.addAcl(Uuid.randomUuid(), new StandardAcl(type, row[5], pattern, row[1], row[2], operation, permission));
                } else if (row[0].equals("any")) {
                    verdicts.add(authorizer.authorizeByResourceType(caller(row[1], row[2]), operation, type).name());
                } else {
                    Action action = new Action(operation, new ResourcePattern(type, row[5], PatternType.LITERAL), 1, false, false);
                    verdicts.add(authorizer.authorize(caller(row[1], row[2]), List.of(action)).get(0).name());
                }
            }
            return verdicts;
        }
    }

    private static String validity(String host) throws Exception {
        Method validate = AclControlManager.class.getDeclaredMethod("validateHostPattern", String.class, boolean.class);
        validate.setAccessible(true);
        try {
            validate.invoke(null, host, true);
            return "valid";
        } catch (java.lang.reflect.InvocationTargetException refused) {
            return refused.getCause().getClass().getSimpleName();
        }
    }

    private static AuthorizableRequestContext caller(String principal, String host) throws Exception {
        Map<String, Object> answers = Map.of(
            "principal", new KafkaPrincipal("User", principal.substring("User:".length())),
            "clientAddress", InetAddress.getByName(host),
            "requestType", 0);
        return (AuthorizableRequestContext) Proxy.newProxyInstance(
            AclJudge.class.getClassLoader(),
            new Class<?>[] {AuthorizableRequestContext.class},
            (proxy, method, arguments) -> answers.get(method.getName()));
    }
}
