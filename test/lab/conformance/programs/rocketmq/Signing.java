import java.nio.charset.StandardCharsets;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.remoting.RPCHook;

/** Clients that sign their requests. */
final class Signing {
    /** ACCESSKEY SECRETKEY CONSUMES: sends a message and reports the outcome, then consumes it if CONSUMES is true. */
    static void signed(Stage stage, String[] more) throws Exception {
        RPCHook hook = new AclClientRPCHook(new SessionCredentials(more[0], more[1]));
        DefaultMQProducer producer = new DefaultMQProducer(stage.group + "-producers", hook);
        producer.setNamesrvAddr(stage.nameServer);
        producer.setSendMsgTimeout(60_000);
        producer.setMqClientApiTimeout(60_000);
        producer.setRetryTimesWhenSendFailed(0);
        producer.start();
        Stage.found("sent", sent(producer, new Message(stage.topic, "signed".getBytes(StandardCharsets.UTF_8))));
        producer.shutdown();
        if (!more[2].equals("true")) {
            return;
        }
        DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(stage.group, hook, new AllocateMessageQueueAveragely());
        consumer.setNamesrvAddr(stage.nameServer);
        consumer.setMqClientApiTimeout(60_000);
        consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        consumer.subscribe(stage.topic, "*");
        Stage.Inbox inbox = new Stage.Inbox();
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
            inbox.add(messages);
            return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
        consumer.start();
        Stage.found("consumed", Stage.body(inbox.await(1).get(0)));
        consumer.shutdown();
    }

    /** Returns the send status or the broker's error code. The route lookup of a new JVM may time out. */
    private static String sent(DefaultMQProducer producer, Message message) throws Exception {
        for (long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(60); ; ) {
            try {
                return producer.send(message).getSendStatus().name();
            } catch (MQBrokerException e) {
                return "code " + e.getResponseCode();
            } catch (MQClientException e) {
                if (e.getCause() instanceof MQBrokerException) {
                    return "code " + ((MQBrokerException) e.getCause()).getResponseCode();
                }
                if (System.nanoTime() > deadline) {
                    return "no route";
                }
            }
        }
    }
}
