import java.io.OutputStream;
import java.security.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.*;

/** Group consumers with default settings. See "Readers" in ../README.md. */
public class Readers {
    public static void main(String[] given) throws Exception {
        for (String each : Arrays.copyOfRange(given, 1, given.length)) {
            String[] words = each.split(":");
            Thread thread = new Thread(() -> read(given[0], words[0], words[1], words[2]));
            thread.setUncaughtExceptionHandler((ended, error) -> report(words[0], "crashed", error));
            thread.start();
        }
        System.in.transferTo(OutputStream.nullOutputStream());
        System.exit(0);
    }

    static void read(String servers, String group, String topic, String start) {
        Map<String, Object> settings = new HashMap<>(Map.of("bootstrap.servers", servers, "group.id", group));
        if (start.equals("earliest")) {
            settings.put("auto.offset.reset", "earliest");
        }
        try (Consumer<String, byte[]> consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new ByteArrayDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (true) {
                try {
                    consumer.poll(Duration.ofSeconds(1)).forEach(one -> got(group, one));
                } catch (KafkaException error) {
                    report(group, "error", error);
                }
            }
        }
    }

    static void got(String group, ConsumerRecord<String, byte[]> one) {
        try {
            String digest = HexFormat.of().formatHex(MessageDigest.getInstance("MD5").digest(one.value()));
            System.out.println(group + " got " + one.partition() + " " + one.offset() + " " + one.key() + " " + digest);
        } catch (NoSuchAlgorithmException error) {
            throw new IllegalStateException(error);
        }
    }

    static void report(String group, String event, Throwable error) {
        String text = String.valueOf(error.getMessage()).replace('\n', ' ');
        System.out.println(group + " " + event + " " + error.getClass().getSimpleName() + " " + text);
    }
}
