import com.alibaba.fastjson.JSONObject;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** Basic round trip with all message fields. */
final class Basics {
    static Message message(String topic, int i) {
        Message m = new Message(topic, i % 2 == 0 ? "even" : "odd", "key-" + i, ("Wert-" + i + " 世界").getBytes(StandardCharsets.UTF_8));
        m.putUserProperty("colour", "grün-" + i);
        return m;
    }

    /** COUNT: sends half of the messages individually and the rest in a batch, and reports the send statuses. */
    static void send(Stage stage, String[] more) throws Exception {
        int count = Integer.parseInt(more[0]);
        DefaultMQProducer producer = stage.producer("producers");
        TreeSet<String> states = new TreeSet<>();
        for (int i = 0; i < count / 2; i++) {
            states.add(producer.send(message(stage.topic, i)).getSendStatus().name());
        }
        List<Message> batch = new ArrayList<>();
        for (int i = count / 2; i < count; i++) {
            batch.add(message(stage.topic, i));
        }
        SendResult r = producer.send(batch);
        Stage.found("states", states);
        Stage.found("batch", r.getSendStatus().name());
        Stage.found("ids of the batch", r.getMsgId().split(",").length);
        producer.shutdown();
    }

    static synchronized void show(MessageExt m) {
        JSONObject o = new JSONObject(true);
        o.put("topic", m.getTopic());
        o.put("keys", m.getKeys());
        o.put("tag", m.getTags());
        o.put("body", Stage.body(m));
        o.put("colour", m.getUserProperty("colour"));
        o.put("times", m.getReconsumeTimes());
        Stage.out.println(o.toJSONString());
    }

    /** COUNT TAGS: consumes with a push consumer from the first offset. */
    static void push(Stage stage, String[] more) throws Exception {
        DefaultMQPushConsumer consumer = stage.consumer(stage.group, stage.topic, more[1]);
        Stage.Inbox inbox = new Stage.Inbox();
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            messages.forEach(Basics::show);
            inbox.add(messages);
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        inbox.await(Integer.parseInt(more[0]));
        consumer.shutdown();
    }

    /** COUNT: consumes with the lite pull consumer. */
    static void litePull(Stage stage, String[] more) throws Exception {
        DefaultLitePullConsumer consumer = new DefaultLitePullConsumer(stage.group);
        consumer.setNamesrvAddr(stage.nameServer);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe(stage.topic, "*");
        consumer.start();
        int left = Integer.parseInt(more[0]);
        for (long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(240); left > 0; ) {
            if (System.nanoTime() > deadline) {
                throw new IllegalStateException(left + " messages are missing");
            }
            for (MessageExt m : consumer.poll(1000)) {
                show(m);
                left--;
            }
        }
        consumer.shutdown();
    }
}
