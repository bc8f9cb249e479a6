import java.time.Duration;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;

/** Runs the attempts on standard input with RocketMQ's Java gRPC client. See ../clients.go for the format. */
public class GrpcWrite {
    static final ClientServiceProvider provider = ClientServiceProvider.loadService();
    static final Pattern CODE = Pattern.compile("response-code=(\\d+)");

    public static void main(String[] args) throws Exception {
        for (String line : new String(System.in.readAllBytes()).split("\n")) {
            String[] t = line.split("\t");
            System.out.println("= " + write(args[0], t[0], t[1], t[2].equals("true"), t[4], t[5]));
        }
        System.exit(0); // client threads would keep the process alive
    }

    static int write(String user, String message, String address, boolean tls, String secret, String topic) {
        var config = ClientConfiguration.newBuilder().setEndpoints(address).enableSsl(tls).setRequestTimeout(Duration.ofSeconds(60));
        if (!secret.isEmpty()) {
            config.setCredentialProvider(new StaticSessionCredentialsProvider(user, secret));
        }
        try (var producer = provider.newProducerBuilder().setClientConfiguration(config.build()).build()) {
            producer.send(provider.newMessageBuilder().setTopic(topic).setBody(message.getBytes()).build());
            return 0;
        } catch (Exception e) {
            for (Throwable cause = e; cause != null; cause = cause.getCause()) {
                Matcher code = CODE.matcher(String.valueOf(cause.getMessage()));
                if (code.find()) {
                    return Integer.parseInt(code.group(1));
                }
            }
            return -1;
        }
    }
}
