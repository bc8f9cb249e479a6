import java.util.TreeSet;
import org.apache.rocketmq.client.QueryResult;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.trace.TraceContext;
import org.apache.rocketmq.client.trace.TraceDataEncoder;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** Message queries and message traces. */
final class Finding {
    private static final long EVER = Long.MAX_VALUE;

    /** Queries by key, by unique message id and by offset message id. */
    static void find(Stage stage, String[] more) throws Exception {
        DefaultMQProducer producer = stage.producer("producers");
        SendResult sent = null;
        for (int i = 0; i < 6; i++) {
            Message m = stage.message("message " + i);
            m.setKeys("common own-" + i);
            sent = producer.send(m);
        }
        Stage.until("the index knows the last", () -> found(producer, stage.topic, "own-5", 10) == 1);
        Stage.found("one key", found(producer, stage.topic, "own-3", 10));
        Stage.found("a common key", found(producer, stage.topic, "common", 32));
        long brokers = producer.fetchPublishMessageQueues(stage.topic).stream().map(q -> q.getBrokerName()).distinct().count();
        Stage.found("at most two of a broker", found(producer, stage.topic, "common", 2) <= 2 * brokers);
        Stage.found("no such key", found(producer, stage.topic, "none", 10));
        Stage.found("by unique id", Stage.body(producer.viewMessage(stage.topic, sent.getMsgId())));
        Stage.found("by offset id", Stage.body(producer.viewMessage(stage.topic, sent.getOffsetMsgId())));
    }

    private static int found(DefaultMQProducer producer, String topic, String key, int most) throws Exception {
        try {
            return producer.queryMessage(topic, key, most, 0, EVER).getMessageList().size();
        } catch (MQClientException e) {
            return 0; // the client throws if no message matches
        }
    }

    /** Clients with tracing enabled write events to the trace topic, where they are queried by message id. */
    static void trace(Stage stage, String[] more) throws Exception {
        DefaultMQProducer producer = stage.started(new DefaultMQProducer(stage.group + "-producers", null, true, null));
        SendResult sent = producer.send(stage.message("traced"));
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(stage.group, null, new AllocateMessageQueueAveragely(), true, null);
        consumer.setNamesrvAddr(stage.nameServer);
        consumer.setConsumeFromWhere(org.apache.rocketmq.common.consumer.ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe(stage.topic, "*");
        Stage.Inbox inbox = new Stage.Inbox();
        Consuming.start(consumer, inbox);
        inbox.await(1);
        TreeSet<String> steps = new TreeSet<>();
        Stage.until("the trace is whole", () -> {
            try {
                QueryResult r = producer.queryMessage("RMQ_SYS_TRACE_TOPIC", sent.getMsgId(), 32, 0, EVER);
                for (MessageExt m : r.getMessageList()) {
                    for (TraceContext c : TraceDataEncoder.decoderFromTraceDataString(Stage.body(m))) {
                        if (c.getTraceBeans().get(0).getMsgId().equals(sent.getMsgId())) {
                            steps.add(c.getTraceType() + (c.isSuccess() ? ", well" : ", badly"));
                        }
                    }
                }
            } catch (MQClientException e) {
                return false; // nothing yet
            }
            return steps.size() == 3;
        });
        Stage.found("steps", steps);
    }
}
