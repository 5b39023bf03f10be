import java.io.PrintWriter;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;

/** Calls a judge for each line of a file; see java_judge.py. A field is UTF-16 in hexadecimal digits. */
public class Judging {
    public static void main(String[] arguments) throws Exception {
        Method judge = Class.forName(arguments[0]).getMethod("judge", List.class);
        try (PrintWriter answers = new PrintWriter(arguments[2])) {
            for (String line : Files.readAllLines(Path.of(arguments[1]))) {
                try {
                    answers.println(encoded("returned", (List<?>) judge.invoke(null, decoded(line))));
                } catch (InvocationTargetException wrapper) {
                    Throwable error = wrapper.getCause();
                    answers.println(encoded("thrown", List.of(error.getClass().getSimpleName(), "" + error.getMessage())));
                }
            }
        }
        // A judge may have started threads.
        System.exit(0);
    }

    private static List<String> decoded(String line) {
        List<String> fields = new ArrayList<>();
        String[] words = line.split(" ", -1);
        for (int word = 1; word < words.length; word++) {
            StringBuilder field = new StringBuilder();
            for (int at = 0; at < words[word].length(); at += 4) {
                field.append((char) HexFormat.fromHexDigits(words[word], at, at + 4));
            }
            fields.add(field.toString());
        }
        return fields;
    }

    private static String encoded(String outcome, List<?> fields) {
        StringBuilder line = new StringBuilder(outcome);
        for (Object field : fields) {
            line.append(' ');
            for (char each : String.valueOf(field).toCharArray()) {
                line.append(HexFormat.of().toHexDigits(each));
            }
        }
        return line.toString();
    }
}
