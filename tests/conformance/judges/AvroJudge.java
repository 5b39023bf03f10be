import java.io.File;
import java.lang.reflect.InvocationTargetException;
import java.net.URL;
import java.net.URLClassLoader;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/**
 * Parses (directory of jars, writer's schema, reader's schema) as Confluent's registry does. Answers with both schemas as
 * Avro prints them, and with their compatibility. Each directory has its own class loader, so one JVM runs all releases.
 */
public class AvroJudge {
    private static final Map<String, ClassLoader> LOADERS = new HashMap<>();

    public static List<String> judge(List<String> input) throws Exception {
        ClassLoader loader = loader(input.get(0));
        Object writer = parsed(loader, input.get(1));
        Object reader = parsed(loader, input.get(2));
        Class<?> schema = loader.loadClass("org.apache.avro.Schema");
        Object pair = loader.loadClass("org.apache.avro.SchemaCompatibility")
                .getMethod("checkReaderWriterCompatibility", schema, schema)
                .invoke(null, reader, writer);
        return List.of(writer.toString(), reader.toString(), pair.getClass().getMethod("getType").invoke(pair).toString());
    }

    private static Object parsed(ClassLoader loader, String text) throws Exception {
        Class<?> type = loader.loadClass("org.apache.avro.Schema$Parser");
        Object parser = type.getConstructor().newInstance();
        type.getMethod("setValidateDefaults", boolean.class).invoke(parser, false);
        try {
            return type.getMethod("parse", String.class).invoke(parser, text);
        } catch (InvocationTargetException wrapper) {
            throw (Exception) wrapper.getCause();
        }
    }

    private static ClassLoader loader(String directory) throws Exception {
        if (!LOADERS.containsKey(directory)) {
            List<URL> jars = new ArrayList<>();
            for (File jar : new File(directory).listFiles()) {
                jars.add(jar.toURI().toURL());
            }
            LOADERS.put(directory, new URLClassLoader(jars.toArray(new URL[0]), ClassLoader.getPlatformClassLoader()));
        }
        return LOADERS.get(directory);
    }
}
