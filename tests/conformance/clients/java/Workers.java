import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The workers of README.md with Java's client from 4.2 on, each in a thread, and the admin calls for share groups. */
public class Workers {
    static final OutputStream OUT = new FileOutputStream(FileDescriptor.out);
    static final Set<String> STAYING = ConcurrentHashMap.newKeySet();
    static final Duration POLL = Duration.ofMillis(200);
    final String name;
    final Map<String, String> options = new HashMap<>();

    Workers(String name) {
        this.name = name;
    }

    public static void main(String[] given) throws IOException {
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = commands.readLine()) != null; ) {
            String[] words = line.split(" ");
            switch (words[0]) {
                case "leave" -> STAYING.remove(words[1]);
                case "ask" -> new Workers(words[1]).answer(given[0], words);
                default -> {
                    STAYING.add(words[1]);
                    new Thread(() -> new Workers(words[1]).run(given[0], words)).start();
                }
            }
        }
        Runtime.getRuntime().halt(0);
    }

    void run(String servers, String[] words) {
        say("started");
        Arrays.stream(words).skip(4).forEach(each -> options.put(each.split("=")[0], each.split("=")[1]));
        Properties settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", servers, "group.id", words[2], "share.acknowledgement.mode", "explicit"));
        if (options.containsKey("max_records")) {
            settings.putAll(Map.of("share.acquire.mode", "record_limit", "max.poll.records", options.get("max_records")));
        }
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(words[3].split(",")));
            while (STAYING.contains(name)) {
                say("polling");
                try {
                    work(consumer, consumer.poll(POLL));
                } catch (RetriableException error) {
                    say("warning " + error);
                }
            }
        } catch (RuntimeException | InterruptedException error) {
            say("failed " + error);
        }
        say("left");
    }

    void work(ShareConsumer<String, String> consumer, ConsumerRecords<String, String> records) throws InterruptedException {
        if (records.isEmpty()) {
            return;
        }
        records.forEach(one -> say("got " + place(one) + " " + one.deliveryCount().get() + " " + verdict(one)));
        long until = System.currentTimeMillis() + number("work_ms");
        while (number("renew_ms") > 0 && System.currentTimeMillis() < until) {
            records.forEach(one -> consumer.acknowledge(one, AcknowledgeType.RENEW));
            commit(consumer);
            Thread.sleep(number("renew_ms"));
            // A poll returns the renewed records again.
            do {
                records = consumer.poll(POLL);
            } while (records.isEmpty());
        }
        Thread.sleep(Math.max(0, until - System.currentTimeMillis()));
        records.forEach(one -> consumer.acknowledge(one, AcknowledgeType.valueOf(verdict(one).toUpperCase())));
        Set<TopicPartition> confirmed = commit(consumer);
        for (var one : records) {
            if (confirmed.contains(new TopicPartition(one.topic(), one.partition()))) {
                say("confirmed " + place(one) + " " + verdict(one));
            }
        }
    }

    Set<TopicPartition> commit(ShareConsumer<?, ?> consumer) {
        Set<TopicPartition> confirmed = new HashSet<>();
        consumer.commitSync().forEach((partition, error) ->
            error.ifPresentOrElse(found -> say("warning " + found), () -> confirmed.add(partition.topicPartition())));
        return confirmed;
    }

    void answer(String servers, String[] words) {
        try (Admin admin = Admin.create(Map.<String, Object>of("bootstrap.servers", servers))) {
            say("answer " + ask(admin, words[2], words[3], Arrays.copyOfRange(words, 4, words.length)));
        } catch (ExecutionException | InterruptedException error) {
            say("answer " + error.getCause().getClass().getSimpleName());
        }
    }

    static String ask(Admin admin, String call, String group, String[] more) throws ExecutionException, InterruptedException {
        switch (call) {
            case "list":
                return sorted(admin.listGroups(ListGroupsOptions.forShareGroups()).all().get().stream()
                    .filter(each -> each.groupId().equals(group))
                    .map(each -> each.type().get() + " " + each.protocol() + " " + each.groupState().get()));
            case "describe":
                var described = admin.describeShareGroups(List.of(group)).all().get().get(group);
                return described.groupState() + " " + sorted(described.members().stream()
                    .map(each -> sorted(each.assignment().topicPartitions().stream().map(Object::toString)).replace(' ', ',')));
            case "offsets":
                var offsets = admin.listShareGroupOffsets(Map.of(group, new ListShareGroupOffsetsSpec())).all().get();
                return sorted(offsets.get(group).entrySet().stream().filter(each -> each.getValue() != null)
                    .map(each -> each.getKey() + "=" + each.getValue().startOffset() + "+" + each.getValue().lag().orElse(-1L)));
            case "alter":
                admin.alterShareGroupOffsets(group, Map.of(new TopicPartition(more[0], 0), Long.valueOf(more[1]))).all().get();
                return "done";
            case "delete-offsets":
                admin.deleteShareGroupOffsets(group, Set.of(more)).all().get();
                return "done";
            case "delete":
                admin.deleteShareGroups(List.of(group)).all().get();
                return "done";
            default:
                throw new IllegalArgumentException(call);
        }
    }

    static String sorted(Stream<String> words) {
        return words.sorted().collect(Collectors.joining(" "));
    }

    long number(String option) {
        return Long.parseLong(options.getOrDefault(option, "0"));
    }

    static String place(ConsumerRecord<?, ?> one) {
        return one.topic() + ":" + one.partition() + " " + one.offset();
    }

    static String verdict(ConsumerRecord<?, String> one) {
        String[] verdicts = one.value().split(",");
        return verdicts[Math.min(one.deliveryCount().get(), verdicts.length) - 1];
    }

    void say(String text) {
        try {
            OUT.write((System.currentTimeMillis() + " " + name + " " + text.replace('\n', ' ') + "\n").getBytes());
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }
}
