import java.io.*;
import java.util.*;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.acl.common.*;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.*;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.common.message.*;
import org.apache.rocketmq.remoting.RPCHook;

/** The application of test/calm/programs.ts. Its producer and consumers share their connections. */
public final class CalmDriver {
  private static final RPCHook SIGNER = System.getenv("ROCKETMQ_ACCESS_KEY").isEmpty() ? null : new AclClientRPCHook(
      new SessionCredentials(System.getenv("ROCKETMQ_ACCESS_KEY"), System.getenv("ROCKETMQ_SECRET_KEY")));
  private static final String INSTANCE = "calm" + ProcessHandle.current().pid();

  public static void main(String[] args) throws Exception {
    DefaultMQProducer producer = new DefaultMQProducer("Producers", SIGNER);
    producer.setNamesrvAddr(args[0]);
    producer.setInstanceName(INSTANCE);
    producer.start();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      boolean isOrdered = words[3].equals("ordered");
      String error = "";
      try {
        if (words[1].equals("send")) send(producer, new Message(words[2], words[4].getBytes()), isOrdered);
        else consume(args[0], words[2], isOrdered, words[4]);
      } catch (Exception failure) {
        failure.printStackTrace();
        error = ",\"error\":\"" + failure.toString().replaceAll("[\\p{Cntrl}\"\\\\]", " ") + "\"";
      }
      System.out.println("{\"id\":\"" + words[0] + "\"" + error + "}");
    }
    Runtime.getRuntime().halt(0);
  }

  /** The client does not repeat a send with a selector. */
  private static void send(DefaultMQProducer producer, Message message, boolean isOrdered) throws Exception {
    SendResult result = isOrdered ? producer.send(message, (queues, m, key) -> queues.get(0), null) : producer.send(message);
    if (result.getSendStatus() != SendStatus.SEND_OK) throw new IllegalStateException(result.toString());
  }

  private static void consume(String nameServer, String topic, boolean isOrdered, String group) throws Exception {
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group, SIGNER, new AllocateMessageQueueAveragely());
    consumer.setNamesrvAddr(nameServer);
    consumer.setInstanceName(INSTANCE);
    consumer.subscribe(topic, "*");
    if (isOrdered) {
      consumer.registerMessageListener((MessageListenerOrderly) (all, context) -> work(group, all, ConsumeOrderlyStatus.SUCCESS));
    } else {
      consumer.registerMessageListener((MessageListenerConcurrently) (all, context) -> work(group, all, ConsumeConcurrentlyStatus.CONSUME_SUCCESS));
    }
    try {
      consumer.start();
    } catch (IllegalStateException error) {
      consumer.shutdown();
      throw error;
    }
  }

  private static <T> T work(String group, List<MessageExt> messages, T success) {
    for (MessageExt message : messages) {
      String body = new String(message.getBody());
      System.out.println("{\"event\":\"got\",\"member\":\"" + group + "\",\"key\":\"" + body + "\"}");
      long endMs = System.currentTimeMillis() + Long.parseLong(body.split(":")[1]);
      while (System.currentTimeMillis() < endMs) LockSupport.parkUntil(endMs);
    }
    return success;
  }
}
