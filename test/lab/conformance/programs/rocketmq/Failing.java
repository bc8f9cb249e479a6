import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageConst;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

/** Consumers that fail. */
final class Failing {
    /**
     * HOW: one message fails once, and another always fails and becomes a dead letter. With "written", another client has produced them.
     */
    static void retry(Stage stage, String[] more) throws Exception {
        makeKnown(stage);
        if (!more[0].equals("written")) {
            DefaultMQProducer producer = stage.producer("producers");
            producer.send(stage.message("good at last"));
            producer.send(stage.message("bad"));
        }
        Stage.Inbox good = new Stage.Inbox();
        Stage.Inbox failed = new Stage.Inbox();
        AtomicBoolean strange = new AtomicBoolean();
        DefaultMQPushConsumer consumer = stage.consumer(stage.group, stage.topic, "*");
        consumer.setMaxReconsumeTimes(2);
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            context.setDelayLevelWhenNextConsume(1);
            MessageExt m = messages.get(0);
            strange.compareAndSet(false, !m.getTopic().equals(stage.topic));
            if (Stage.body(m).startsWith("good") && m.getReconsumeTimes() > 0) {
                good.add(messages);
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            }
            failed.add(messages);
            return ConsumeConcurrentlyStatus.RECONSUME_LATER;
        });
        consumer.start();
        good.await(1);
        failed.await(4);
        Stage.found("failures", failed.count(m -> Stage.body(m) + ", " + m.getReconsumeTimes() + " times before"));
        Stage.found("successes", good.count(m -> Stage.body(m) + ", " + m.getReconsumeTimes() + " times before"));
        Stage.found("under another topic", strange.get());
        Stage.found("dead letters", deadLetters(stage, 1));
    }

    /**
     * Registers the group in advance, because clients query the retry topic's route only at startup and then every
     * 30 s.
     */
    static void makeKnown(Stage stage) throws Exception {
        String other = stage.group + "-before";
        DefaultMQProducer producer = stage.producer("before");
        producer.send(new Message(other, "first".getBytes()));
        DefaultMQPushConsumer before = Consuming.start(stage.consumer(stage.group, other, "*"), new Stage.Inbox());
        exists(producer, "%RETRY%" + stage.group);
        before.shutdown();
        producer.shutdown();
    }

    private static void exists(DefaultMQProducer producer, String topic) throws Exception {
        Stage.until("there is a topic " + topic, () -> {
            try {
                return !producer.fetchPublishMessageQueues(topic).isEmpty();
            } catch (MQClientException e) {
                return false; // no route yet
            }
        });
    }

    private static Map<String, Integer> deadLetters(Stage stage, int count) throws Exception {
        Stage.Inbox dead = new Stage.Inbox();
        exists(stage.producer("looking"), "%DLQ%" + stage.group);
        Consuming.start(stage.consumer(stage.group + "-undertaker", "%DLQ%" + stage.group, "*"), dead);
        dead.await(count);
        return dead.count(m -> Stage.body(m) + " of the topic: " + stage.topic.equals(m.getProperty(MessageConst.PROPERTY_RETRY_TOPIC)));
    }

    /** Runs one orderly consumer. One message blocks its queue temporarily, and another until it is dead-lettered. */
    static void orderly(Stage stage, String[] more) throws Exception {
        DefaultMQProducer producer = stage.producer("producers");
        for (int i = 0; i < 40; i++) {
            String body = i == 8 ? "patience" : i == 17 ? "bad" : "plain";
            producer.send(stage.message(body), (queues, m, n) -> queues.get((int) n % queues.size()), i);
        }
        Stage.Inbox inbox = new Stage.Inbox();
        Map<MessageQueue, Long> at = new ConcurrentHashMap<>();
        AtomicBoolean disorder = new AtomicBoolean();
        DefaultMQPushConsumer consumer = stage.consumer(stage.group, stage.topic, "*");
        consumer.setMaxReconsumeTimes(3);
        consumer.setSuspendCurrentQueueTimeMillis(50);
        consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
            MessageExt m = messages.get(0);
            Long before = at.put(context.getMessageQueue(), m.getQueueOffset());
            long expected = before == null ? 0 : m.getReconsumeTimes() > 0 ? before : before + 1;
            disorder.compareAndSet(false, m.getQueueOffset() != expected);
            inbox.add(messages);
            boolean fails = Stage.body(m).equals("bad") || Stage.body(m).equals("patience") && m.getReconsumeTimes() < 2;
            return fails ? ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT : ConsumeOrderlyStatus.SUCCESS;
        });
        consumer.start();
        Stage.found("dead letters", deadLetters(stage, 1));
        inbox.await(38 + 3 + 4);
        Stage.found("messages", inbox.count(Stage::body));
        Stage.found("out of order", disorder.get());
    }
}
