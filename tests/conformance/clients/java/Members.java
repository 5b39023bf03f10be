import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** The members of README.md with Java's client from 4.0 on, each in a thread. */
public class Members implements ConsumerRebalanceListener {
    static final OutputStream OUT = new FileOutputStream(FileDescriptor.out);
    static final Set<String> STAYING = ConcurrentHashMap.newKeySet();
    static final Map<String, Class<?>> STRATEGIES =
        Map.of("eager", RangeAssignor.class, "sticky", StickyAssignor.class, "cooperative", CooperativeStickyAssignor.class);
    final String name;

    Members(String name) {
        this.name = name;
    }

    public static void main(String[] given) throws IOException {
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = commands.readLine()) != null; ) {
            String[] words = line.split(" ");
            if (words[0].equals("leave")) {
                STAYING.remove(words[1]);
            } else {
                STAYING.add(words[1]);
                new Thread(() -> new Members(words[1]).run(settings(given[0], words), words[3])).start();
            }
        }
        Runtime.getRuntime().halt(0);
    }

    static Properties settings(String servers, String[] words) {
        Properties settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", servers, "group.id", words[2]));
        settings.putAll(Map.of("enable.auto.commit", "false", "auto.offset.reset", "earliest"));
        for (int at = 4; at < words.length; at++) {
            String option = words[at].split("=")[0], value = words[at].split("=")[1];
            if (STRATEGIES.containsKey(value)) {
                settings.put("partition.assignment.strategy", STRATEGIES.get(value).getName());
                settings.putAll(Map.of("group.protocol", "classic", "heartbeat.interval.ms", "500"));
            } else {
                var names = Map.of("protocol", "protocol", "assignor", "remote.assignor", "instance", "instance.id");
                settings.put("group." + names.get(option), value);
            }
        }
        return settings;
    }

    void run(Properties settings, String topics) {
        say("started");
        try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            if (topics.startsWith("^")) {
                consumer.subscribe(new SubscriptionPattern(topics), this);
            } else {
                consumer.subscribe(List.of(topics.split(",")), this);
            }
            while (STAYING.contains(name)) {
                Map<TopicPartition, OffsetAndMetadata> next = new HashMap<>();
                for (var one : consumer.poll(Duration.ofMillis(200))) {
                    say("read " + one.topic() + ":" + one.partition() + " " + one.offset());
                    next.put(new TopicPartition(one.topic(), one.partition()), new OffsetAndMetadata(one.offset() + 1));
                }
                if (!next.isEmpty()) {
                    commit(consumer, next);
                }
            }
        } catch (RuntimeException error) {
            say("failed " + error);
        }
        say("left");
    }

    void commit(Consumer<?, ?> consumer, Map<TopicPartition, OffsetAndMetadata> next) {
        try {
            consumer.commitSync(next);
            next.forEach((partition, at) -> say("committed " + words(List.of(partition)) + " " + at.offset()));
        } catch (CommitFailedException | RebalanceInProgressException error) {
            say("warning " + error);
        }
    }

    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        say("assigned " + words(partitions));
    }

    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        say("revoked " + words(partitions));
    }

    public void onPartitionsLost(Collection<TopicPartition> partitions) {
        say("lost " + words(partitions));
    }

    static String words(Collection<TopicPartition> partitions) {
        return partitions.stream().map(each -> each.topic() + ":" + each.partition()).collect(Collectors.joining(" "));
    }

    void say(String text) {
        try {
            OUT.write((System.currentTimeMillis() + " " + name + " " + text.replace('\n', ' ') + "\n").getBytes());
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
