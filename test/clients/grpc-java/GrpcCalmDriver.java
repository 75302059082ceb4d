import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import org.apache.rocketmq.client.apis.*;
import org.apache.rocketmq.client.apis.consumer.*;
import org.apache.rocketmq.client.apis.message.*;
import org.apache.rocketmq.client.apis.producer.Producer;

/** The application of test/calm/programs.ts, with TLS. */
public final class GrpcCalmDriver {
  private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();
  private static ClientConfiguration configuration;
  private static Producer producer;

  public static void main(String[] args) throws Exception {
    var builder = ClientConfiguration.newBuilder().setEndpoints(args[0]).enableSsl(true);
    String accessKey = System.getenv("ROCKETMQ_ACCESS_KEY");
    if (!accessKey.isEmpty()) {
      builder.setCredentialProvider(
          new StaticSessionCredentialsProvider(accessKey, System.getenv("ROCKETMQ_SECRET_KEY")));
    }
    configuration = builder.build();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      String error = "";
      try {
        if (words[1].equals("send")) send(words[2], words[3].equals("ordered"), words[4]);
        else consume(words[2], words[4]);
      } catch (Exception failure) {
        failure.printStackTrace();
        error = ",\"error\":\"" + failure.toString().replaceAll("[\\p{Cntrl}\"\\\\]", " ") + "\"";
      }
      System.out.println("{\"id\":\"" + words[0] + "\"" + error + "}");
    }
    Runtime.getRuntime().halt(0);
  }

  private static void send(String topic, boolean isOrdered, String body) throws Exception {
    if (producer == null) producer = PROVIDER.newProducerBuilder().setClientConfiguration(configuration).setTopics(topic).build();
    MessageBuilder message = PROVIDER.newMessageBuilder().setTopic(topic).setBody(body.getBytes());
    if (isOrdered) message.setMessageGroup("key");
    producer.send(message.build());
  }

  private static void consume(String topic, String group) throws Exception {
    PROVIDER.newPushConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup(group)
        .setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL))
        .setMessageListener((message) -> work(group, message)).build();
  }

  private static ConsumeResult work(String group, MessageView message) {
    String body = StandardCharsets.UTF_8.decode(message.getBody()).toString();
    System.out.println("{\"event\":\"got\",\"member\":\"" + group + "\",\"key\":\"" + body + "\"}");
    try {
      Thread.sleep(Long.parseLong(body.split(":")[1]));
      return ConsumeResult.SUCCESS;
    } catch (InterruptedException error) {
      return ConsumeResult.FAILURE;
    }
  }
}
