package example;

import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.rocketmq.spring.annotation.RocketMQMessageListener;
import org.apache.rocketmq.spring.core.RocketMQListener;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.stereotype.Component;

/** The Spring Boot application under test. */
@SpringBootApplication
class Shop {
  @Component
  @RocketMQMessageListener(topic = "unpaid", consumerGroup = "canceller")
  static class Canceller implements RocketMQListener<String> {
    final List<String> cancelled = new CopyOnWriteArrayList<>();

    @Override
    public void onMessage(String order) {
      cancelled.add(order);
    }
  }

  @Component
  @RocketMQMessageListener(topic = "payments", consumerGroup = "bank")
  static class Bank implements RocketMQListener<String> {
    final AtomicInteger attempts = new AtomicInteger();

    @Override
    public void onMessage(String payment) {
      attempts.incrementAndGet();
      throw new IllegalStateException("the bank is offline");
    }
  }
}
