import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Apache Kafka client produces a delayed record by setting a header. Kafka itself does not support this. */
public class KafkaDelay {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", System.getenv().getOrDefault("KAFKA", "127.0.0.1:9092"));
        long sent = System.currentTimeMillis();
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            var reminder = new ProducerRecord<String, String>("example-java-delay", 0, null, "remind me");
            reminder.headers().add("TIMER_DELAY_MS", "1500".getBytes(StandardCharsets.UTF_8));
            producer.send(reminder).get();
        }
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            var partition = new TopicPartition("example-java-delay", 0);
            consumer.assign(List.of(partition));
            consumer.seekToBeginning(List.of(partition));
            for (boolean waiting = true; waiting; ) {
                for (var r : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println(r.value() + ", after " + (System.currentTimeMillis() - sent) + " ms");
                    waiting = false;
                }
            }
        }
    }
}
