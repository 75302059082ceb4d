package example;

import static org.junit.jupiter.api.Assertions.assertEquals;

import com.jayway.jsonpath.JsonPath;
import java.time.Duration;
import java.util.List;
import org.apache.rocketmq.spring.core.RocketMQTemplate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.test.context.DynamicPropertyRegistry;
import org.springframework.test.context.DynamicPropertySource;

/** The base of two test classes, which share a Spring context and a broker. Run `mvn test`. */
@SpringBootTest(
    properties = {
      "rocketmq.producer.group=shop",
      "rocketmq.producer.send-message-timeout=30000",
      "logging.level.root=error"
    })
abstract class ShopTest {
  @RegisterExtension static final RingLedgerBroker BROKER = new RingLedgerBroker();

  @DynamicPropertySource
  static void connect(DynamicPropertyRegistry registry) {
    registry.add("rocketmq.name-server", BROKER::nameServer);
  }

  @Autowired RocketMQTemplate template;
  private long startNanos;

  @BeforeEach
  void noteStart() {
    startNanos = System.nanoTime();
  }

  @AfterEach
  void printDuration(TestInfo test) {
    var tookMs = (System.nanoTime() - startNanos) / 1_000_000;
    System.out.println(test.getDisplayName() + " took " + tookMs + " ms");
  }
}

class UnpaidOrderTest extends ShopTest {
  @Test
  void cancelsAfter30Minutes(@Autowired Shop.Canceller canceller) {
    template.syncSendDelayTimeSeconds("unpaid", "order 42", 30 * 60);
    BROKER.advanceTime(Duration.ofMinutes(25));
    BROKER.waitUntilConsumed("canceller");
    assertEquals(List.of(), canceller.cancelled);

    BROKER.advanceTime(Duration.ofMinutes(5));
    BROKER.waitUntilConsumed("canceller");
    assertEquals(List.of("order 42"), canceller.cancelled);
  }
}

class FailingPaymentTest extends ShopTest {
  @Test
  void givesUpAfter16Retries(@Autowired Shop.Bank bank) {
    template.syncSend("payments", "payment 7");
    BROKER.waitUntilConsumed("bank", "advance");
    assertEquals(17, bank.attempts.get());
    List<String> dead = JsonPath.read(BROKER.messages("payments", "dead"), "$[*].body");
    assertEquals(List.of("payment 7"), dead);
  }
}
