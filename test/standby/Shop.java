import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.client.apis.*;
import org.apache.rocketmq.client.apis.consumer.*;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.*;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.common.message.Message;

/**
 * An application with default client settings: `Shop PROTOCOL SERVERS RUN USER SECRET`. It sends to
 * the topics PROTOCOL-plain and PROTOCOL-timer, and two consumers of the consumer group PROTOCOL
 * read them. They fail the first delivery of every tenth plain message. applications.ts reads its
 * events.
 */
public final class Shop {
  private static final int MEMBERS = 2;
  private static final int START_ATTEMPTS = 10;
  private static final long TIMER_MS = 10_000;
  private static final long PAUSE_NS = 50_000_000;

  interface Sender {
    void send(String topic, byte[] body, long dueMs) throws Exception;
  }

  public static void main(String[] args) {
    try {
      Sender sender = start(args);
      for (String kind : new String[] {"-plain", "-timer"}) new Thread(() -> send(sender, args[0] + kind, args[2])).start();
      System.in.read();
    } catch (Exception error) {
      error.printStackTrace();
    }
    Runtime.getRuntime().halt(1);
  }

  /** On a busy machine, a cold JVM exceeds the client's timeout of 3 s. */
  private static Sender start(String[] args) throws Exception {
    for (int attempt = 1; ; attempt++) {
      try {
        return args[0].equals("grpc") ? Grpc.start(args[1], args[3], args[4]) : Remoting.start(args[1], args[3], args[4]);
      } catch (Exception error) {
        if (attempt == START_ATTEMPTS) throw error;
      }
    }
  }

  private static void send(Sender sender, String topic, String run) {
    for (long number = 1; ; number++) {
      String body = topic + "/" + run + "/" + number;
      try {
        sender.send(topic, body.getBytes(), topic.endsWith("timer") ? System.currentTimeMillis() + TIMER_MS : 0);
        say("ack", body);
      } catch (Exception error) {
        say("fail", body);
        System.err.println(java.time.Instant.now() + " " + body + " " + String.valueOf(error).split("\n")[0]);
      }
      LockSupport.parkNanos(PAUSE_NS);
    }
  }

  private static boolean accepts(String body, boolean isRetry) {
    boolean accepts = isRetry || !body.matches(".*-plain/.*0");
    if (accepts) say("got", body);
    return accepts;
  }

  private static void say(String event, String body) {
    System.out.println(event + " " + body + " " + System.currentTimeMillis());
  }

  static final class Remoting {
    static Sender start(String nameServers, String user, String secret) throws Exception {
      var signer = new AclClientRPCHook(new org.apache.rocketmq.acl.common.SessionCredentials(user, secret));
      for (int member = 0; member < MEMBERS; member++) {
        var consumer = new DefaultMQPushConsumer("remoting", signer);
        consumer.setNamesrvAddr(nameServers);
        consumer.subscribe("remoting-plain", "*");
        consumer.subscribe("remoting-timer", "*");
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) ->
            accepts(new String(messages.get(0).getBody()), messages.get(0).getReconsumeTimes() > 0)
                ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER);
        consumer.start();
      }
      var producer = new DefaultMQProducer("shop", signer);
      producer.setNamesrvAddr(nameServers);
      producer.start();
      return (topic, body, dueMs) -> {
        var message = new Message(topic, body);
        if (dueMs > 0) message.setDeliverTimeMs(dueMs);
        SendStatus status = producer.send(message).getSendStatus();
        if (status != SendStatus.SEND_OK) throw new IllegalStateException(status.name());
      };
    }
  }

  static final class Grpc {
    static Sender start(String endpoints, String user, String secret) throws Exception {
      var provider = ClientServiceProvider.loadService();
      var configuration = ClientConfiguration.newBuilder().setEndpoints(endpoints)
          .setCredentialProvider(new StaticSessionCredentialsProvider(user, secret)).build();
      var topics = Map.of("grpc-plain", FilterExpression.SUB_ALL, "grpc-timer", FilterExpression.SUB_ALL);
      for (int member = 0; member < MEMBERS; member++) {
        provider.newPushConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup("grpc")
            .setSubscriptionExpressions(topics).setMessageListener((message) ->
                accepts(StandardCharsets.UTF_8.decode(message.getBody()).toString(), message.getDeliveryAttempt() > 1)
                    ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE).build();
      }
      var producer = provider.newProducerBuilder().setClientConfiguration(configuration).build();
      return (topic, body, dueMs) -> {
        var message = provider.newMessageBuilder().setTopic(topic).setBody(body);
        if (dueMs > 0) message.setDeliveryTimestamp(dueMs);
        producer.send(message.build());
      };
    }
  }
}
