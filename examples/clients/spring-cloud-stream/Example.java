package example;

import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.function.Consumer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cloud.stream.function.StreamBridge;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.messaging.support.MessageBuilder;
import org.springframework.stereotype.Component;

/** Sends and consumes each type of message once. See docs/develop/spring-cloud-stream.md. */
@SpringBootApplication
public class Example {
  private static final Set<String> RECEIVED = ConcurrentHashMap.newKeySet();
  private static final CountDownLatch REMAINING = new CountDownLatch(7);
  private static final Set<String> FAILED = ConcurrentHashMap.newKeySet();
  /** Stands for the application's database. */
  private static final Set<String> PAYMENTS = ConcurrentHashMap.newKeySet();

  public static void main(String[] args) throws Exception {
    ConfigurableApplicationContext context = SpringApplication.run(Example.class, args);
    StreamBridge bridge = context.getBean(StreamBridge.class);

    bridge.send("event", MessageBuilder.withPayload("hello").build());
    bridge.send("event", MessageBuilder.withPayload("flaky").build());

    for (String step : List.of("created", "paid", "shipped")) {
      bridge.send("order", MessageBuilder.withPayload(step).setHeader("orderId", 42).build());
    }

    bridge.send("event", MessageBuilder.withPayload("delayed").setHeader("DELAY", 1).build());

    pay(bridge, "rolled back", "payment-1", false);
    pay(bridge, "committed", "payment-2", true);

    REMAINING.await();
    System.exit(SpringApplication.exit(context));
  }

  private static void pay(StreamBridge bridge, String body, String id, boolean succeeds) {
    bridge.send("payment", MessageBuilder.withPayload(body)
        .setHeader("paymentId", id)
        .setHeader("TRANSACTIONAL_ARGS", succeeds)
        .build());
  }

  @Bean
  Consumer<String> events() {
    return Example::process;
  }

  @Bean
  Consumer<String> orders() {
    return Example::process;
  }

  @Component("payments")
  static class Payments implements TransactionListener {
    @Override
    public LocalTransactionState executeLocalTransaction(Message message, Object succeeds) {
      if ((Boolean) succeeds) PAYMENTS.add(message.getUserProperty("paymentId"));
      return outcomeOf(message);
    }

    @Override
    public LocalTransactionState checkLocalTransaction(MessageExt message) {
      return outcomeOf(message);
    }

    private LocalTransactionState outcomeOf(Message message) {
      return PAYMENTS.contains(message.getUserProperty("paymentId"))
          ? LocalTransactionState.COMMIT_MESSAGE
          : LocalTransactionState.ROLLBACK_MESSAGE;
    }
  }

  /** Idempotent. Fails the first delivery of "flaky", to show a retry. */
  private static void process(String body) {
    if (body.equals("flaky") && FAILED.add(body)) {
      System.out.println("failed " + body);
      throw new IllegalStateException("try again later");
    }
    if (RECEIVED.add(body)) {
      System.out.println("received " + body);
      REMAINING.countDown();
    }
  }
}
