package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.spring.annotation.ConsumeMode;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.annotation.RocketMQTransactionListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.apache.rocketmq.spring.core.RocketMQLocalTransactionListener;
import org.apache.rocketmq.spring.core.RocketMQLocalTransactionState;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.messaging.Message;
import org.springframework.messaging.MessagingException;
import org.springframework.messaging.support.MessageBuilder;
import org.springframework.stereotype.Component;

/** Sends and consumes each type of message once. See docs/develop/spring.md. */
@SpringBootApplication
public class Example {
  private static final Set<String> RECEIVED = ConcurrentHashMap.newKeySet();
  private static final CountDownLatch REMAINING = new CountDownLatch(7);
  /** Stands for the application's database. */
  private static final Set<Object> PAYMENTS = ConcurrentHashMap.newKeySet();

  public static void main(String[] args) throws InterruptedException {
    ConfigurableApplicationContext context = SpringApplication.run(Example.class, args);
    RocketMQTemplate template = context.getBean(RocketMQTemplate.class);

    withRetries(() -> template.syncSend("SpringEvents:greeting", "hello"));
    withRetries(() -> template.syncSend("SpringEvents", "flaky"));

    for (String step : List.of("created", "paid", "shipped")) {
      withRetries(() -> template.syncSendOrderly("SpringOrders", step, "order-42"));
    }

    withRetries(() -> template.syncSendDelayTimeSeconds("SpringEvents", "delayed", 2));

    template.sendMessageInTransaction("SpringEvents", payment("rolled back", "payment-1"), false);
    template.sendMessageInTransaction("SpringEvents", payment("committed", "payment-2"), true);

    REMAINING.await();
    System.exit(SpringApplication.exit(context));
  }

  private static void withRetries(Runnable send) throws InterruptedException {
    long deadlineMs = System.currentTimeMillis() + 40_000;
    while (true) {
      try {
        send.run();
        return;
      } catch (MessagingException error) {
        if (System.currentTimeMillis() > deadlineMs) throw error;
        Thread.sleep(200);
      }
    }
  }

  private static Message<String> payment(String body, String id) {
    return MessageBuilder.withPayload(body).setHeader("paymentId", id).build();
  }

  @Component
  @RocketMQMessageListener(
      topic = "SpringEvents", consumerGroup = "spring-events", maxReconsumeTimes = 5)
  static class Events implements RocketMQListener<MessageExt> {
    @Override
    public void onMessage(MessageExt message) {
      process(message);
    }
  }

  @Component
  @RocketMQMessageListener(
      topic = "SpringOrders", consumerGroup = "spring-orders", consumeMode = ConsumeMode.ORDERLY)
  static class Orders implements RocketMQListener<MessageExt> {
    @Override
    public void onMessage(MessageExt message) {
      process(message);
    }
  }

  @RocketMQTransactionListener
  static class Payments implements RocketMQLocalTransactionListener {
    @Override
    public RocketMQLocalTransactionState executeLocalTransaction(Message message, Object succeeds) {
      if ((Boolean) succeeds) PAYMENTS.add(message.getHeaders().get("paymentId"));
      return checkLocalTransaction(message);
    }

    @Override
    public RocketMQLocalTransactionState checkLocalTransaction(Message message) {
      return PAYMENTS.contains(message.getHeaders().get("paymentId"))
          ? RocketMQLocalTransactionState.COMMIT
          : RocketMQLocalTransactionState.ROLLBACK;
    }
  }

  /** Idempotent. Fails the first delivery of "flaky", to show a retry. */
  private static void process(MessageExt message) {
    String body = new String(message.getBody(), UTF_8);
    if (body.equals("flaky") && message.getReconsumeTimes() == 0) {
      System.out.println("failed " + body);
      throw new IllegalStateException("try again later");
    }
    if (RECEIVED.add(body)) {
      System.out.println("received " + body);
      REMAINING.countDown();
    }
  }
}
