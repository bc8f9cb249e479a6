import java.util.List;
import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/** RocketMQ's remoting clients, of version 4.9 or 5. */
public class RemotingClients extends Driver {
    public static void main(String[] args) throws Exception {
        new RemotingClients().run(args);
    }

    @Override
    void start(String name, String kind) throws Exception {
        switch (kind) {
            case "producer" -> {
                var producer = producer(name);
                produce(name, (key, body) -> check(producer.send(new Message(topic, body))));
            }
            case "keyed-producer" -> {
                var producer = producer(name);
                produce(name, (key, body) -> check(producer.send(new Message(topic, body),
                    (queues, message, unused) -> queues.get(key % queues.size()), null)));
            }
            case "push", "orderly", "pop", "lite-pull" -> {
                for (int i = 0; i < MEMBERS; i++) {
                    startMember(name, kind);
                }
            }
            case "broadcast", "assign" -> startMember(name, kind);
            default -> throw new IllegalArgumentException(kind);
        }
    }

    private DefaultMQProducer producer(String name) throws Exception {
        var producer = new DefaultMQProducer(name);
        producer.setNamesrvAddr(String.join(";", addresses));
        producer.start();
        return producer;
    }

    private static void check(SendResult result) {
        if (result.getSendStatus() != SendStatus.SEND_OK) {
            throw new IllegalStateException(result.toString());
        }
    }

    private void startMember(String name, String kind) throws Exception {
        if (kind.equals("lite-pull") || kind.equals("assign")) {
            startLitePull(name, kind.equals("assign"));
            return;
        }
        var consumer = new DefaultMQPushConsumer(name);
        consumer.setNamesrvAddr(String.join(";", addresses));
        consumer.subscribe(topic, "*");
        boolean pop = kind.equals("pop");
        if (pop) { // only in version 5
            DefaultMQPushConsumer.class.getMethod("setClientRebalance", boolean.class).invoke(consumer, false);
        }
        if (kind.equals("broadcast")) { // the two versions have the enum in different packages
            Class<?> model = DefaultMQPushConsumer.class.getMethod("getMessageModel").getReturnType();
            DefaultMQPushConsumer.class.getMethod("setMessageModel", model)
                .invoke(consumer, model.getField("BROADCASTING").get(null));
        }
        if (kind.equals("orderly") || kind.equals("broadcast")) {
            consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
                report(name, messages);
                return ConsumeOrderlyStatus.SUCCESS;
            });
        } else {
            consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
                if (pop && messages.get(0).getProperty("POP_CK") == null) {
                    failed(name, new IllegalStateException("the message was pulled, not popped"));
                }
                report(name, messages);
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            });
        }
        consumer.start();
    }

    private void startLitePull(String name, boolean assign) throws Exception {
        var consumer = new DefaultLitePullConsumer(name);
        consumer.setNamesrvAddr(String.join(";", addresses));
        if (!assign) {
            consumer.subscribe(topic, "*");
        }
        consumer.start();
        if (assign) {
            consumer.assign(consumer.fetchMessageQueues(topic));
        }
        spawn(() -> {
            while (true) {
                report(name, consumer.poll());
            }
        });
    }

    private static void report(String name, List<MessageExt> messages) {
        messages.forEach(message -> received(name, message.getBody()));
    }
}
