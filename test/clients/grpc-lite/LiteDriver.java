import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.ConsumeResultSuspend;
import org.apache.rocketmq.client.apis.consumer.LitePushConsumer;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;

/**
 * Lite topics with the Java client that speaks gRPC. Commands and responses are those of GrpcDriver.
 */
public final class LiteDriver {
  private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();

  private final ClientConfiguration configuration;
  private final Map<String, LitePushConsumer> consumers = new ConcurrentHashMap<>();
  private Producer producer;

  private LiteDriver(String endpoint) {
    configuration =
        ClientConfiguration.newBuilder()
            .setEndpoints(endpoint)
            .enableSsl(false)
            .setRequestTimeout(Duration.ofSeconds(20))
            .build();
  }

  public static void main(String[] args) throws Exception {
    LiteDriver driver = new LiteDriver(args[0]);
    BufferedReader in =
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      String[] words = line.trim().split(" ");
      Map<String, String> values = new HashMap<>();
      for (int i = 2; i < words.length; i++) {
        int equals = words[i].indexOf('=');
        values.put(words[i].substring(0, equals), words[i].substring(equals + 1));
      }
      String end = "}";
      try {
        driver.run(words[1], values);
      } catch (Throwable error) {
        error.printStackTrace();
        end = ",\"error\":\"" + String.valueOf(error).replaceAll("[\\p{Cntrl}\"\\\\]", " ") + "\"}";
      }
      say("{\"id\":\"" + words[0] + "\"" + end);
    }
    // The test has ended: do not spend time on closing.
    Runtime.getRuntime().halt(0);
  }

  private void run(String command, Map<String, String> values) throws Exception {
    switch (command) {
      case "send":
        send(values);
        break;
      case "consume":
        consume(values);
        break;
      case "subscribe":
        consumers.get(values.get("group")).subscribeLite(values.get("lite"));
        break;
      case "unsubscribe":
        consumers.get(values.get("group")).unsubscribeLite(values.get("lite"));
        break;
      default:
        throw new IllegalArgumentException("no command " + command);
    }
  }

  private void send(Map<String, String> values) throws Exception {
    String topic = values.get("topic");
    if (producer == null) {
      producer =
          PROVIDER.newProducerBuilder()
              .setClientConfiguration(configuration)
              .setTopics(topic)
              .build();
    }
    producer.send(
        PROVIDER.newMessageBuilder()
            .setTopic(topic)
            .setLiteTopic(values.get("lite"))
            .setKeys(values.get("key"))
            .setBody(values.get("key").getBytes(StandardCharsets.UTF_8))
            .build());
  }

  /** Puts each lite topic off once, for `suspendMs`, if that is not 0. */
  private void consume(Map<String, String> values) throws Exception {
    String group = values.get("group");
    long suspendMs = Long.parseLong(values.getOrDefault("suspendMs", "0"));
    Set<String> suspended = ConcurrentHashMap.newKeySet();
    consumers.put(
        group,
        PROVIDER.newLitePushConsumerBuilder()
            .setClientConfiguration(configuration)
            .setConsumerGroup(group)
            .bindTopic(values.get("topic"))
            .setMessageListener(
                message -> {
                  report(group, message);
                  boolean isFirst = suspended.add(message.getLiteTopic().orElse(""));
                  return suspendMs > 0 && isFirst
                      ? ConsumeResultSuspend.of(Duration.ofMillis(suspendMs))
                      : ConsumeResult.SUCCESS;
                })
            .build());
  }

  private static void report(String group, MessageView message) {
    say(
        "{\"event\":\"got\",\"member\":\"" + group + "\",\"topic\":\""
            + message.getLiteTopic().orElse("")
            + "\",\"key\":\"" + message.getKeys().iterator().next()
            + "\",\"times\":" + (message.getDeliveryAttempt() - 1) + "}");
  }

  private static synchronized void say(String line) {
    System.out.println(line);
    System.out.flush();
  }
}
