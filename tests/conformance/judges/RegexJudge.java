import com.google.re2j.Pattern;
import java.util.List;

/** Compiles (regex, name...) as Kafka's group coordinator does, and answers with the names that match. */
public class RegexJudge {
    public static List<String> judge(List<String> input) {
        Pattern pattern = Pattern.compile(input.get(0));
        return input.subList(1, input.size()).stream().filter(name -> pattern.matcher(name).matches()).toList();
    }
}
