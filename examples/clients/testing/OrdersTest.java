package example;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;

import org.apache.rocketmq.client.consumer.DefaultLitePullConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** An application test with its own broker. Run it with `mvn test`. */
class OrdersTest {
  @RegisterExtension
  static final RingLedgerBroker BROKER = new RingLedgerBroker("--topic=orders", "--group=billing");

  @Test
  void billingReceivesLargeOrders() throws Exception {
    var producer = new DefaultMQProducer("shop");
    producer.setNamesrvAddr(BROKER.nameServer());
    var consumer = new DefaultLitePullConsumer("billing");
    consumer.setNamesrvAddr(BROKER.nameServer());
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.subscribe("orders", MessageSelector.bySql("amount > 100"));
    try {
      producer.start();
      var queue = producer.fetchPublishMessageQueues("orders").get(0);
      for (var amount : new String[] {"5", "500"}) {
        var message = new Message("orders", amount.getBytes(UTF_8));
        message.putUserProperty("amount", amount);
        producer.send(message, queue, 30_000);
      }
      consumer.start();
      assertEquals("500", new String(consumer.poll(90_000).get(0).getBody(), UTF_8));
    } finally {
      consumer.shutdown();
      producer.shutdown();
    }
  }
}
