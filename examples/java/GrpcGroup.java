import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;

/** RocketMQ 5's client for gRPC sends messages with tags and keys, and a push consumer gets those that its group wants. */
public class GrpcGroup {
    public static void main(String[] args) throws Exception {
        var provider = ClientServiceProvider.loadService();
        var node = ClientConfiguration.newBuilder().setEndpoints(System.getenv().getOrDefault("GRPC", "127.0.0.1:8081"))
            .setRequestTimeout(Duration.ofSeconds(30)).build(); // the default of 3 s is short for a JVM that has just started

        var shop = provider.newProducerBuilder().setClientConfiguration(node).setTopics("example-java-grpc").build();
        for (String state : new String[] {"open", "paid", "sent"}) {
            var sent = shop.send(provider.newMessageBuilder().setTopic("example-java-grpc").setTag(state).setKeys("order-42")
                .setBody("42 EUR".getBytes(StandardCharsets.UTF_8)).build());
            System.out.println("stored as " + sent.getMessageId());
        }

        var arrived = new CountDownLatch(2);
        var billing = provider.newPushConsumerBuilder().setClientConfiguration(node).setConsumerGroup("example-java-grpc-accounts")
            .setSubscriptionExpressions(Map.of("example-java-grpc", new FilterExpression("paid || sent")))
            .setMessageListener(m -> {
                System.out.println(m.getKeys().iterator().next() + " is " + m.getTag().orElseThrow());
                arrived.countDown();
                return ConsumeResult.SUCCESS; // FAILURE brings it again, and at last to %DLQ%example-java-grpc-accounts
            }).build();
        arrived.await();
        billing.close();
        shop.close();
    }
}
