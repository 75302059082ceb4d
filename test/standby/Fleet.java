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
 * Independent clients with default settings: `Fleet SERVERS USER SECRET SPREAD_MS NAME...`. A name is
 * PROTOCOL-KIND-NUMBER, and is also the client's consumer group. vanishing.ts reads the events.
 */
public final class Fleet {
  private static final int START_ATTEMPTS = 10;
  private static final long PAUSE_NS = 1_000_000_000;
  /** Most of the feed's interval, so that ordered consumers usually hold a message. */
  private static final long WORK_NS = 600_000_000;

  interface Sender {
    void send() throws Exception;
  }

  public static void main(String[] args) throws Exception {
    for (int at = 4; at < args.length; at++) {
      String name = args[at];
      new Thread(() -> start(args[0], args[1], args[2], name)).start();
      LockSupport.parkNanos(Long.parseLong(args[3]) * 1_000_000 / (args.length - 4));
    }
    System.in.read();
    Runtime.getRuntime().halt(1);
  }

  /** On a busy machine, a cold JVM exceeds the client's timeout of 3 s. */
  private static void start(String servers, String user, String secret, String name) {
    for (int attempt = 0; attempt < START_ATTEMPTS; attempt++) {
      try {
        if (name.startsWith("grpc")) Grpc.start(servers, user, secret, name);
        else Remoting.start(servers, user, secret, name);
        return;
      } catch (Exception error) {
        error.printStackTrace();
      }
    }
  }

  private static void produce(String name, Sender sender) {
    for (; ; LockSupport.parkNanos(PAUSE_NS)) {
      long startMs = System.currentTimeMillis();
      try {
        sender.send();
        System.out.println(name + " sent " + startMs);
      } catch (Exception error) {
        System.err.println(java.time.Instant.now() + " " + name + " " + String.valueOf(error).split("\n")[0]);
      }
    }
  }

  /** The body has the key and the time of the send. A backlog takes no time. */
  private static void consume(String name, String body) {
    System.out.println(name + " " + body);
    if (System.currentTimeMillis() - Long.parseLong(body.split(" ")[1]) < 300) LockSupport.parkNanos(WORK_NS);
  }

  static final class Remoting {
    static void start(String nameServers, String user, String secret, String name) throws Exception {
      var signer = new AclClientRPCHook(new org.apache.rocketmq.acl.common.SessionCredentials(user, secret));
      if (name.contains("producer")) {
        var producer = new DefaultMQProducer(name, signer);
        producer.setNamesrvAddr(nameServers);
        producer.start();
        produce(name, () -> producer.send(new Message("sink", new byte[1])));
      }
      var consumer = new DefaultMQPushConsumer(name, signer);
      consumer.setNamesrvAddr(nameServers);
      consumer.subscribe("feed", "*");
      if (name.contains("orderly")) {
        consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
          consume(name, new String(messages.get(0).getBody()));
          return ConsumeOrderlyStatus.SUCCESS;
        });
      } else {
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
          consume(name, new String(messages.get(0).getBody()));
          return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        });
      }
      consumer.start();
    }
  }

  static final class Grpc {
    static void start(String endpoints, String user, String secret, String name) throws Exception {
      var provider = ClientServiceProvider.loadService();
      var configuration = ClientConfiguration.newBuilder().setEndpoints(endpoints)
          .setCredentialProvider(new StaticSessionCredentialsProvider(user, secret)).build();
      if (name.contains("producer")) {
        var producer = provider.newProducerBuilder().setClientConfiguration(configuration).build();
        produce(name, () -> producer.send(provider.newMessageBuilder().setTopic("sink").setBody(new byte[1]).build()));
      }
      provider.newPushConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup(name)
          .setSubscriptionExpressions(Map.of("feed", FilterExpression.SUB_ALL)).setMessageListener((message) -> {
            consume(name, StandardCharsets.UTF_8.decode(message.getBody()).toString());
            return ConsumeResult.SUCCESS;
          }).build();
    }
  }
}
