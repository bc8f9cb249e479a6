import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Map;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.MessageView;

/** RocketMQ's gRPC clients. */
public class GrpcClients extends Driver {
    private static final Duration AWAIT = Duration.ofSeconds(15);
    private static final Duration INVISIBLE = Duration.ofSeconds(30);

    private final ClientServiceProvider provider = ClientServiceProvider.loadService();

    public static void main(String[] args) throws Exception {
        new GrpcClients().run(args);
    }

    @Override
    void start(String name, String kind) throws Exception {
        var config = ClientConfiguration.newBuilder().setEndpoints(String.join(";", addresses)).build();
        switch (kind) {
            case "keyed-producer" -> {
                var producer = provider.newProducerBuilder().setClientConfiguration(config).setTopics(topic).build();
                produce(name, (key, body) -> producer.send(
                    provider.newMessageBuilder().setTopic(topic).setMessageGroup("key-" + key).setBody(body).build()));
            }
            case "push", "fifo" -> { // the group's settings make the difference
                for (int i = 0; i < MEMBERS; i++) {
                    provider.newPushConsumerBuilder().setClientConfiguration(config).setConsumerGroup(name)
                        .setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL))
                        .setMessageListener(message -> {
                            report(name, message);
                            return ConsumeResult.SUCCESS;
                        }).build();
                }
            }
            case "simple" -> simple(name, config);
            default -> throw new IllegalArgumentException(kind);
        }
    }

    private void simple(String name, ClientConfiguration config) throws Exception {
        var consumer = provider.newSimpleConsumerBuilder().setClientConfiguration(config).setConsumerGroup(name)
            .setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL)).setAwaitDuration(AWAIT).build();
        spawn(() -> receiveForever(name, consumer));
    }

    private static void receiveForever(String name, SimpleConsumer consumer) throws InterruptedException {
        while (true) {
            try {
                for (MessageView message : consumer.receive(32, INVISIBLE)) {
                    report(name, message);
                    consumer.ackAsync(message).exceptionally(e -> {
                        failed(name, e);
                        return null;
                    });
                }
            } catch (ClientException | RuntimeException e) {
                failed(name, e);
                Thread.sleep(100);
            }
        }
    }

    private static void report(String name, MessageView message) {
        ByteBuffer buffer = message.getBody();
        byte[] body = new byte[buffer.remaining()];
        buffer.get(body);
        received(name, body);
    }
}
