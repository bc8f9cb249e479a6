import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A member of a share group acknowledges tasks one by one. Failed tasks are redelivered to any member. */
public class KafkaShare {
    public static void main(String[] args) throws Exception {
        String address = System.getenv().getOrDefault("KAFKA", "127.0.0.1:9092");
        String name = "example-share-java"; // topic and group name
        try (var admin = Admin.create(Map.of("bootstrap.servers", address))) {
            // By default a group only receives records produced after its first member joins.
            var earliest = new AlterConfigOp(new ConfigEntry("share.auto.offset.reset", "earliest"), AlterConfigOp.OpType.SET);
            admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, name), List.of(earliest))).all().get();
        }
        try (var producer = new KafkaProducer<>(Map.of("bootstrap.servers", address), new StringSerializer(), new StringSerializer())) {
            for (int i = 0; i < 3; i++) {
                producer.send(new ProducerRecord<>(name, "task " + i)).get();
            }
        }
        Map<String, Object> member = Map.of("bootstrap.servers", address, "group.id", name, "share.acknowledgement.mode", "explicit");
        try (var consumer = new KafkaShareConsumer<>(member, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(name));
            for (int left = 3; left > 0; ) {
                for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofSeconds(1))) {
                    boolean fails = r.value().equals("task 1") && r.deliveryCount().get() == 1;
                    System.out.println(r.value() + (fails ? " fails" : " is done") + ", delivery " + r.deliveryCount().get());
                    consumer.acknowledge(r, fails ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT);
                    left -= fails ? 0 : 1;
                }
                consumer.commitSync();
            }
        }
    }
}
