import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.MessageExt;

/** Consumers of a group in POP mode. */
final class Popping {
    /** Consumes the given number of messages and fails the first delivery of those that start with "for all". */
    static void popSome(Stage stage, String[] more) throws Exception {
        Stage.Inbox got = new Stage.Inbox();
        DefaultMQPushConsumer consumer = stage.consumer(stage.group, stage.topic, "*");
        DefaultMQPushConsumer.class.getMethod("setClientRebalance", boolean.class).invoke(consumer, false);
        DefaultMQPushConsumer.class.getMethod("setPopInvisibleTime", long.class).invoke(consumer, 15_000);
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            got.add(messages);
            MessageExt m = messages.get(0);
            return Stage.body(m).startsWith("for all") && m.getReconsumeTimes() == 0 ? ConsumeConcurrentlyStatus.RECONSUME_LATER : ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        got.await(Integer.parseInt(more[0]));
        consumer.shutdown();
        Stage.found("got", got.count(m -> Stage.body(m) + ", " + m.getReconsumeTimes() + " times before"));
    }

    /** Two members share all queues. One message fails once, and one tag has no subscriber. */
    static void pop(Stage stage, String[] more) throws Exception {
        Stage.Inbox good = new Stage.Inbox();
        Stage.Inbox failed = new Stage.Inbox();
        AtomicInteger pulled = new AtomicInteger();
        AtomicInteger strange = new AtomicInteger();
        AtomicInteger[] shares = {new AtomicInteger(), new AtomicInteger()};
        DefaultMQPushConsumer[] members = new DefaultMQPushConsumer[2];
        for (int i = 0; i < members.length; i++) {
            AtomicInteger share = shares[i];
            members[i] = stage.consumer(stage.group, stage.topic, "wanted");
            members[i].setInstanceName("member-" + i);
            members[i].setPullBatchSize(4);
            DefaultMQPushConsumer.class.getMethod("setClientRebalance", boolean.class).invoke(members[i], false); // not available in older clients
            DefaultMQPushConsumer.class.getMethod("setPopBatchNums", int.class).invoke(members[i], 4);
            members[i].registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
                MessageExt m = messages.get(0);
                share.incrementAndGet();
                pulled.addAndGet(m.getProperty("POP_CK") == null ? 1 : 0);
                strange.addAndGet(m.getTopic().equals(stage.topic) ? 0 : 1);
                if (Stage.body(m).equals("probe")) {
                    return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
                }
                if (Stage.body(m).startsWith("good") && m.getReconsumeTimes() == 0) {
                    failed.add(messages);
                    return ConsumeConcurrentlyStatus.RECONSUME_LATER;
                }
                good.add(messages);
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            });
            members[i].start();
        }
        DefaultMQProducer producer = stage.producer("producers");
        // A member may not query its assignment until its next rebalance, in 20 s. All probes go to one queue, which both must share.
        Stage.until("both members have had a message of one queue", () -> {
            var probe = stage.message("probe");
            probe.setTags("wanted");
            producer.send(probe, (queues, message, argument) -> queues.get(0), null);
            return shares[0].get() > 0 && shares[1].get() > 0;
        });
        for (int i = 0; i < 60; i++) {
            var m = stage.message(i == 7 ? "good at last" : "plain");
            m.setTags(i % 3 == 2 ? "other" : "wanted");
            producer.send(m);
        }
        good.await(40);
        Stage.found("failures", failed.count(m -> Stage.body(m) + ", " + m.getReconsumeTimes() + " times before"));
        Stage.found("successes", good.count(m -> Stage.body(m) + ", " + m.getReconsumeTimes() + " times before"));
        Stage.found("pulled", pulled.get());
        Stage.found("under another topic", strange.get());
        for (DefaultMQPushConsumer member : members) {
            member.shutdown();
        }
    }
}
