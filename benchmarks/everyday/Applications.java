import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.UUID;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.IntegerDeserializer;
import org.apache.kafka.common.serialization.IntegerSerializer;

/** The workloads with Java's client. An instance has the clients of one run. clients.py describes input and output. */
public class Applications {
    static final int TOPICS = 3;
    static final int NARROW = 4;
    static final int WIDE = 333;
    static final int WAITED_PARTITIONS = 30;
    /** Each waiting consumer's partitions begin this far after those of the previous one. */
    static final int WAITED_STEP = 5;
    static final byte[] VALUE = "x".repeat(300).getBytes();
    static final Duration WAITING_POLL = Duration.ofMillis(500);
    static final Duration TIMEOUT = Duration.ofSeconds(60);

    interface Task {
        void run() throws Exception;
    }

    final String bootstrap;
    final long settlingMs;
    final long measuredMs;
    final List<AutoCloseable> opened = new ArrayList<>();
    long startedNs;

    Applications(String bootstrap, long settlingMs, long measuredMs) {
        this.bootstrap = bootstrap;
        this.settlingMs = settlingMs;
        this.measuredMs = measuredMs;
    }

    public static void main(String[] given) throws Exception {
        for (var input = new Scanner(System.in); input.hasNextLine(); ) {
            String[] words = input.nextLine().split(" ");
            atOnce(List.of(() -> System.out.println(run(words))));
        }
    }

    static String run(String[] words) throws Exception {
        var run = new Applications(words[0], Long.parseLong(words[1]), Long.parseLong(words[2]));
        int[] numbers = List.of(words).stream().skip(5).mapToInt(Integer::parseInt).toArray();
        String results = words[3].equals("Following")
            ? run.follow(partitions(words[4], numbers[0]), numbers[1], numbers[2], numbers[3])
            : run.repeat(words[4], numbers[0]);
        atOnce(run.opened.stream().<Task>map(client -> client::close).toList());
        return results;
    }

    /** The delays in milliseconds. A record's key is its number, which gives the time it is due. */
    String follow(List<TopicPartition> followed, int groups, int rate, int waiting) throws Exception {
        int uncounted = (int) (rate * settlingMs / 1_000);
        int total = uncounted + (int) (rate * measuredMs / 1_000);
        var producer = producer(Map.of());
        var marks = mark(producer, followed);
        var delaysMs = new ConcurrentLinkedQueue<Double>();
        List<Task> preparations = new ArrayList<>();
        List<Task> tasks = new ArrayList<>();
        for (int group = 0; group < groups; group++) {
            var reader = consumer(Map.of());
            preparations.add(() -> reach(reader, followed, marks));
            tasks.add(() -> delaysMs.addAll(read(reader, total, rate).subList(uncounted, total)));
        }
        var quiet = partitions("wide", waiting > 0 ? WIDE : 0);
        var quietMarks = mark(producer, quiet);
        for (int number = 0; number < waiting; number++) {
            var waiter = consumer(Map.of("enable.auto.commit", false));
            var share = quiet.subList(number * WAITED_STEP, number * WAITED_STEP + WAITED_PARTITIONS);
            preparations.add(() -> reach(waiter, share, quietMarks));
            tasks.add(() -> {
                while (System.nanoTime() < endedNs()) {
                    waiter.poll(WAITING_POLL);
                }
            });
        }
        tasks.add(() -> write(producer, followed, total, rate));
        atOnce(preparations);
        measure(tasks);
        return delaysMs.stream().map(String::valueOf).collect(Collectors.joining(" "));
    }

    void write(KafkaProducer<Integer, byte[]> producer, List<TopicPartition> followed, int total, int rate) {
        var random = new Random(0);
        for (int number = 0; number < total; number++) {
            sleepUntil(dueNs(number, rate));
            var chosen = followed.get(random.nextInt(followed.size()));
            producer.send(new ProducerRecord<>(chosen.topic(), chosen.partition(), number, VALUE));
        }
    }

    List<Double> read(KafkaConsumer<Integer, byte[]> reader, int total, int rate) {
        var delaysMs = new Double[total];
        for (int left = total; left > 0; ) {
            for (var record : nextRecords(reader)) {
                if (delaysMs[record.key()] != null) {
                    throw new IllegalStateException("a record has arrived twice");
                }
                delaysMs[record.key()] = (System.nanoTime() - dueNs(record.key(), rate)) / 1e6;
                left--;
            }
        }
        return List.of(delaysMs);
    }

    /** The number of operations that ended in the measured time. */
    String repeat(String name, int clients) throws Exception {
        var counted = new AtomicLong();
        List<Task> operations = new ArrayList<>();
        for (int number = 0; number < clients; number++) {
            operations.add(switch (name) {
                case "commit" -> committer(number);
                case "transact" -> transactor(number);
                case "monitor" -> monitor();
                default -> throw new IllegalArgumentException(name);
            });
        }
        // The first operation finds the coordinators, and may create their topics.
        atOnce(operations);
        measure(operations.stream().<Task>map(operation -> () -> loop(operation, counted)).toList());
        return counted.toString();
    }

    void loop(Task operation, AtomicLong counted) throws Exception {
        while (System.nanoTime() < endedNs()) {
            operation.run();
            long nowNs = System.nanoTime();
            if (beganNs() <= nowNs && nowNs < endedNs()) {
                counted.incrementAndGet();
            }
        }
    }

    Task committer(int number) {
        var consumer = consumer(Map.of());
        var partition = new TopicPartition("narrow-0", number % NARROW);
        var offset = new AtomicLong();
        return () -> consumer.commitSync(Map.of(partition, new OffsetAndMetadata(offset.getAndIncrement())));
    }

    Task transactor(int number) {
        var producer = producer(Map.of("transactional.id", "copier-" + number));
        var group = consumer(Map.of()).groupMetadata();
        var positions = Map.of(new TopicPartition("wide-0", number), new OffsetAndMetadata(1));
        producer.initTransactions();
        return () -> {
            producer.beginTransaction();
            for (int topic = 0; topic < TOPICS; topic++) {
                producer.send(new ProducerRecord<>("narrow-" + topic, (number + topic) % NARROW, null, VALUE));
            }
            producer.sendOffsetsToTransaction(positions, group);
            producer.commitTransaction();
        };
    }

    Task monitor() {
        var admin = Admin.create(settings(Map.of()));
        opened.add(admin);
        Map<TopicPartition, OffsetSpec> latest = new HashMap<>();
        partitions("wide", WIDE).forEach(each -> latest.put(each, OffsetSpec.latest()));
        return () -> {
            admin.listTopics().names().get();
            admin.listOffsets(latest).all().get();
        };
    }

    KafkaProducer<Integer, byte[]> producer(Map<String, Object> more) {
        var producer = new KafkaProducer<>(settings(more), new IntegerSerializer(), new ByteArraySerializer());
        opened.add(producer);
        return producer;
    }

    KafkaConsumer<Integer, byte[]> consumer(Map<String, Object> more) {
        var settings = settings(more);
        settings.put("group.id", UUID.randomUUID().toString());
        var consumer = new KafkaConsumer<>(settings, new IntegerDeserializer(), new ByteArrayDeserializer());
        opened.add(consumer);
        return consumer;
    }

    Map<String, Object> settings(Map<String, Object> more) {
        var settings = new HashMap<>(more);
        settings.put("bootstrap.servers", bootstrap);
        return settings;
    }

    /** Runs the tasks, and announces the measured time meanwhile. */
    void measure(List<Task> tasks) throws InterruptedException {
        var all = new ArrayList<>(tasks);
        all.add(0, () -> {
            sleepUntil(beganNs());
            System.out.println("began");
            sleepUntil(endedNs());
            System.out.println("ended");
        });
        startedNs = System.nanoTime();
        atOnce(all);
    }

    long beganNs() {
        return startedNs + settlingMs * 1_000_000;
    }

    long endedNs() {
        return beganNs() + measuredMs * 1_000_000;
    }

    long dueNs(int number, int rate) {
        return startedNs + number * 1_000_000_000L / rate;
    }

    static List<TopicPartition> partitions(String width, int eachTopic) {
        List<TopicPartition> partitions = new ArrayList<>();
        for (int at = 0; at < TOPICS * eachTopic; at++) {
            partitions.add(new TopicPartition(width + "-" + at / eachTopic, at % eachTopic));
        }
        return partitions;
    }

    /** Writes a record to each partition, and returns the offsets of these records. */
    static Map<TopicPartition, Long> mark(KafkaProducer<Integer, byte[]> producer, List<TopicPartition> partitions)
            throws Exception {
        Map<TopicPartition, Future<RecordMetadata>> sent = new HashMap<>();
        for (var each : partitions) {
            sent.put(each, producer.send(new ProducerRecord<>(each.topic(), each.partition(), null, VALUE)));
        }
        Map<TopicPartition, Long> offsets = new HashMap<>();
        for (var each : partitions) {
            offsets.put(each, sent.get(each).get().offset());
        }
        return offsets;
    }

    /** Reads the marks, which proves that the consumer is at the end of all its partitions. */
    static void reach(KafkaConsumer<?, ?> consumer, List<TopicPartition> share, Map<TopicPartition, Long> marks) {
        consumer.assign(share);
        share.forEach(each -> consumer.seek(each, marks.get(each)));
        for (int left = share.size(); left > 0; ) {
            left -= nextRecords(consumer).count();
        }
    }

    static <K, V> ConsumerRecords<K, V> nextRecords(KafkaConsumer<K, V> consumer) {
        var records = consumer.poll(TIMEOUT);
        // A poll also returns without records when it passes a transaction's marker.
        if (records.isEmpty() && records.nextOffsets().isEmpty()) {
            throw new TimeoutException("a record is missing after " + TIMEOUT.toSeconds() + " s");
        }
        return records;
    }

    static void sleepUntil(long dueNs) {
        while (System.nanoTime() < dueNs) {
            LockSupport.parkNanos(dueNs - System.nanoTime());
        }
    }

    /** Runs each task in a thread of its own. The first error ends the program. */
    static void atOnce(List<Task> tasks) throws InterruptedException {
        List<Thread> threads = new ArrayList<>();
        for (var task : tasks) {
            threads.add(new Thread(() -> {
                try {
                    task.run();
                } catch (Throwable error) {
                    error.printStackTrace();
                    Runtime.getRuntime().halt(1);
                }
            }));
        }
        threads.forEach(Thread::start);
        for (var thread : threads) {
            thread.join();
        }
    }
}
