import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.source.ExactlyOnceSupport;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;

/** A source connector. Task n writes 0, 1, 2, ... to partition n of `topic`, and resumes from its stored offset. */
public class Numbers extends SourceConnector {
    private String topic;

    @Override
    public void start(Map<String, String> settings) {
        topic = settings.get("topic");
    }

    @Override
    public List<Map<String, String>> taskConfigs(int tasks) {
        return IntStream.range(0, tasks).mapToObj(each -> Map.of("topic", topic, "partition", "" + each)).toList();
    }

    @Override
    public ExactlyOnceSupport exactlyOnceSupport(Map<String, String> settings) {
        return ExactlyOnceSupport.SUPPORTED;
    }

    @Override
    public Class<? extends Task> taskClass() {
        return Counting.class;
    }

    @Override
    public ConfigDef config() {
        return new ConfigDef().define("topic", ConfigDef.Type.STRING, ConfigDef.Importance.HIGH, "The topic to write.");
    }

    @Override
    public String version() {
        return "1";
    }

    @Override
    public void stop() {}

    public static class Counting extends SourceTask {
        private static final int RECORDS_PER_POLL = 10;
        private static final int PAUSE_MS = 100;

        private String topic;
        private int partition;
        private long next;

        @Override
        public void start(Map<String, String> settings) {
            topic = settings.get("topic");
            partition = Integer.parseInt(settings.get("partition"));
            Map<String, Object> stored = context.offsetStorageReader().offset(Map.of("partition", partition));
            next = stored == null ? 0 : (Long) stored.get("next");
        }

        @Override
        public List<SourceRecord> poll() throws InterruptedException {
            Thread.sleep(PAUSE_MS);
            List<SourceRecord> records = new ArrayList<>();
            while (records.size() < RECORDS_PER_POLL) {
                String value = Long.toString(next++);
                records.add(new SourceRecord(
                    Map.of("partition", partition), Map.of("next", next), topic, partition, Schema.STRING_SCHEMA, value));
            }
            return records;
        }

        @Override
        public String version() {
            return "1";
        }

        @Override
        public void stop() {}
    }
}
