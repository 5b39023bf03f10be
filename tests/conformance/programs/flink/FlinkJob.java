import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.concurrent.CountDownLatch;
import org.apache.flink.api.common.JobID;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.operators.MailboxExecutor;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.runtime.execution.ExecutionState;
import org.apache.flink.runtime.jobgraph.JobGraph;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.runtime.minicluster.MiniClusterConfiguration;
import org.apache.flink.runtime.state.StateSnapshotContext;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.operators.StreamMap;

/**
 * Copies a topic with Flink's KafkaSource and exactly-once KafkaSink. Arguments: servers, source, copy, checkpoint URI.
 *
 * <p>The job takes checkpoints and fails only on command. Each line of the standard input is a command, and is printed
 * when it is done:
 *
 * <ul>
 *   <li>{@code checkpoint} completes a checkpoint, after which the sink commits.
 *   <li>{@code checkpoint-and-hold} completes a checkpoint, but blocks the task before the sink can commit.
 *   <li>{@code fail} fails the task. Flink restores it from the last checkpoint.
 * </ul>
 */
public class FlinkJob {
    // The task runs in this process, so the commands reach it through static fields.
    private static volatile MailboxExecutor mailbox;
    private static volatile CountDownLatch hold;

    /** Passes records on, and gives the commands access to the thread of the task. */
    static class Tripwire extends StreamMap<String, String> {
        Tripwire() {
            super(value -> value);
        }

        @Override
        public void open() throws Exception {
            super.open();
            mailbox = getContainingTask().getMailboxExecutorFactory().createExecutor(0);
        }

        @Override
        public void snapshotState(StateSnapshotContext context) throws Exception {
            super.snapshotState(context);
            CountDownLatch latch = hold;
            if (latch != null) {
                // The sink commits when the task reads the mail that announces the completed checkpoint. This mail is
                // ahead of that one. The checkpoint still completes, because another thread acknowledges it.
                mailbox.execute(() -> {
                    latch.await();
                    throw new IllegalStateException("planned failure before the commit");
                }, "hold");
            }
        }
    }

    public static void main(String[] arguments) {
        try {
            run(arguments[0], arguments[1], arguments[2], arguments[3]);
        } catch (Exception error) {
            error.printStackTrace();
        }
        System.exit(1); // Flink's threads would keep the process alive.
    }

    private static void run(String servers, String source, String copy, String checkpoints) throws Exception {
        Configuration settings = new Configuration();
        settings.setString("execution.checkpointing.dir", checkpoints);
        settings.setString("restart-strategy.type", "fixed-delay");
        settings.setString("restart-strategy.fixed-delay.attempts", "10");
        settings.setString("restart-strategy.fixed-delay.delay", "100 ms");
        settings.setString("rest.bind-port", "0");
        for (String key : new String[] {"rest.bind-address", "jobmanager.bind-host", "taskmanager.bind-host"}) {
            settings.setString(key, "127.0.0.1");
        }
        MiniCluster flink = new MiniCluster(new MiniClusterConfiguration.Builder().setConfiguration(settings).build());
        flink.start();
        JobID job = flink.submitJob(graph(settings, servers, source, copy)).get().getJobID();
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String command = commands.readLine(); command != null; command = commands.readLine()) {
            switch (command) {
                case "checkpoint" -> checkpoint(flink, job);
                case "checkpoint-and-hold" -> {
                    hold = new CountDownLatch(1);
                    checkpoint(flink, job);
                }
                case "fail" -> fail();
                default -> throw new IllegalArgumentException("unknown command: " + command);
            }
            System.out.println(command);
        }
    }

    private static void checkpoint(MiniCluster flink, JobID job) throws Exception {
        // Flink refuses a checkpoint until the task has reported that it runs.
        while (flink.getExecutionGraph(job).get().getAllExecutionVertices().iterator().next().getExecutionState()
                != ExecutionState.RUNNING) {
            Thread.sleep(50);
        }
        flink.triggerCheckpoint(job).get();
    }

    private static void fail() {
        CountDownLatch latch = hold;
        hold = null;
        if (latch != null) {
            latch.countDown();
        } else {
            mailbox.execute(() -> {
                throw new IllegalStateException("planned failure before the checkpoint");
            }, "fail");
        }
    }

    private static JobGraph graph(Configuration settings, String servers, String source, String copy) {
        StreamExecutionEnvironment environment = new StreamExecutionEnvironment(settings);
        environment.setParallelism(1);
        environment.enableCheckpointing(Duration.ofDays(3650).toMillis());
        KafkaSource<String> records = KafkaSource.<String>builder()
            .setBootstrapServers(servers)
            .setTopics(source)
            .setGroupId("flink")
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        KafkaSink<String> sink = KafkaSink.<String>builder()
            .setBootstrapServers(servers)
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix("flink")
            // The sink's default of one hour is above the broker's transaction.max.timeout.ms, as with Apache Kafka.
            .setProperty("transaction.timeout.ms", "900000")
            .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
                .setTopic(copy)
                .setKeySerializationSchema(new SimpleStringSchema())
                .setValueSerializationSchema(new SimpleStringSchema())
                .build())
            .build();
        environment.fromSource(records, WatermarkStrategy.noWatermarks(), source)
            .transform("tripwire", Types.STRING, new Tripwire())
            .sinkTo(sink);
        JobGraph graph = environment.getStreamGraph().getJobGraph();
        if (graph.getNumberOfVertices() != 1) {
            throw new IllegalStateException("the tripwire can hold the sink only if both run in one task");
        }
        return graph;
    }
}
