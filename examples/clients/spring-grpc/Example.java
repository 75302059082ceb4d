package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import org.apache.rocketmq.client.annotation.RocketMQMessageListener;
import org.apache.rocketmq.client.annotation.RocketMQTransactionListener;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Transaction;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;
import org.apache.rocketmq.client.core.RocketMQClientTemplate;
import org.apache.rocketmq.client.core.RocketMQListener;
import org.apache.rocketmq.client.core.RocketMQTransactionChecker;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.stereotype.Component;

/** Sends and consumes each type of message once. See docs/develop/spring-grpc.md. */
@SpringBootApplication
public class Example {
  private static final Set<String> RECEIVED = ConcurrentHashMap.newKeySet();
  private static final CountDownLatch REMAINING = new CountDownLatch(7);
  /** Stands for the application's database. */
  private static final Set<String> PAYMENTS = ConcurrentHashMap.newKeySet();

  public static void main(String[] args) throws Exception {
    ConfigurableApplicationContext context = SpringApplication.run(Example.class, args);
    RocketMQClientTemplate template = context.getBean(RocketMQClientTemplate.class);

    template.syncSendNormalMessage("BootEvents:greeting", "hello");
    template.syncSendNormalMessage("BootEvents", "flaky");
    for (String step : List.of("created", "paid", "shipped")) {
      template.syncSendFifoMessage("BootOrders", step, "order-42");
    }
    template.syncSendDelayMessage("BootReminders", "delayed", Duration.ofSeconds(2));

    pay(template, "rolled back", false);
    pay(template, "committed", true);

    REMAINING.await();
    System.exit(SpringApplication.exit(context));
  }

  private static void pay(RocketMQClientTemplate template, String payment, boolean succeeds)
      throws ClientException {
    Transaction transaction =
        template.sendMessageInTransaction("BootPayments", payment).getTransaction();
    if (succeeds) {
      PAYMENTS.add(payment);
      transaction.commit();
    } else {
      transaction.rollback();
    }
  }

  @RocketMQTransactionListener
  static class Checker implements RocketMQTransactionChecker {
    @Override
    public TransactionResolution check(MessageView message) {
      return PAYMENTS.contains(UTF_8.decode(message.getBody()).toString())
          ? TransactionResolution.COMMIT
          : TransactionResolution.ROLLBACK;
    }
  }

  abstract static class Listener implements RocketMQListener {
    @Override
    public ConsumeResult consume(MessageView message) {
      return process(message) ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE;
    }
  }

  @Component
  @RocketMQMessageListener(
      topic = "BootEvents", consumerGroup = "boot-events", tag = "*", requestTimeout = 10)
  static class Events extends Listener {}

  @Component
  @RocketMQMessageListener(
      topic = "BootOrders", consumerGroup = "boot-orders", tag = "*", requestTimeout = 10)
  static class Orders extends Listener {}

  @Component
  @RocketMQMessageListener(
      topic = "BootReminders", consumerGroup = "boot-reminders", tag = "*", requestTimeout = 10)
  static class Reminders extends Listener {}

  @Component
  @RocketMQMessageListener(
      topic = "BootPayments", consumerGroup = "boot-payments", tag = "*", requestTimeout = 10)
  static class Payments extends Listener {}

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
