import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Apache Kafka's clients. */
public class KafkaClients extends Driver {
    private static final Duration POLL = Duration.ofSeconds(1);

    public static void main(String[] args) throws Exception {
        new KafkaClients().run(args);
    }

    @Override
    void start(String name, String kind) throws Exception {
        switch (kind) {
            case "producer" -> {
                var producer = producer(Map.of());
                produce(name, (key, body) -> producer.send(new ProducerRecord<>(topic, key, null, body)).get());
            }
            case "transactional" -> transactional(name);
            case "classic" -> group(name, Map.of("group.id", name));
            case "read-committed" -> group(name, Map.of("group.id", name, "isolation.level", "read_committed"));
            case "kip-848" -> group(name, Map.of("group.id", name, "group.protocol", "consumer"));
            case "share" -> shareGroup(name);
            default -> throw new IllegalArgumentException(kind);
        }
    }

    private Map<String, Object> config(Map<String, String> settings) {
        Map<String, Object> config = new HashMap<>(settings);
        config.put("bootstrap.servers", String.join(",", addresses));
        return config;
    }

    private KafkaProducer<byte[], byte[]> producer(Map<String, String> settings) {
        return new KafkaProducer<>(config(settings), new ByteArraySerializer(), new ByteArraySerializer());
    }

    private void transactional(String name) throws Exception {
        var producer = producer(Map.of("transactional.id", name));
        producer.initTransactions();
        produce(name, (key, body) -> {
            try {
                producer.beginTransaction();
                producer.send(new ProducerRecord<>(topic, key, null, body));
                producer.commitTransaction();
            } catch (KafkaException e) {
                producer.abortTransaction();
                throw e;
            }
        });
    }

    private void group(String name, Map<String, String> settings) {
        for (int i = 0; i < MEMBERS; i++) {
            var member = new KafkaConsumer<>(config(settings), new ByteArrayDeserializer(),
                new ByteArrayDeserializer());
            member.subscribe(List.of(topic));
            spawn(() -> consume(name, () -> member.poll(POLL)));
        }
    }

    private void shareGroup(String name) {
        for (int i = 0; i < MEMBERS; i++) {
            var member = new KafkaShareConsumer<>(config(Map.of("group.id", name)), new ByteArrayDeserializer(),
                new ByteArrayDeserializer());
            member.subscribe(List.of(topic));
            spawn(() -> consume(name, () -> member.poll(POLL)));
        }
    }

    private static void consume(String name, Supplier<ConsumerRecords<byte[], byte[]>> poll) {
        while (true) {
            try {
                poll.get().forEach(record -> received(name, record.value()));
            } catch (KafkaException e) {
                failed(name, e);
            }
        }
    }
}
