import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.header.internals.RecordHeader;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Java's client; the same source serves every version. */
public class KafkaClient {
    static final String TEXT = "org.apache.kafka.common.serialization.String";

    public static void main(String[] given) throws Exception {
        String action = given[1], topic = given[2];
        Properties common = new Properties();
        if (System.getenv("CLIENT_PROPERTIES") != null) {
            try (java.io.Reader reader = new java.io.FileReader(System.getenv("CLIENT_PROPERTIES"))) {
                common.load(reader);
            }
        }
        common.put("bootstrap.servers", given[0]);
        switch (action) {
            case "create":
            case "delete":
                try (AdminClient admin = AdminClient.create(common)) {
                    if (action.equals("delete")) {
                        admin.deleteTopics(List.of(topic)).all().get();
                    } else {
                        NewTopic one = new NewTopic(topic, Optional.of(Integer.parseInt(given[3])), Optional.empty());
                        admin.createTopics(List.of(one)).all().get();
                    }
                }
                return;
            case "produce":
                produce(common, topic, given[3], Integer.parseInt(given[4]), Integer.parseInt(given[5]));
                return;
            case "replay":
                replay(common, topic, Integer.parseInt(given[3]));
                return;
            default:
                consume(common, topic, given);
        }
    }

    static void produce(Properties settings, String topic, String codec, int first, int count) throws Exception {
        settings.put("key.serializer", TEXT + "Serializer");
        settings.put("value.serializer", TEXT + "Serializer");
        settings.put("compression.type", codec);
        settings.put("enable.idempotence", "true");
        settings.put("linger.ms", "5");
        try (Producer<String, String> producer = new KafkaProducer<>(settings)) {
            for (int number = first; number < first + count; number++) {
                String value = "" + number;
                ProducerRecord<String, String> one = new ProducerRecord<>(topic, "k" + number % 5, value);
                one.headers().add(new RecordHeader("codec", codec.getBytes()));
                producer.send(one, (at, error) -> {
                    if (error == null) {
                        System.out.println("sent " + at.partition() + " " + at.offset() + " " + value);
                    }
                });
                Thread.sleep(1);
            }
        }
    }

    static void replay(Properties settings, String topic, int left) {
        settings.put("isolation.level", "read_committed");
        settings.put("auto.offset.reset", "earliest");
        List<TopicPartition> partitions = new ArrayList<>();
        for (int index = 0; index < left; index++) {
            partitions.add(new TopicPartition(topic, index));
        }
        ByteArrayDeserializer bytes = new ByteArrayDeserializer();
        try (Consumer<byte[], byte[]> consumer = new KafkaConsumer<>(settings, bytes, bytes)) {
            consumer.assign(partitions);
            while (left > 0) {
                for (ConsumerRecord<byte[], byte[]> one : consumer.poll(Duration.ofMillis(200))) {
                    System.out.println("record " + one.partition() + " " + one.offset() + " " + hex(one.key()) + " "
                        + hex(one.value()));
                    left -= new String(one.key()).equals("end") ? 1 : 0;
                }
            }
        }
    }

    static String hex(byte[] bytes) {
        return bytes == null ? "x" : "x" + HexFormat.of().formatHex(bytes);
    }

    static void consume(Properties settings, String topic, String[] given) {
        settings.put("key.deserializer", TEXT + "Deserializer");
        settings.put("value.deserializer", TEXT + "Deserializer");
        settings.put("enable.auto.commit", "false");
        settings.put("auto.offset.reset", "earliest");
        settings.put("session.timeout.ms", "6000");
        settings.put("heartbeat.interval.ms", "1000");
        if (given[1].equals("at")) {
            try (Consumer<String, String> consumer = new KafkaConsumer<>(settings)) {
                Map<TopicPartition, Long> asked = new HashMap<>();
                for (PartitionInfo each : consumer.partitionsFor(topic)) {
                    asked.put(new TopicPartition(topic, each.partition()), Long.parseLong(given[3]));
                }
                consumer.offsetsForTimes(asked).forEach((partition, found) ->
                    System.out.println("at " + partition.partition() + " " + (found == null ? -1 : found.offset())));
            }
            return;
        }
        settings.put("group.id", given[3]);
        settings.put("isolation.level", System.getenv().getOrDefault("CLIENT_ISOLATION", "read_uncommitted"));
        boolean member = given[1].equals("member");
        int left = member ? Integer.MAX_VALUE : Integer.parseInt(given[4]);
        settings.put("max.poll.records", "" + Math.min(left, 100));
        try (Consumer<String, String> consumer = new KafkaConsumer<>(settings)) {
            consumer.subscribe(List.of(topic));
            while (left > 0) {
                for (ConsumerRecord<String, String> one : consumer.poll(Duration.ofMillis(200))) {
                    String header = new String(one.headers().lastHeader("codec").value());
                    System.out.println("got " + one.partition() + " " + one.offset() + " " + one.key() + " "
                        + one.value() + " " + header);
                    left--;
                }
                if (member) {
                    consumer.commitSync();
                }
            }
            consumer.commitSync();
        }
    }
}
