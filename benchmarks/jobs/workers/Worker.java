import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A worker with Java's client that takes one record in each fetch. programs.py describes its input and output. */
public class Worker {
    static final int KILLED = 128 + 9;
    static volatile boolean stopping;

    public static void main(String[] given) throws IOException, InterruptedException {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", given[0], "group.id", given[1], "share.acknowledgement.mode", "explicit",
            "share.acquire.mode", "record_limit", "max.poll.records", "1");
        // The constructor loads most of the library.
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            System.out.println("ready");
            if (System.in.read() < 0) {
                Runtime.getRuntime().halt(0);
            }
            new Thread(Worker::awaitEndOfInput).start();
            consumer.subscribe(List.of(given[1]));
            while (!stopping) {
                try {
                    for (var record : consumer.poll(Duration.ofMillis(100))) {
                        work(record.value().split(" "));
                        consumer.acknowledge(record, AcknowledgeType.ACCEPT);
                        consumer.commitSync();
                    }
                } catch (RetriableException error) {
                    System.err.println(error);
                }
            }
        } catch (RuntimeException error) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
        Runtime.getRuntime().halt(0);
    }

    static void work(String[] job) throws InterruptedException {
        System.out.println("started ".concat(job[0]));
        long durationMs = Long.parseLong(job[1]);
        if (durationMs < 0) {
            Runtime.getRuntime().halt(KILLED);
        }
        Thread.sleep(durationMs);
        System.out.println("finished ".concat(job[0]));
    }

    static void awaitEndOfInput() {
        try {
            System.in.readAllBytes();
        } catch (IOException error) {
            error.printStackTrace();
        }
        stopping = true;
    }
}
