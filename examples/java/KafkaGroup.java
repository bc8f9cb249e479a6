import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Apache Kafka client produces records, then consumes them in a consumer group and commits offsets. */
public class KafkaGroup {
    public static void main(String[] args) throws Exception {
        String address = System.getenv().getOrDefault("KAFKA", "127.0.0.1:9092");
        try (var producer = new KafkaProducer<>(Map.of("bootstrap.servers", address), new StringSerializer(), new StringSerializer())) {
            for (int i = 0; i < 3; i++) {
                var stored = producer.send(new ProducerRecord<>("example-java", "order-42", "step " + i)).get();
                System.out.println("stored as " + stored);
            }
        }
        Map<String, Object> group = Map.of("bootstrap.servers", address, "group.id", "example-java", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(group, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("example-java"));
            for (int left = 3; left > 0; ) {
                for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println(r.key() + " = " + r.value());
                    left--;
                }
            }
            consumer.commitSync();
        }
    }
}
