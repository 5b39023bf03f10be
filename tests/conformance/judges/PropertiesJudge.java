import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;

/** ("load", bytes) lists the keys and values of a file. ("store", key, value...) gives the bytes that Java writes. */
public class PropertiesJudge {
    public static List<String> judge(List<String> input) throws Exception {
        Properties properties = new Properties();
        if (input.get(0).equals("store")) {
            for (int at = 1; at < input.size(); at += 2) {
                properties.put(input.get(at), input.get(at + 1));
            }
            ByteArrayOutputStream file = new ByteArrayOutputStream();
            properties.store(file, null);
            return List.of(file.toString(StandardCharsets.ISO_8859_1));
        }
        properties.load(new ByteArrayInputStream(input.get(1).getBytes(StandardCharsets.ISO_8859_1)));
        List<String> answer = new ArrayList<>();
        properties.forEach((key, value) -> answer.addAll(List.of((String) key, (String) value)));
        return answer;
    }
}
