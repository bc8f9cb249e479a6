import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.CreateTopicsOptions;
import org.apache.kafka.clients.admin.ListOffsetsResult;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.TopicDescription;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.consumer.OffsetAndTimestamp;
import org.apache.kafka.clients.consumer.OffsetOutOfRangeException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.KafkaFuture;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Driver for Apache Kafka's Java client. Arguments: COMMAND ADDRESS ... Records are JSON lines. Each result is a
 * tab-separated line: "=", name, value.
 */
public class Client {
    static final ObjectMapper JSON = new ObjectMapper();
    static final Duration TIMEOUT = Duration.ofSeconds(120); // a busy machine is slow
    static PrintStream out;

    public static void main(String[] args) throws Exception {
        out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
        String[] rest = Arrays.copyOfRange(args, 2, args.length);
        switch (args[0]) {
            case "write": write(args[1]); break;
            case "read": read(args[1], rest); break;
            case "seek": seek(args[1], rest[0]); break;
            case "refuse": refuse(args[1], rest[0]); break;
            case "admin-topics": adminTopics(args[1], rest[0]); break;
            case "client-metrics": clientMetrics(args[1], rest[0]); break;
            case "share": Sharing.implicit(args[1], rest[0], rest[1], Integer.parseInt(rest[2])); break;
            case "share-explicit": Sharing.explicit(args[1], rest[0], rest[1], Integer.parseInt(rest[2])); break;
            case "transactions": Transactions.copy(args[1], rest[0], rest[1], rest[2]); break;
            default: throw new IllegalArgumentException(args[0]);
        }
    }

    static void say(String name, Object value) throws Exception {
        out.println("=\t" + name + "\t" + JSON.writeValueAsString(value));
    }

    static Properties base(String address) {
        Properties p = new Properties();
        p.put("bootstrap.servers", address);
        p.put("client.id", "conformance-java");
        p.put("default.api.timeout.ms", "120000");
        return p;
    }

    /** Produces the input records, with acks=1 if uncompressed, and prints each record with its acknowledged metadata. */
    static void write(String address) throws Exception {
        Map<String, KafkaProducer<String, String>> producers = new TreeMap<>();
        List<ObjectNode> records = new ArrayList<>();
        List<Future<RecordMetadata>> futures = new ArrayList<>();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = in.readLine(); line != null; line = in.readLine()) {
            ObjectNode r = (ObjectNode) JSON.readTree(line);
            ProducerRecord<String, String> record = new ProducerRecord<>(r.get("topic").asText(), r.get("partition").asInt(),
                    r.get("timestamp").asLong(), string(r.get("key")), string(r.get("value")));
            for (JsonNode h : r.get("headers")) {
                record.headers().add(h.get(0).asText(), h.get(1).isNull() ? null : h.get(1).asText().getBytes(StandardCharsets.UTF_8));
            }
            records.add(r);
            futures.add(producers.computeIfAbsent(r.get("codec").asText(), codec -> producer(address, codec)).send(record));
        }
        for (int i = 0; i < records.size(); i++) {
            records.get(i).put("offset", futures.get(i).get().offset());
            out.println(records.get(i));
        }
        for (KafkaProducer<String, String> p : producers.values()) {
            p.close();
        }
    }

    static KafkaProducer<String, String> producer(String address, String codec) {
        Properties p = base(address);
        p.put("compression.type", codec);
        p.put("acks", codec.equals("none") ? "1" : "all");
        p.put("linger.ms", "20");
        return new KafkaProducer<>(p, new StringSerializer(), new StringSerializer());
    }

    static String string(JsonNode n) {
        return n.isNull() ? null : n.asText();
    }

    static void show(ConsumerRecord<String, String> r) {
        ObjectNode n = JSON.createObjectNode();
        n.put("topic", r.topic()).put("partition", r.partition()).put("offset", r.offset()).put("key", r.key());
        n.put("value", r.value()).put("timestamp", r.timestamp());
        ArrayNode headers = n.putArray("headers");
        for (Header h : r.headers()) {
            headers.addArray().add(h.key()).add(h.value() == null ? null : new String(h.value(), StandardCharsets.UTF_8));
        }
        out.println(n);
    }

    static KafkaConsumer<String, String> consumer(Properties p) {
        return new KafkaConsumer<>(p, new StringDeserializer(), new StringDeserializer());
    }

    /** GROUP COUNT ASSIGNOR INSTANCE TOPIC...: consumes COUNT records as a group member and commits. */
    static void read(String address, String[] args) {
        Properties p = base(address);
        p.remove("client.id"); // the client derives an id from its group
        p.put("group.id", args[0]);
        p.put("auto.offset.reset", "earliest");
        p.put("enable.auto.commit", "false");
        p.put("partition.assignment.strategy", "org.apache.kafka.clients.consumer." + args[2]);
        if (!args[3].isEmpty()) {
            p.put("group.instance.id", args[3]);
        }
        int left = Integer.parseInt(args[1]);
        try (KafkaConsumer<String, String> consumer = consumer(p)) {
            consumer.subscribe(Arrays.asList(args).subList(4, args.length));
            long deadline = System.nanoTime() + TIMEOUT.toNanos();
            while (left > 0) {
                if (System.nanoTime() > deadline) {
                    throw new IllegalStateException(left + " records are missing");
                }
                for (ConsumerRecord<String, String> r : consumer.poll(Duration.ofSeconds(1))) {
                    show(r);
                    left--;
                }
            }
            consumer.commitSync();
        }
    }

    /** Tests assigned partitions: start and end offsets, offsets by time, seek, pause, commit metadata, an offset out of range. */
    static void seek(String address, String topic) throws Exception {
        Properties p = base(address);
        p.put("group.id", topic);
        p.put("enable.auto.commit", "false");
        p.put("auto.offset.reset", "none");
        p.put("max.poll.records", "1");
        TopicPartition zero = new TopicPartition(topic, 0);
        TopicPartition one = new TopicPartition(topic, 1);
        try (KafkaConsumer<String, String> consumer = consumer(p)) {
            say("partitions", consumer.partitionsFor(topic).size());
            say("bounds", List.of(consumer.beginningOffsets(List.of(zero)).get(zero), consumer.endOffsets(List.of(zero)).get(zero)));
            Map<TopicPartition, OffsetAndTimestamp> times = consumer.offsetsForTimes(Map.of(zero, 1_760_000_000_004L, one, 9_999_999_999_999L));
            OffsetAndTimestamp found = times.get(zero);
            say("by time", Arrays.asList(found.offset(), found.timestamp(), found.leaderEpoch().isPresent(), times.get(one)));
            consumer.assign(List.of(zero, one));
            consumer.seek(zero, 2);
            consumer.seekToEnd(List.of(one));
            say("sought", next(consumer));
            consumer.pause(List.of(zero));
            consumer.seekToBeginning(List.of(one));
            say("other while paused", next(consumer));
            consumer.commitSync(Map.of(zero, new OffsetAndMetadata(3, "a note")));
            Map<TopicPartition, OffsetAndMetadata> committed = consumer.committed(java.util.Set.of(zero, one));
            say("committed", Arrays.asList(committed.get(zero).offset(), committed.get(zero).metadata(), committed.get(one)));
            say("lag", consumer.currentLag(zero).isPresent());
            consumer.resume(List.of(zero));
            consumer.assign(List.of(zero));
            consumer.seek(zero, 1_000_000);
            try {
                say("beyond the end", next(consumer));
            } catch (OffsetOutOfRangeException e) {
                say("beyond the end", e.getClass().getSimpleName());
            }
        }
    }

    static List<Object> next(KafkaConsumer<String, String> consumer) {
        long deadline = System.nanoTime() + TIMEOUT.toNanos();
        while (System.nanoTime() < deadline) {
            ConsumerRecords<String, String> records = consumer.poll(Duration.ofSeconds(1));
            for (ConsumerRecord<String, String> r : records) {
                return List.of(r.partition(), r.offset());
            }
        }
        return List.of("nothing");
    }

    /** Reports the exception names for rejected records. */
    static void refuse(String address, String topic) throws Exception {
        Properties p = base(address);
        p.put("max.request.size", "30000000");
        p.put("buffer.memory", "60000000");
        p.put("max.block.ms", "15000"); // limits the wait for the missing partition
        List<String> failures = new ArrayList<>();
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(p, new StringSerializer(), new StringSerializer())) {
            failures.add(failure(producer.send(new ProducerRecord<>(topic, 0, null, "x".repeat(6_000_000)))));
            failures.add(failure(producer.send(new ProducerRecord<>(topic, 99, null, "x"))));
            failures.add(failure(producer.send(new ProducerRecord<>("bad name", 0, null, "x"))));
        }
        say("refused", failures);
    }

    static String failure(Future<?> f) throws Exception {
        try {
            f.get(120, TimeUnit.SECONDS);
            return "ok";
        } catch (ExecutionException e) {
            return e.getCause().getClass().getSimpleName();
        }
    }

    static Map<String, String> failures(Map<String, KafkaFuture<Void>> futures) throws Exception {
        Map<String, String> found = new TreeMap<>();
        for (Map.Entry<String, KafkaFuture<Void>> e : futures.entrySet()) {
            found.put(e.getKey(), failure(e.getValue()));
        }
        return found;
    }

    /** Requests the client instance id used for client metrics, which are enabled by default. */
    static void clientMetrics(String address, String topic) throws Exception {
        try (KafkaProducer<String, String> producer = producer(address, "none")) {
            producer.send(new ProducerRecord<>(topic, "x")).get();
            producer.clientInstanceId(Duration.ofSeconds(5));
            say("id", "ok");
        } catch (org.apache.kafka.common.KafkaException e) {
            say("id", e.getClass().getSimpleName());
        }
    }

    /** Creates, describes and deletes topics, including invalid requests. */
    static void adminTopics(String address, String prefix) throws Exception {
        String a = prefix + "-a";
        try (Admin admin = Admin.create(base(address))) {
            say("created", failures(admin.createTopics(List.of(new NewTopic(a, 3, (short) 1))).values()));
            say("created again", failures(admin.createTopics(List.of(new NewTopic(a, 3, (short) 1))).values()));
            say("dry run", failures(admin.createTopics(List.of(new NewTopic(prefix + "-dry", 3, (short) 1)),
                    new CreateTopicsOptions().validateOnly(true)).values()));
            say("refused", failures(admin.createTopics(List.of(new NewTopic("bad name", 1, (short) 1),
                    new NewTopic(prefix + "-r", 1, (short) 9), new NewTopic(prefix + "-p", 0, (short) 1),
                    new NewTopic(prefix + "-c", 1, (short) 1).configs(Map.of("no.such", "1")))).values()));
            List<String> listed = new ArrayList<>();
            for (String t : admin.listTopics().names().get()) {
                if (t.startsWith(prefix)) {
                    listed.add(t);
                }
            }
            Collections.sort(listed);
            say("listed", listed);
            TopicDescription d = admin.describeTopics(List.of(a)).allTopicNames().get().get(a);
            say("described", List.of(d.partitions().size(), d.isInternal(), !d.topicId().toString().isEmpty(),
                    d.partitions().get(0).replicas().size(), d.partitions().get(0).isr().size()));
            say("nodes", admin.describeCluster().nodes().get().size());
            TopicPartition zero = new TopicPartition(a, 0);
            ListOffsetsResult ends = admin.listOffsets(Map.of(zero, OffsetSpec.maxTimestamp()));
            say("empty max timestamp", ends.partitionResult(zero).get().offset());
            say("deleted", failures(admin.deleteTopics(List.of(a)).topicNameValues()));
            say("deleted again", failures(admin.deleteTopics(List.of(a)).topicNameValues()));
        }
    }
}
