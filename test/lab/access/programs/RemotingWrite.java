import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.message.Message;

/** Runs the attempts on standard input with RocketMQ's Java client, 4.9 or 5. See ../clients.go for the format. */
public class RemotingWrite {
    public static void main(String[] args) throws Exception {
        System.setProperty("com.rocketmq.remoting.client.connect.timeout", "60000");
        for (String line : new String(System.in.readAllBytes()).split("\n")) {
            String[] t = line.split("\t");
            System.out.println("= " + write(args[0], t[0], t[1], t[2].equals("true"), t[4], t[5]));
        }
        System.exit(0); // client threads would keep the process alive
    }

    /** Queries the route first, because a send hides the cause of a failed route lookup. */
    static int write(String user, String message, String address, boolean tls, String secret, String topic) throws Exception {
        DefaultMQProducer producer = new DefaultMQProducer("producers", secret.isEmpty() ? null : new AclClientRPCHook(new SessionCredentials(user, secret)));
        producer.setNamesrvAddr(address);
        producer.setUseTLS(tls);
        producer.setSendMsgTimeout(60_000);
        producer.setMqClientApiTimeout(60_000);
        producer.start();
        try {
            var api = producer.getDefaultMQProducerImpl().getMqClientFactory().getMQClientAPIImpl();
            api.getTopicRouteInfoFromNameServer(topic, 60_000);
            producer.send(new Message(topic, message.getBytes()));
            return 0;
        } catch (MQBrokerException e) {
            return e.getResponseCode();
        } catch (MQClientException e) {
            return e.getResponseCode();
        } finally {
            producer.shutdown();
        }
    }
}
