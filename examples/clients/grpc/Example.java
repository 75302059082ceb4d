package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.PushConsumer;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.Message;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.apis.producer.Transaction;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;

/** Sends and consumes each type of message once. See docs/develop/grpc.md. */
public final class Example {
  private static final String ENDPOINTS =
      System.getenv().getOrDefault("ROCKETMQ_ENDPOINTS", "127.0.0.1:30901");
  private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();
  private static final Set<String> RECEIVED = ConcurrentHashMap.newKeySet();
  private static final CountDownLatch REMAINING = new CountDownLatch(7);
  /** Stands for the application's database. */
  private static final Set<String> PAYMENTS = ConcurrentHashMap.newKeySet();

  public static void main(String[] args) throws Exception {
    ClientConfiguration configuration = ClientConfiguration.newBuilder()
        .setEndpoints(ENDPOINTS)
        .enableSsl(false)
        .setRequestTimeout(Duration.ofSeconds(10))
        .build();

    Producer producer = PROVIDER.newProducerBuilder()
        .setClientConfiguration(configuration)
        .setTopics("GrpcEvents", "GrpcOrders", "GrpcReminders", "GrpcPayments")
        .setMaxAttempts(5)
        .setTransactionChecker(message -> PAYMENTS.containsAll(message.getKeys())
            ? TransactionResolution.COMMIT
            : TransactionResolution.ROLLBACK)
        .build();

    PushConsumer events = PROVIDER.newPushConsumerBuilder()
        .setClientConfiguration(configuration)
        .setConsumerGroup("grpc-events")
        .setSubscriptionExpressions(Map.of(
            "GrpcEvents", FilterExpression.SUB_ALL,
            "GrpcReminders", FilterExpression.SUB_ALL,
            "GrpcPayments", FilterExpression.SUB_ALL))
        .setMessageListener(
            message -> process(message) ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE)
        .build();

    producer.send(message("GrpcEvents", "hello").setTag("greeting").setKeys("event-1").build());
    producer.send(message("GrpcEvents", "flaky").build());

    for (String step : List.of("created", "paid", "shipped")) {
      producer.send(message("GrpcOrders", step).setMessageGroup("order-42").build());
    }

    long dueMs = System.currentTimeMillis() + 2_000;
    producer.send(message("GrpcReminders", "delayed").setDeliveryTimestamp(dueMs).build());

    pay(producer, "rolled back", false);
    pay(producer, "committed", true);

    SimpleConsumer orders = PROVIDER.newSimpleConsumerBuilder()
        .setClientConfiguration(configuration)
        .setConsumerGroup("grpc-orders")
        .setSubscriptionExpressions(Map.of("GrpcOrders", FilterExpression.SUB_ALL))
        .setAwaitDuration(Duration.ofSeconds(5))
        .build();
    while (!RECEIVED.contains("shipped")) {
      Set<String> failedGroups = new HashSet<>();
      for (MessageView message : orders.receive(16, Duration.ofSeconds(30))) {
        String group = message.getMessageGroup().orElse("");
        if (!failedGroups.contains(group) && process(message)) orders.ack(message);
        else failedGroups.add(group);
      }
    }

    REMAINING.await();
    orders.close();
    events.close();
    producer.close();
    // The client's idle threads would delay the exit.
    System.exit(0);
  }

  private static MessageBuilder message(String topic, String body) {
    return PROVIDER.newMessageBuilder().setTopic(topic).setBody(body.getBytes(UTF_8));
  }

  private static void pay(Producer producer, String body, boolean succeeds) throws Exception {
    String key = body.replace(' ', '-');
    Message payment = message("GrpcPayments", body).setKeys(key).build();
    Transaction transaction = producer.beginTransaction();
    producer.send(payment, transaction);
    if (succeeds) {
      PAYMENTS.add(key);
      transaction.commit();
    } else {
      transaction.rollback();
    }
  }

  /** Idempotent. Fails the first delivery of "flaky", to show a retry. */
  private static boolean process(MessageView message) {
    String body = UTF_8.decode(message.getBody()).toString();
    if (body.equals("flaky") && message.getDeliveryAttempt() == 1) {
      System.out.println("failed " + body);
      return false;
    }
    if (RECEIVED.add(body)) {
      System.out.println("received " + body);
      REMAINING.countDown();
    }
    return true;
  }
}
