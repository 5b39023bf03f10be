import com.squareup.wire.schema.Location;
import com.squareup.wire.schema.internal.parser.MessageElement;
import com.squareup.wire.schema.internal.parser.ProtoFileElement;
import com.squareup.wire.schema.internal.parser.ProtoParser;
import com.squareup.wire.schema.internal.parser.TypeElement;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** For each file, writes FILE.printed with Wire's text, and FILE.indexes with the indexes and name of each message. */
public class Reprint {
    public static void main(String[] files) throws Exception {
        for (String file : files) {
            ProtoFileElement parsed = ProtoParser.Companion.parse(Location.get(file), Files.readString(Path.of(file)));
            Files.writeString(Path.of(file + ".printed"), parsed.toSchema());
            Files.writeString(Path.of(file + ".indexes"), indexes(parsed.getTypes(), ""));
        }
    }

    private static String indexes(List<TypeElement> types, String path) {
        StringBuilder lines = new StringBuilder();
        int index = 0;
        for (TypeElement type : types) {
            if (type instanceof MessageElement) {
                String own = path + index++ + " ";
                lines.append(own).append(type.getName()).append('\n').append(indexes(type.getNestedTypes(), own));
            }
        }
        return lines.toString();
    }
}
