import com.hivemq.client.mqtt.MqttClient;
import com.hivemq.client.mqtt.MqttClientBuilder;
import com.hivemq.client.mqtt.MqttGlobalPublishFilter;
import com.hivemq.client.mqtt.datatypes.MqttQos;
import java.net.InetSocketAddress;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * HiveMQ's MQTT clients. By default they neither reconnect nor keep a session, so both are turned on. Each attempt to
 * connect goes to the next node, as it would through a load balancer.
 */
public class MqttClients extends Driver {
    private static final long SESSION_SECONDS = 3600;

    public static void main(String[] args) throws Exception {
        new MqttClients().run(args);
    }

    @Override
    void start(String name, String kind) throws Exception {
        switch (kind) {
            case "publisher-3" -> {
                var client = builder(name).useMqttVersion3().buildBlocking();
                client.connectWith().cleanSession(false).send();
                produce(name, (key, body) ->
                    client.publishWith().topic(topic + "/" + key).qos(MqttQos.AT_LEAST_ONCE).payload(body).send());
            }
            case "publisher-5" -> {
                var client = builder(name).useMqttVersion5().buildBlocking();
                client.connectWith().cleanStart(false).sessionExpiryInterval(SESSION_SECONDS).send();
                produce(name, (key, body) ->
                    client.publishWith().topic(topic + "/" + key).qos(MqttQos.EXACTLY_ONCE).payload(body).send());
            }
            case "subscriber-3" -> {
                var client = builder(name).useMqttVersion3().buildAsync();
                client.publishes(MqttGlobalPublishFilter.ALL, m -> received(name, m.getPayloadAsBytes()));
                client.connectWith().cleanSession(false).send().get();
                client.subscribeWith().topicFilter(topic + "/#").qos(MqttQos.AT_LEAST_ONCE).send().get();
            }
            case "subscriber-5" -> subscribe(name, name, topic + "/#");
            case "shared" -> {
                for (int i = 0; i < MEMBERS; i++) {
                    subscribe(name, name + i, "$share/" + name + "/" + topic + "/#");
                }
            }
            default -> throw new IllegalArgumentException(kind);
        }
    }

    private void subscribe(String name, String id, String filter) throws Exception {
        var client = builder(id).useMqttVersion5().buildAsync();
        client.publishes(MqttGlobalPublishFilter.ALL, m -> received(name, m.getPayloadAsBytes()));
        client.connectWith().cleanStart(false).sessionExpiryInterval(SESSION_SECONDS).send().get();
        client.subscribeWith().topicFilter(filter).send().get();
    }

    /** All clients begin on the first node, so that a rolling restart disconnects them from each node in turn. */
    private MqttClientBuilder builder(String id) {
        var attempt = new AtomicInteger();
        return MqttClient.builder().identifier(id).serverAddress(node(0)).automaticReconnectWithDefaultConfig()
            .addDisconnectedListener(context -> context.getReconnector().transportConfig()
                .serverAddress(node(attempt.incrementAndGet())).applyTransportConfig());
    }

    private InetSocketAddress node(int attempt) {
        String[] address = addresses.get(attempt % addresses.size()).split(":");
        return new InetSocketAddress(address[0], Integer.parseInt(address[1]));
    }
}
