import java.nio.charset.StandardCharsets;
import java.util.List;
import javax.security.auth.x500.X500Principal;

/** The name of a subject in DER, which is Kafka's name for the owner of a certificate. */
public class X500Judge {
    public static List<String> judge(List<String> input) {
        return List.of(new X500Principal(input.get(0).getBytes(StandardCharsets.ISO_8859_1)).getName());
    }
}
