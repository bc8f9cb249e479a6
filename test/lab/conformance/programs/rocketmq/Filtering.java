import java.util.ArrayList;
import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.consumer.PullResult;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.common.message.MessageQueue;

/** Consumers that filter messages by their properties. */
final class Filtering {
    /**
     * Arguments: the properties of each message, as a=1 b=2, then --, then expressions. Reports the messages that a pull
     * returns for each expression. A push consumer and a lite pull consumer subscribe with the first expression.
     */
    static void sql(Stage stage, String[] more) throws Exception {
        DefaultMQProducer producer = stage.producer("producers");
        MessageQueue queue = null;
        int at = 0;
        for (; !more[at].equals("--"); at++) {
            Message m = stage.message("message " + at);
            for (String property : more[at].split(" ")) {
                int equals = property.indexOf('=');
                if (equals > 0) {
                    m.putUserProperty(property.substring(0, equals), property.substring(equals + 1));
                }
            }
            queue = producer.send(m, (queues, message, arg) -> queues.get(0), null).getMessageQueue();
        }
        int count = at;
        String first = more[at + 1];

        DefaultMQPullConsumer consumer = new DefaultMQPullConsumer(stage.group);
        consumer.setNamesrvAddr(stage.nameServer);
        consumer.start();
        // The client learns a broker's version from its first heartbeat and treats an unknown version as too old. The method's return
        // type differs between client versions.
        MQClientInstance client = consumer.getDefaultMQPullConsumerImpl().getRebalanceImpl().getmQClientFactory();
        client.updateTopicRouteInfoFromNameServer(stage.topic);
        client.getClass().getMethod("sendHeartbeatToAllBrokerWithLock").invoke(client);
        for (at++; at < more.length; at++) {
            Stage.found(more[at], offsets(consumer, queue, more[at], count));
        }
        consumer.shutdown();

        Stage.Inbox inbox = new Stage.Inbox();
        DefaultMQPushConsumer push = stage.consumer(stage.group + "-push", stage.topic, "*");
        push.subscribe(stage.topic, MessageSelector.bySql(first));
        Consuming.start(push, inbox);
        inbox.await(1);
        producer.send(stage.message("unwanted"), queue);
        Message wanted = stage.message("wanted");
        wanted.putUserProperty("n", "5");
        producer.send(wanted, queue);
        inbox.await(2);
        Stage.found("pushed", inbox.count(Stage::body));
        Stage.found("polled", polled(stage, first));
        Stage.found("a wrong expression", refusal(stage, "n >"));
    }

    private static List<Long> offsets(DefaultMQPullConsumer consumer, MessageQueue queue, String expression, int end) throws Exception {
        List<Long> found = new ArrayList<>();
        for (long next = 0; next < end;) {
            PullResult r = consumer.pull(queue, MessageSelector.bySql(expression), next, 32);
            if (r.getMsgFoundList() != null) {
                r.getMsgFoundList().forEach(m -> found.add(m.getQueueOffset()));
            }
            next = r.getNextBeginOffset();
        }
        return found;
    }

    private static List<String> polled(Stage stage, String expression) throws Exception {
        DefaultLitePullConsumer consumer = new DefaultLitePullConsumer(stage.group + "-poll");
        consumer.setNamesrvAddr(stage.nameServer);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe(stage.topic, MessageSelector.bySql(expression));
        consumer.start();
        List<String> bodies = new ArrayList<>();
        Stage.until("two messages are polled", () -> {
            for (MessageExt m : consumer.poll(1000)) {
                bodies.add(Stage.body(m));
            }
            return bodies.size() >= 2;
        });
        consumer.shutdown();
        return bodies;
    }

    /** Returns the error code with which a consumer fails to start, or 0 if it starts. */
    private static int refusal(Stage stage, String expression) throws Exception {
        DefaultMQPushConsumer consumer = stage.consumer(stage.group + "-wrong", stage.topic, "*");
        consumer.subscribe(stage.topic, MessageSelector.bySql(expression));
        try {
            Consuming.start(consumer, new Stage.Inbox());
        } catch (MQClientException e) {
            return e.getResponseCode();
        }
        consumer.shutdown();
        return 0;
    }
}
