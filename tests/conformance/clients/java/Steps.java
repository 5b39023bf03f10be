import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;

/**
 * The steps of README.md with Java's client. One class file serves every release: a call to a method that the release
 * does not have throws a LinkageError, which selects an older method or marks the step as absent.
 */
public class Steps {
    static final String TEXT = "org.apache.kafka.common.serialization.String";
    static final List<String> CODECS = List.of("none", "gzip", "snappy", "lz4", "zstd");
    static final String RETENTION = "retention.ms";
    static String servers, name;
    static long startMs, patienceS;
    static AdminClient admin;

    public static void main(String[] given) throws Exception {
        servers = given[0];
        name = given[1];
        startMs = Long.parseLong(given[2]);
        patienceS = Long.parseLong(given[3]);
        admin = AdminClient.create(settings());
        step("metadata", () -> until(6, () -> partitions(name)));
        topics(name + "-admin");
        records();
        groups(name + "-group");
        if (has("clients/consumer/GroupProtocol")) {
            consumerProtocol(name + "-group", name + "-new");
        }
        transactions(name + "-transactions");
        step("auto-create", () -> {
            try (Producer<String, String> producer = producer()) {
                for (int number = 0; number < 10; number++) {
                    producer.send(new ProducerRecord<>(name + "-auto", "" + number)).get();
                }
            }
            return values(read(name + "-auto", 0, 10));
        });
        System.exit(0);
    }

    static void step(String step, Callable<Object> body) throws InterruptedException {
        FutureTask<Object> task = new FutureTask<>(body);
        new Thread(task).start();
        try {
            System.out.println(step + " saw " + task.get(patienceS, TimeUnit.SECONDS));
        } catch (ExecutionException | java.util.concurrent.TimeoutException error) {
            task.cancel(true);
            Throwable cause = error.getCause() == null ? error : error.getCause();
            boolean absent = cause instanceof IncompatibleClassChangeError || cause instanceof NoClassDefFoundError;
            System.out.println(step + (absent ? " absent " : " failed ") + cause.toString().replace('\n', ' '));
        }
    }

    static boolean has(String type) {
        return Steps.class.getResource("/org/apache/kafka/" + type + ".class") != null;
    }

    /** Another node may not have applied a change yet. */
    static Object until(Object wanted, Callable<Object> question) throws Exception {
        while (!wanted.equals(question.call())) {
            Thread.sleep(20);
        }
        return wanted;
    }

    static Properties settings(String... pairs) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", servers);
        for (int at = 0; at < pairs.length; at += 2) {
            settings.put(pairs[at], pairs[at + 1]);
        }
        return settings;
    }

    static Producer<String, String> producer(String... pairs) {
        Properties settings = settings(pairs);
        settings.putAll(Map.of("key.serializer", TEXT + "Serializer", "value.serializer", TEXT + "Serializer"));
        return new KafkaProducer<>(settings);
    }

    static Consumer<String, String> consumer(String... pairs) {
        Properties settings = settings(pairs);
        settings.putAll(Map.of("key.deserializer", TEXT + "Deserializer", "value.deserializer", TEXT + "Deserializer"));
        settings.putAll(Map.of("enable.auto.commit", "false", "auto.offset.reset", "earliest", "fetch.max.wait.ms", "20"));
        return new KafkaConsumer<>(settings);
    }

    static List<ConsumerRecord<String, String>> poll(Consumer<String, String> consumer, int count) {
        List<ConsumerRecord<String, String>> found = new ArrayList<>();
        while (found.size() < count) {
            try {
                consumer.poll(Duration.ofMillis(200)).forEach(found::add);
            } catch (NoSuchMethodError before20) {
                consumer.poll(200).forEach(found::add);
            }
        }
        return found;
    }

    static List<ConsumerRecord<String, String>> read(String topic, int partition, int count, String... pairs) {
        try (Consumer<String, String> consumer = consumer(pairs)) {
            consumer.assign(List.of(new TopicPartition(topic, partition)));
            return poll(consumer, count);
        }
    }

    static String words(Stream<?> all) {
        return all.map(String::valueOf).collect(Collectors.joining(" "));
    }

    static String values(List<ConsumerRecord<String, String>> records) {
        return words(records.stream().map(one -> one.value()).sorted());
    }

    static int partitions(String topic) throws Exception {
        DescribeTopicsResult described = admin.describeTopics(List.of(topic));
        try {
            try {
                return described.allTopicNames().get().get(topic).partitions().size();
            } catch (NoSuchMethodError before31) {
                return described.all().get().get(topic).partitions().size();
            }
        } catch (ExecutionException error) {
            if (error.getCause() instanceof UnknownTopicOrPartitionException) {
                return 0;
            }
            throw error;
        }
    }

    static void topics(String topic) throws Exception {
        ConfigResource resource = new ConfigResource(ConfigResource.Type.TOPIC, topic);
        Callable<Object> retention = () -> {
            try {
                return admin.describeConfigs(List.of(resource)).all().get().get(resource).get(RETENTION).value();
            } catch (ExecutionException error) {
                if (error.getCause() instanceof UnknownTopicOrPartitionException) {
                    return "";
                }
                throw error;
            }
        };
        step("create-topic", () -> {
            admin.createTopics(List.of(new NewTopic(topic, 2, (short) 1).configs(Map.of(RETENTION, "3600000")))).all().get();
            return until(2, () -> partitions(topic));
        });
        step("describe-config", () -> until("3600000", retention));
        step("alter-config", () -> {
            ConfigEntry entry = new ConfigEntry(RETENTION, "7200000");
            try {
                AlterConfigOp change = new AlterConfigOp(entry, AlterConfigOp.OpType.SET);
                admin.incrementalAlterConfigs(Map.of(resource, List.of(change))).all().get();
            } catch (NoClassDefFoundError before23) {
                admin.alterConfigs(Map.of(resource, new Config(List.of(entry)))).all().get();
            }
            return until("7200000", retention);
        });
        step("add-partitions", () -> {
            admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(3))).all().get();
            return until(3, () -> partitions(topic));
        });
        step("delete-topic", () -> {
            admin.deleteTopics(List.of(topic)).all().get();
            return until(false, () -> admin.listTopics().names().get().contains(topic));
        });
    }

    static String produce(int partition, String... pairs) throws Exception {
        List<Future<RecordMetadata>> sent = new ArrayList<>();
        try (Producer<String, String> producer = producer(pairs)) {
            for (int number = 0; number < 10; number++) {
                ProducerRecord<String, String> one =
                    new ProducerRecord<>(name, partition, startMs + number * 1000, "k" + number, ("" + number).repeat(40));
                one.headers().add("h", ("h" + number).getBytes());
                sent.add(producer.send(one));
            }
        }
        List<Long> offsets = new ArrayList<>();
        for (Future<RecordMetadata> each : sent) {
            offsets.add(each.get().offset());
        }
        return words(offsets.stream());
    }

    /** Releases before 2.1 do not come with zstd. */
    static void require(String codec) {
        if (codec.equals("zstd")) {
            com.github.luben.zstd.Zstd.class.getName();
        }
    }

    static void records() throws Exception {
        for (String codec : CODECS) {
            int partition = CODECS.indexOf(codec);
            step("produce-" + codec, () -> {
                require(codec);
                return produce(partition, "compression.type", codec, "acks", "all", "linger.ms", "1000");
            });
            step("consume-" + codec, () -> {
                require(codec);
                return words(read(name, partition, 10).stream().map(one -> one.offset() + ":" + one.key() + ":"
                    + one.value() + ":" + new String(one.headers().lastHeader("h").value()) + ":" + one.timestamp()));
            });
        }
        step("produce-idempotent", () -> produce(5, "enable.idempotence", "true", "batch.size", "200"));
        TopicPartition plain = new TopicPartition(name, 0), compressed = new TopicPartition(name, 1);
        try (Consumer<String, String> consumer = consumer()) {
            step("offsets-by-time", () -> words(Stream.of(4_500, 10_000).flatMap(later -> {
                var found = consumer.offsetsForTimes(Map.of(plain, startMs + later, compressed, startMs + later));
                return Stream.of(plain, compressed).map(found::get).map(each -> each == null ? -1 : each.offset());
            })));
            step("delete-records", () -> admin.deleteRecords(Map.of(plain, RecordsToDelete.beforeOffset(3)))
                .lowWatermarks().get(plain).get().lowWatermark());
            step("watermarks", () -> consumer.beginningOffsets(List.of(compressed)).get(compressed) + " "
                + consumer.endOffsets(List.of(compressed)).get(compressed));
        }
    }

    static String asMember(String name, int count) {
        try (Consumer<String, String> consumer = consumer("group.id", name)) {
            consumer.subscribe(List.of(name));
            String found = values(poll(consumer, count));
            consumer.commitSync();
            return found;
        }
    }

    static String committed(String name, int partitions) {
        try (Consumer<String, String> consumer = consumer("group.id", name)) {
            return words(IntStream.range(0, partitions).mapToObj(at -> new TopicPartition(name, at)).map(each -> {
                try {
                    return consumer.committed(Set.of(each)).get(each).offset();
                } catch (NoSuchMethodError before24) {
                    return consumer.committed(each).offset();
                }
            }));
        }
    }

    static void groups(String name) throws Exception {
        Callable<Object> listed = () -> admin.listConsumerGroups().all().get().stream().anyMatch(each -> each.groupId().equals(name));
        step("group-consume", () -> asMember(name, 12));
        step("group-offsets", () -> committed(name, 3));
        step("group-resume", () -> {
            try (Producer<String, String> producer = producer("acks", "all")) {
                producer.send(new ProducerRecord<>(name, 0, null, "more")).get();
            }
            return asMember(name, 1);
        });
        step("list-groups", listed);
        step("describe-group", () -> until("Empty", () -> "" + admin.describeConsumerGroups(List.of(name)).all().get().get(name).state()));
        step("delete-group", () -> {
            admin.deleteConsumerGroups(List.of(name)).all().get();
            return listed.call();
        });
    }

    /** From 3.7 on. Releases before 4.0 send version 0 of the heartbeat, in which the broker chooses the member id. */
    static void consumerProtocol(String topic, String group) throws Exception {
        Callable<Consumer<String, String>> member = () -> {
            Consumer<String, String> consumer = consumer("group.id", group, "group.protocol", "consumer");
            consumer.subscribe(List.of(topic));
            return consumer;
        };
        List<Consumer<String, String>> members = new ArrayList<>();
        Callable<Object> shares = () -> {
            members.forEach(each -> each.poll(Duration.ofMillis(20)));
            return words(members.stream().map(each -> each.assignment().size()).sorted());
        };
        step("consumer-protocol", () -> {
            try (Consumer<String, String> consumer = member.call()) {
                String found = values(poll(consumer, 13));
                consumer.commitSync();
                return found;
            }
        });
        step("consumer-protocol-offsets", () -> {
            members.add(member.call());
            until("3", shares);
            var found = members.get(0).committed(members.get(0).assignment());
            return words(IntStream.range(0, 3).mapToObj(at -> found.get(new TopicPartition(topic, at)).offset()));
        });
        step("consumer-protocol-rebalance", () -> {
            members.add(member.call());
            return until("1 2", shares);
        });
        // The admin client of 3.7 knows only classic groups.
        if (has("common/GroupType")) {
            step("consumer-protocol-describe", () -> until("Stable 1 2", () -> {
                ConsumerGroupDescription found = admin.describeConsumerGroups(List.of(group)).all().get().get(group);
                var counts = found.members().stream().map(each -> each.assignment().topicPartitions().size());
                return found.state() + " " + words(counts.sorted());
            }));
        }
        members.forEach(Consumer::close);
    }

    static void begin(Producer<String, String> producer, String name, long offset, String... values) throws Exception {
        producer.beginTransaction();
        for (String value : values) {
            producer.send(new ProducerRecord<>(name, value)).get();
        }
        var offsets = Map.of(new TopicPartition(name, 0), new OffsetAndMetadata(offset));
        try {
            producer.sendOffsetsToTransaction(offsets, new ConsumerGroupMetadata(name));
        } catch (NoClassDefFoundError | NoSuchMethodError before25) {
            producer.sendOffsetsToTransaction(offsets, name);
        }
    }

    static void transactions(String name) throws Exception {
        step("transactions", () -> {
            try (Producer<String, String> producer = producer("transactional.id", name)) {
                producer.initTransactions();
                begin(producer, name, 5, "a", "b");
                producer.commitTransaction();
                begin(producer, name, 6, "c");
                producer.abortTransaction();
                begin(producer, name, 7, "d");
                producer.commitTransaction();
                begin(producer, name, 8, "e");
                producer.abortTransaction();
            }
            return "ended";
        });
        step("read-committed", () -> values(read(name, 0, 3, "isolation.level", "read_committed")));
        step("read-uncommitted", () -> values(read(name, 0, 5, "isolation.level", "read_uncommitted")));
        step("transaction-offsets", () -> committed(name, 1));
        step("fencing", () -> {
            Producer<String, String> old = producer("transactional.id", name), next = producer("transactional.id", name);
            old.initTransactions();
            begin(old, name, 9, "f");
            next.initTransactions();
            try {
                old.commitTransaction();
                return "committed";
            } catch (ProducerFencedException error) {
                return "fenced";
            }
        });
    }
}
