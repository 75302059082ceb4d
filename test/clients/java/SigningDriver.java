import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultMQPullConsumer;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageQueue;
import org.apache.rocketmq.remoting.RPCHook;

/**
 * The real Java client of a user. Reads lines `id command name=value …` and responds to each with a
 * line of JSON. Every command has a client of its own.
 */
public final class SigningDriver {
  private static final int LIMIT_SECONDS = 60;
  private static int clients = 0;

  private SigningDriver() {}

  public static void main(String[] args) throws Exception {
    PrintStream out = new PrintStream(System.out, true, StandardCharsets.UTF_8);
    BufferedReader in =
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      String[] words = line.trim().split(" ");
      Map<String, String> values = new HashMap<>();
      for (int i = 2; i < words.length; i++) {
        int equals = words[i].indexOf('=');
        values.put(words[i].substring(0, equals), words[i].substring(equals + 1));
      }
      String result;
      try {
        result = "\"count\":" + run(words[1], values, args[0]);
      } catch (Exception error) {
        String text = (error + " because of " + error.getCause()).replaceAll("[\"\\\\\\p{Cntrl}]", " ");
        result = "\"error\":\"" + text + "\"";
      }
      out.println("{\"id\":\"" + words[0] + "\"," + result + "}");
    }
    Runtime.getRuntime().halt(0);
  }

  private static int run(String command, Map<String, String> values, String nameServer)
      throws Exception {
    String user = values.getOrDefault("user", "");
    RPCHook hook =
        user.isEmpty()
            ? null
            : new AclClientRPCHook(new SessionCredentials(user, values.get("secret")));
    switch (command) {
      case "send":
        return send(hook, values, nameServer);
      case "pull":
        return pull(hook, values, nameServer);
      default:
        return listen(hook, values, nameServer);
    }
  }

  private static int send(RPCHook hook, Map<String, String> values, String nameServer)
      throws Exception {
    DefaultMQProducer producer = new DefaultMQProducer("signing-producers", hook);
    producer.setNamesrvAddr(nameServer);
    producer.setInstanceName("producer-" + ++clients);
    producer.setRetryTimesWhenSendFailed(0);
    producer.start();
    try {
      int count = Integer.parseInt(values.get("count"));
      for (int i = 0; i < count; i++) {
        producer.send(new Message(values.get("topic"), ("message " + i).getBytes()), 10_000);
      }
      return count;
    } finally {
      producer.shutdown();
    }
  }

  /** Asks the first queue for messages, once. */
  private static int pull(RPCHook hook, Map<String, String> values, String nameServer)
      throws Exception {
    DefaultMQPullConsumer consumer = new DefaultMQPullConsumer(values.get("group"), hook);
    consumer.setNamesrvAddr(nameServer);
    consumer.setInstanceName("puller-" + ++clients);
    consumer.start();
    try {
      MessageQueue queue =
          consumer.fetchSubscribeMessageQueues(values.get("topic")).iterator().next();
      return consumer.pull(queue, "*", 0, 32).getMsgFoundList() == null ? 0 : 1;
    } finally {
      consumer.shutdown();
    }
  }

  /** Returns when the group has got that many messages. */
  private static int listen(RPCHook hook, Map<String, String> values, String nameServer)
      throws Exception {
    int count = Integer.parseInt(values.get("count"));
    CountDownLatch missing = new CountDownLatch(count);
    DefaultMQPushConsumer consumer =
        new DefaultMQPushConsumer(values.get("group"), hook, new AllocateMessageQueueAveragely());
    consumer.setNamesrvAddr(nameServer);
    consumer.setInstanceName("listener-" + ++clients);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.subscribe(values.get("topic"), "*");
    consumer.registerMessageListener(
        (MessageListenerConcurrently)
            (messages, context) -> {
              messages.forEach(message -> missing.countDown());
              return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            });
    consumer.start();
    try {
      if (missing.await(LIMIT_SECONDS, TimeUnit.SECONDS)) return count;
      throw new IllegalStateException(missing.getCount() + " messages are missing");
    } finally {
      consumer.shutdown();
    }
  }
}
