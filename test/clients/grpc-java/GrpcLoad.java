import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.apis.*;
import org.apache.rocketmq.client.apis.consumer.*;
import org.apache.rocketmq.client.apis.message.*;
import org.apache.rocketmq.client.apis.producer.Producer;

/** Load.java for gRPC: `GrpcLoad ENDPOINT WORD…`. It has one producer, and no settings or users. */
public final class GrpcLoad {
  private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();
  private static final int REPEAT_MS = 500;
  private static volatile boolean sends = true;
  private static int keys = Integer.MAX_VALUE;

  public static void main(String[] args) throws Exception {
    ClientConfiguration configuration = ClientConfiguration.newBuilder()
        .setEndpoints(args[0]).enableSsl(false).setRequestTimeout(Duration.ofSeconds(30)).build();
    List<String> words = List.of(args).subList(1, args.length);
    String[] topics = words.stream().filter((word) -> word.startsWith("send="))
        .map((word) -> word.split(",")[1]).toArray(String[]::new);
    Producer producer = PROVIDER.newProducerBuilder().setClientConfiguration(configuration).setTopics(topics).build();
    for (String word : words) {
      String[] values = word.substring(word.indexOf('=') + 1).split(",", -1);
      switch (word.substring(0, word.indexOf('='))) {
        case "keys" -> keys = Integer.parseInt(values[0]);
        case "consume" -> consume(configuration, values[0], values[1], values[2]);
        case "send" -> new Thread(() -> send(producer, values[0], values[1], values[2], Long.parseLong(values[4]))).start();
        default -> throw new IllegalArgumentException(word);
      }
    }
    while (System.in.read() >= 0) sends = false;
    Runtime.getRuntime().halt(0);
  }

  private static void consume(ClientConfiguration configuration, String group, String topic, String mode)
      throws Exception {
    Map<String, FilterExpression> everything = Map.of(topic, FilterExpression.SUB_ALL);
    if (!mode.equals("simple")) {
      PROVIDER.newPushConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup(group)
          .setSubscriptionExpressions(everything).setMessageListener(GrpcLoad::accept).build();
      return;
    }
    SimpleConsumer consumer = PROVIDER.newSimpleConsumerBuilder().setClientConfiguration(configuration)
        .setConsumerGroup(group).setAwaitDuration(Duration.ofSeconds(5)).setSubscriptionExpressions(everything).build();
    new Thread(() -> receive(consumer)).start();
  }

  private static ConsumeResult accept(MessageView message) {
    say("got", StandardCharsets.UTF_8.decode(message.getBody()).toString(), "");
    return ConsumeResult.SUCCESS;
  }

  private static void receive(SimpleConsumer consumer) {
    for (;;) {
      try {
        for (MessageView message : consumer.receive(32, Duration.ofSeconds(20))) {
          accept(message);
          consumer.ackAsync(message);
        }
      } catch (Exception error) {
        error.printStackTrace();
        LockSupport.parkNanos(100_000_000);
      }
    }
  }

  private static void send(Producer producer, String kind, String topic, String mode, long pauseMs) {
    boolean isOrdered = mode.equals("ordered");
    for (long number = 0; sends; ) {
      long beganMs = System.currentTimeMillis();
      String name = kind + " " + number;
      MessageBuilder message = PROVIDER.newMessageBuilder().setTopic(topic).setBody(name.getBytes());
      if (isOrdered) message.setMessageGroup("key" + number % keys);
      boolean repeats = false;
      try {
        producer.send(message.build());
        say("ack", name, String.valueOf(System.currentTimeMillis() - beganMs));
      } catch (Exception error) {
        say("fail", name, String.valueOf(error).split("\n")[0]);
        repeats = isOrdered;
      }
      if (!repeats) number++;
      LockSupport.parkNanos((repeats ? REPEAT_MS : pauseMs) * 1_000_000);
    }
  }

  private static void say(String event, String message, String detail) {
    System.out.println(event + " " + message + " " + System.currentTimeMillis() + " " + detail);
  }
}
