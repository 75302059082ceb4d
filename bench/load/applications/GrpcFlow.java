import java.time.Duration;
import java.util.*;
import java.util.function.Consumer;
import org.apache.rocketmq.client.apis.*;
import org.apache.rocketmq.client.apis.consumer.*;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.java.message.MessageViewImpl;

/** The flow with rocketmq-client-java. The address is the endpoint. */
public final class GrpcFlow extends Flow {
  private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();
  private ClientConfiguration configuration;
  private Producer producer;

  public static void main(String[] args) {
    new GrpcFlow().run(args);
  }

  @Override
  void connect(String address, boolean isSecure, String[] keys) throws Exception {
    ClientConfigurationBuilder builder = ClientConfiguration.newBuilder()
        .setEndpoints(address).enableSsl(isSecure).setRequestTimeout(Duration.ofSeconds(30));
    if (keys.length > 0) {
      builder.setCredentialProvider(new StaticSessionCredentialsProvider(keys[0], keys[1]));
    }
    configuration = builder.build();
    producer = PROVIDER.newProducerBuilder().setClientConfiguration(configuration)
        .setTopics(topics).build();
  }

  @Override
  void consume(String group) throws Exception {
    Map<String, FilterExpression> filters = new HashMap<>();
    for (String topic : topics) filters.put(topic, FilterExpression.SUB_ALL);
    PROVIDER.newPushConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup(group)
        .setSubscriptionExpressions(filters)
        .setMessageListener((message) -> {
          // The messages of one receive have the same pop time in their handles.
          String popTime = ((MessageViewImpl) message).getReceiptHandle().split(" ", 3)[1];
          receives.add(group + message.getTopic() + popTime);
          onMessage(message.getBody());
          return ConsumeResult.SUCCESS;
        }).build();
  }

  @Override
  void send(String topic, byte[] body, Consumer<Throwable> onResult) {
    producer.sendAsync(PROVIDER.newMessageBuilder().setTopic(topic).setBody(body).build())
        .whenComplete((receipt, error) -> onResult.accept(error));
  }
}
