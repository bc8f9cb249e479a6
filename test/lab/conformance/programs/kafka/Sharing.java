import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicIdPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Share group consumers (KIP-932). */
final class Sharing {
    private Sharing() {}

    static KafkaShareConsumer<String, String> consumer(String address, String group, String mode) {
        Properties p = Client.base(address);
        p.put("group.id", group);
        p.put("share.acknowledgement.mode", mode);
        return new KafkaShareConsumer<>(p, new StringDeserializer(), new StringDeserializer());
    }

    /** Consumes the given number of records. The next poll or a commit acknowledges the records of the previous poll. */
    static void implicit(String address, String topic, String group, int count) {
        try (KafkaShareConsumer<String, String> consumer = consumer(address, group, "implicit")) {
            consumer.subscribe(List.of(topic));
            long deadline = System.nanoTime() + Client.TIMEOUT.toNanos();
            while (count > 0) {
                if (System.nanoTime() > deadline) {
                    throw new IllegalStateException(count + " records are missing");
                }
                for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofSeconds(1))) {
                    Client.show(r);
                    count--;
                }
            }
            consumer.commitSync();
        }
    }

    /** Releases, rejects and renews one record each, and accepts the rest. Reports the delivery order and counts. */
    static void explicit(String address, String topic, String group, int count) throws Exception {
        List<String> again = new ArrayList<>();
        Set<String> first = new HashSet<>();
        boolean renewed = false;
        try (KafkaShareConsumer<String, String> consumer = consumer(address, group, "explicit")) {
            consumer.subscribe(List.of(topic));
            long deadline = System.nanoTime() + Client.TIMEOUT.toNanos();
            while (first.size() < count || again.isEmpty() || !renewed) {
                if (System.nanoTime() > deadline) {
                    throw new IllegalStateException(first.size() + " of " + count + " records, then " + again);
                }
                for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofSeconds(1))) {
                    boolean isNew = first.add(r.value());
                    int times = r.deliveryCount().get();
                    if (isNew && r.value().equals("release")) {
                        consumer.acknowledge(r, AcknowledgeType.RELEASE);
                    } else if (isNew && r.value().equals("reject")) {
                        consumer.acknowledge(r, AcknowledgeType.REJECT);
                    } else if (isNew && r.value().equals("renew")) {
                        consumer.acknowledge(r, AcknowledgeType.RENEW);
                    } else {
                        consumer.acknowledge(r, AcknowledgeType.ACCEPT);
                    }
                    if (!isNew && r.value().equals("renew")) {
                        renewed = times == 1; // a renewal does not increase the delivery count
                    } else if (!isNew) {
                        again.add(r.value() + " " + times);
                    }
                }
                Map<TopicIdPartition, Optional<KafkaException>> committed = consumer.commitSync();
                for (Optional<KafkaException> failure : committed.values()) {
                    if (failure.isPresent()) {
                        throw failure.get();
                    }
                }
            }
            Client.say("lock", consumer.acquisitionLockTimeoutMs().isPresent());
        }
        List<String> values = new ArrayList<>(first);
        Collections.sort(values);
        Client.say("values", values);
        Client.say("again", again);
        Client.say("renewed", renewed);
    }
}
