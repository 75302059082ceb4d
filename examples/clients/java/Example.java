package example;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.exception.MQBrokerException;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.client.producer.selector.SelectMessageQueueByHash;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.exception.RemotingException;

/** Sends and consumes each type of message once. See docs/develop/java.md. */
public final class Example {
  private static final String NAME_SERVERS =
      System.getenv().getOrDefault("NAMESRV_ADDR", "127.0.0.1:9876");
  private static final Set<String> RECEIVED = ConcurrentHashMap.newKeySet();
  private static final CountDownLatch REMAINING = new CountDownLatch(7);
  /** Stands for the application's database. */
  private static final Set<String> PAYMENTS = ConcurrentHashMap.newKeySet();

  public static void main(String[] args) throws Exception {
    DefaultMQPushConsumer events = consumeEvents();
    DefaultMQPushConsumer orders = consumeOrders();

    DefaultMQProducer producer = new DefaultMQProducer("java-producer");
    producer.setNamesrvAddr(NAME_SERVERS);
    producer.setSendMsgTimeout(10_000);
    producer.start();

    Message hello = new Message("JavaEvents", "greeting", "event-1", "hello".getBytes(UTF_8));
    withRetries(() -> producer.send(hello));

    Message flaky = new Message("JavaEvents", "flaky".getBytes(UTF_8));
    withRetries(() -> producer.send(flaky));

    for (String step : List.of("created", "paid", "shipped")) {
      Message message = new Message("JavaOrders", step.getBytes(UTF_8));
      withRetries(() -> producer.send(message, new SelectMessageQueueByHash(), "order-42"));
    }

    Message delayed = new Message("JavaEvents", "delayed".getBytes(UTF_8));
    delayed.setDeliverTimeMs(System.currentTimeMillis() + 2_000);
    withRetries(() -> producer.send(delayed));

    TransactionMQProducer payments = transactionProducer();
    payments.sendMessageInTransaction(payment("rolled back"), false);
    payments.sendMessageInTransaction(payment("committed"), true);

    REMAINING.await();
    payments.shutdown();
    producer.shutdown();
    orders.shutdown();
    events.shutdown();
    // The client's idle threads would delay the exit.
    System.exit(0);
  }

  private static <T> T withRetries(Callable<T> send) throws Exception {
    long deadlineMs = System.currentTimeMillis() + 40_000;
    while (true) {
      try {
        return send.call();
      } catch (RemotingException | MQBrokerException | MQClientException error) {
        if (System.currentTimeMillis() > deadlineMs) throw error;
        Thread.sleep(200);
      }
    }
  }

  private static DefaultMQPushConsumer consumeEvents() throws MQClientException {
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer("java-events");
    consumer.setNamesrvAddr(NAME_SERVERS);
    consumer.subscribe("JavaEvents", "*");
    consumer.setMaxReconsumeTimes(5);
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) ->
        messages.stream().allMatch(Example::process)
            ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS
            : ConsumeConcurrentlyStatus.RECONSUME_LATER);
    consumer.start();
    return consumer;
  }

  private static DefaultMQPushConsumer consumeOrders() throws MQClientException {
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer("java-orders");
    consumer.setNamesrvAddr(NAME_SERVERS);
    consumer.subscribe("JavaOrders", "*");
    consumer.registerMessageListener((MessageListenerOrderly) (messages, context) ->
        messages.stream().allMatch(Example::process)
            ? ConsumeOrderlyStatus.SUCCESS
            : ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT);
    consumer.start();
    return consumer;
  }

  private static TransactionMQProducer transactionProducer() throws MQClientException {
    TransactionMQProducer payments = new TransactionMQProducer("java-payments");
    payments.setNamesrvAddr(NAME_SERVERS);
    payments.setSendMsgTimeout(10_000);
    payments.setTransactionListener(new TransactionListener() {
      @Override
      public LocalTransactionState executeLocalTransaction(Message message, Object succeeds) {
        if ((Boolean) succeeds) PAYMENTS.add(message.getKeys());
        return outcomeOf(message);
      }

      @Override
      public LocalTransactionState checkLocalTransaction(MessageExt message) {
        return outcomeOf(message);
      }

      private LocalTransactionState outcomeOf(Message message) {
        return PAYMENTS.contains(message.getKeys())
            ? LocalTransactionState.COMMIT_MESSAGE
            : LocalTransactionState.ROLLBACK_MESSAGE;
      }
    });
    payments.start();
    return payments;
  }

  private static Message payment(String body) {
    return new Message("JavaEvents", "payment", body.replace(' ', '-'), body.getBytes(UTF_8));
  }

  /** Idempotent. Fails the first delivery of "flaky", to show a retry. */
  private static boolean process(MessageExt message) {
    String body = new String(message.getBody(), UTF_8);
    if (body.equals("flaky") && message.getReconsumeTimes() == 0) {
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
