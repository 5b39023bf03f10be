import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.event.EventListener;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.event.ConsumerStoppedEvent;
import org.springframework.kafka.listener.DefaultAfterRollbackProcessor;
import org.springframework.kafka.transaction.KafkaTransactionManager;
import org.springframework.util.backoff.FixedBackOff;

/**
 * Copies a topic with a listener whose container runs the transactions. System properties: servers, group, source, copy.
 *
 * <p>Some batches fail after their records are written, so the container also rolls back.
 */
@Configuration
@EnableKafka
public class Copier {
    private static final String SERVERS = System.getProperty("servers");

    @Bean
    DefaultKafkaProducerFactory<String, String> producers() {
        // The next process gets no offsets until the open transactions of a killed one have timed out.
        Map<String, Object> settings = Map.of("bootstrap.servers", SERVERS, "transaction.timeout.ms", "10000");
        DefaultKafkaProducerFactory<String, String> producers =
            new DefaultKafkaProducerFactory<>(settings, new StringSerializer(), new StringSerializer());
        producers.setTransactionIdPrefix("spring-");
        return producers;
    }

    @Bean
    ConcurrentKafkaListenerContainerFactory<String, String> kafkaListenerContainerFactory() {
        Map<String, Object> settings = Map.of(
            "bootstrap.servers", SERVERS,
            "auto.offset.reset", "earliest",
            "isolation.level", "read_committed",
            // The next process waits until the sessions of a killed one have ended.
            "session.timeout.ms", "6000",
            "heartbeat.interval.ms", "1000");
        ConcurrentKafkaListenerContainerFactory<String, String> containers =
            new ConcurrentKafkaListenerContainerFactory<>();
        containers.setConsumerFactory(
            new DefaultKafkaConsumerFactory<>(settings, new StringDeserializer(), new StringDeserializer()));
        containers.setConcurrency(2);
        containers.setBatchListener(true);
        containers.getContainerProperties().setKafkaAwareTransactionManager(new KafkaTransactionManager<>(producers()));
        containers.getContainerProperties().setStopContainerWhenFenced(true);
        containers.setAfterRollbackProcessor(new DefaultAfterRollbackProcessor<>(new FixedBackOff(0, Long.MAX_VALUE)));
        return containers;
    }

    @Bean
    Listener listener() {
        return new Listener(new KafkaTemplate<>(producers()));
    }

    /** On a busy machine, a transaction can time out and fence its producer. The test then starts a new process. */
    @EventListener
    public void stopped(ConsumerStoppedEvent event) {
        if (event.getReason() != ConsumerStoppedEvent.Reason.NORMAL) {
            Runtime.getRuntime().halt(1);
        }
    }

    public static class Listener {
        private final KafkaTemplate<String, String> template;
        private final AtomicInteger batches = new AtomicInteger();

        Listener(KafkaTemplate<String, String> template) {
            this.template = template;
        }

        @KafkaListener(groupId = "${group}", topics = "${source}")
        public void copy(List<ConsumerRecord<String, String>> records) {
            for (ConsumerRecord<String, String> record : records) {
                template.send(System.getProperty("copy"), record.partition(), null, record.value());
            }
            if (batches.getAndIncrement() % 10 == 0) {
                template.flush();
                throw new IllegalStateException("planned rollback");
            }
        }
    }

    public static void main(String[] arguments) {
        new AnnotationConfigApplicationContext(Copier.class).registerShutdownHook();
    }
}
