import java.time.Duration;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * A Flink job that copies a topic exactly once, with one failure and restart. Arguments: ADDRESS FROM TO. It exits after
 * copying the records that existed at its start.
 */
public class ExactlyOnce {
    public static void main(String[] args) throws Exception {
        var settings = new Configuration();
        for (String name : new String[] {"rest.address", "rest.bind-address", "jobmanager.bind-host", "taskmanager.host", "taskmanager.bind-host"}) {
            settings.setString(name, "127.0.0.1");
        }
        settings.setString("restart-strategy.type", "fixed-delay");
        settings.setString("restart-strategy.fixed-delay.attempts", "1");
        settings.setString("restart-strategy.fixed-delay.delay", "100ms");
        var job = StreamExecutionEnvironment.createLocalEnvironment(1, settings);
        job.enableCheckpointing(Duration.ofMillis(300).toMillis());
        var from = KafkaSource.<String>builder().setBootstrapServers(args[0]).setTopics(args[1]).setGroupId(args[1])
            .setStartingOffsets(OffsetsInitializer.earliest()).setBounded(OffsetsInitializer.latest())
            .setValueOnlyDeserializer(new SimpleStringSchema()).build();
        var to = KafkaSink.<String>builder().setBootstrapServers(args[0])
            .setRecordSerializer(KafkaRecordSerializationSchema.builder().setTopic(args[2]).setValueSerializationSchema(new SimpleStringSchema()).build())
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE).setTransactionalIdPrefix(args[2])
            .setProperty("transaction.timeout.ms", "60000").build();
        job.fromSource(from, WatermarkStrategy.noWatermarks(), "from").map(new FailOnce()).sinkTo(to);
        job.execute();
        System.out.println("=\tfailures\t" + FailOnce.failures);
    }

    /** Forwards records slowly and fails during the third transaction. */
    static class FailOnce implements MapFunction<String, String>, CheckpointListener {
        static volatile int failures; // static, because a restart resets the job's own state
        private transient int checkpoints;
        private transient int sinceThen;

        @Override
        public String map(String value) throws Exception {
            Thread.sleep(2);
            if (failures == 0 && checkpoints >= 2 && ++sinceThen == 20) {
                failures++;
                throw new IllegalStateException("planned");
            }
            return value;
        }

        @Override
        public void notifyCheckpointComplete(long id) {
            checkpoints++;
            sinceThen = 0;
        }
    }
}
