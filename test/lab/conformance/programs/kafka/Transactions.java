import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringSerializer;

/** Copies a topic in transactions: one commits, one aborts, one producer is fenced, and one times out. */
class Transactions {
    static void copy(String address, String from, String to, String group) throws Exception {
        Properties p = Client.base(address);
        p.put("group.id", group);
        p.put("group.protocol", "consumer");
        p.put("auto.offset.reset", "earliest");
        p.put("enable.auto.commit", "false");
        p.put("max.poll.records", "1");
        try (KafkaConsumer<String, String> consumer = Client.consumer(p); KafkaProducer<String, String> first = begin(address, group, 60_000)) {
            consumer.subscribe(List.of(from));
            copyTwo(consumer, first, to);
            first.commitTransaction();
            first.beginTransaction();
            copyTwo(consumer, first, to);
            first.abortTransaction();
            first.beginTransaction();
            put(first, to, "fenced");
            try (KafkaProducer<String, String> second = begin(address, group, 60_000)) {
                put(second, to, "second");
                second.commitTransaction();
            }
            try {
                first.commitTransaction();
                Client.say("fenced", "ok");
            } catch (KafkaException e) {
                Client.say("fenced", e.getClass().getSimpleName());
            }
        }
        try (KafkaProducer<String, String> late = begin(address, group + "-late", 1000)) {
            String outcome = put(late, to, "late");
            while (outcome.equals("ok")) {
                Thread.sleep(100);
                outcome = put(late, to, "late");
            }
            Client.say("late", outcome);
        }
        try (KafkaProducer<String, String> after = begin(address, group + "-late", 60_000)) {
            put(after, to, "after");
            after.commitTransaction();
        }
    }

    static KafkaProducer<String, String> begin(String address, String id, int timeout) {
        Properties p = Client.base(address);
        p.put("transactional.id", id);
        p.put("transaction.timeout.ms", timeout);
        KafkaProducer<String, String> producer = new KafkaProducer<>(p, new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        producer.beginTransaction();
        return producer;
    }

    /** Copies two records, the first to partition 0 and the second to 1, and the group's offset with them. */
    static void copyTwo(KafkaConsumer<String, String> consumer, KafkaProducer<String, String> producer, String to) {
        long deadline = System.nanoTime() + Client.TIMEOUT.toNanos();
        for (int copied = 0; copied < 2;) {
            if (System.nanoTime() > deadline) {
                throw new IllegalStateException("a record is missing");
            }
            for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofSeconds(1))) {
                producer.send(new ProducerRecord<>(to, copied++, null, r.value()));
                producer.sendOffsetsToTransaction(Map.of(new TopicPartition(r.topic(), r.partition()), new OffsetAndMetadata(r.offset() + 1)),
                        consumer.groupMetadata());
            }
        }
        producer.flush(); // an abort drops unsent records
    }

    /** Writes a value to both partitions, and returns "ok" or the first error. */
    static String put(KafkaProducer<String, String> producer, String to, String value) throws Exception {
        List<Future<RecordMetadata>> futures = new ArrayList<>();
        for (int partition = 0; partition < 2; partition++) {
            futures.add(producer.send(new ProducerRecord<>(to, partition, null, value)));
        }
        String outcome = "ok";
        for (Future<RecordMetadata> f : futures) {
            outcome = outcome.equals("ok") ? Client.failure(f) : outcome;
        }
        return outcome;
    }
}
