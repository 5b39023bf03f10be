import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.processor.api.ContextualProcessor;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.Stores;

/**
 * For each record, writes how many came before it in its partition. Arguments: servers, group, source, copy, directory.
 *
 * <p>The counts live in a RocksDB store. They run 0, 1, 2, ... only if store, output and offsets commit together.
 */
public class Counter extends ContextualProcessor<String, String, Integer, String> {
    private static final String STORE = "counts";

    @Override
    public void process(Record<String, String> record) {
        KeyValueStore<Integer, Long> counts = context().getStateStore(STORE);
        int partition = context().taskId().partition();
        long before = Optional.ofNullable(counts.get(partition)).orElse(0L);
        counts.put(partition, before + 1);
        context().forward(record.withKey(partition).withValue(Long.toString(before)));
    }

    public static void main(String[] arguments) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("application.id", arguments[1]);
        settings.put("state.dir", arguments[4]);
        settings.put("processing.guarantee", "exactly_once_v2");
        // The next process waits until the session of a killed one has ended.
        settings.put("session.timeout.ms", "6000");
        settings.put("heartbeat.interval.ms", "1000");
        Topology topology = new Topology()
            .addSource("source", Serdes.String().deserializer(), Serdes.String().deserializer(), arguments[2])
            .addProcessor("counter", Counter::new, "source")
            .addStateStore(
                Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore(STORE), Serdes.Integer(), Serdes.Long()),
                "counter")
            .addSink("copy", arguments[3], Serdes.Integer().serializer(), Serdes.String().serializer(),
                (topic, key, value, partitions) -> Optional.of(Set.of(key)), "counter");
        KafkaStreams streams = new KafkaStreams(topology, settings);
        streams.setStateListener((state, before) -> {
            if (state == KafkaStreams.State.ERROR) {
                Runtime.getRuntime().halt(1);
            }
        });
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }
}
