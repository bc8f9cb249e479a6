import java.util.Map;
import java.util.TreeMap;

/**
 * Driver for RocketMQ's Java client, versions 4.9 and 5. Arguments: CASE NAMESERVER TOPIC GROUP ...
 * Messages are JSON lines. Each result is a tab-separated line: "=", name, value.
 */
public class RocketClient {
    interface Story {
        void tell(Stage stage, String[] more) throws Exception;
    }

    static final Map<String, Story> stories = new TreeMap<>();

    static {
        stories.put("send", Basics::send);
        stories.put("signed", Signing::signed);
        stories.put("push", Basics::push);
        stories.put("lite-pull", Basics::litePull);
        stories.put("sends", Sending::sends);
        stories.put("request", Sending::request);
        stories.put("transactions", Sending::transactions);
        stories.put("pull", Consuming::pull);
        stories.put("broadcast", Consuming::broadcast);
        stories.put("progress", Consuming::progress);
        stories.put("reset", Consuming::reset);
        stories.put("retry", Failing::retry);
        stories.put("orderly", Failing::orderly);
        stories.put("delay", Later::delay);
        stories.put("properties", Later::properties);
        stories.put("recall", Later::recall);
        stories.put("find", Finding::find);
        stories.put("namespaces", Naming::namespaces);
        stories.put("sql", Filtering::sql);
        stories.put("trace", Finding::trace);
        stories.put("pop", Popping::pop);
        stories.put("pop-kinds", PopKinds::kinds);
        stories.put("pop-worker", PopKinds::worker);
    }

    public static void main(String[] args) {
        try {
            Stage stage = new Stage(args[1], args[2], args[3]);
            String[] more = java.util.Arrays.copyOfRange(args, 4, args.length);
            stories.get(args[0]).tell(stage, more);
        } catch (Throwable e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0); // client threads would keep the process alive
    }
}
