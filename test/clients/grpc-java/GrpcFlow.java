import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.apis.*;
import org.apache.rocketmq.client.apis.consumer.*;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.java.message.MessageViewImpl;

/**
 * A producer, and a push consumer for each consumer group, for benchmarks:
 * `GrpcFlow ENDPOINT TOPIC,... GROUP,... BODY_BYTES plain|tls [ACCESS_KEY SECRET_KEY]`.
 * For each input line `MILLISECONDS MESSAGES_PER_SECOND BURST` it sends to random topics for that
 * long, waits for the consumers, and prints `flow SENT CONSUMED RECEIVES FAILED MISSING`. It also
 * waits for them after each burst. A rate or a burst of 0 is unlimited.
 */
public final class GrpcFlow {
  private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();
  private static final int MAX_SENDS_IN_FLIGHT = 256;
  /** The producer waits for the consumer, so that no backlog builds up. */
  private static final int MAX_UNCONSUMED = 2_048;
  private static final int LIMIT_SECONDS = 60;
  private static final Semaphore sends = new Semaphore(MAX_SENDS_IN_FLIGHT);
  private static final Semaphore unconsumed = new Semaphore(0);
  private static final AtomicLong sent = new AtomicLong();
  private static final AtomicLong consumed = new AtomicLong();
  private static final AtomicLong failed = new AtomicLong();
  private static final Set<String> receives = ConcurrentHashMap.newKeySet();
  private static final Random random = new Random(1);
  private static String[] topics;
  /** A message takes a permit for its send, and one for each consumer group. */
  private static int permits;

  public static void main(String[] args) {
    try {
      ClientConfigurationBuilder builder = ClientConfiguration.newBuilder()
          .setEndpoints(args[0]).enableSsl(args[4].equals("tls"))
          .setRequestTimeout(Duration.ofSeconds(30));
      if (args.length > 5) {
        builder.setCredentialProvider(new StaticSessionCredentialsProvider(args[5], args[6]));
      }
      topics = args[1].split(",");
      String[] groups = args[2].isEmpty() ? new String[0] : args[2].split(",");
      permits = 1 + groups.length;
      unconsumed.release(permits * MAX_UNCONSUMED);
      for (String group : groups) consume(builder.build(), group);
      serve(builder.build(), new byte[Integer.parseInt(args[3])]);
    } catch (Exception error) {
      error.printStackTrace();
    }
    // The client's threads would keep the process alive.
    Runtime.getRuntime().halt(0);
  }

  private static void consume(ClientConfiguration configuration, String group) throws Exception {
    Map<String, FilterExpression> filters = new HashMap<>();
    for (String topic : topics) filters.put(topic, FilterExpression.SUB_ALL);
    PROVIDER.newPushConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup(group)
        .setSubscriptionExpressions(filters)
        .setMessageListener((message) -> {
          // The messages of one receive have the same pop time in their handles.
          String popTime = ((MessageViewImpl) message).getReceiptHandle().split(" ", 3)[1];
          receives.add(group + message.getTopic() + popTime);
          consumed.incrementAndGet();
          unconsumed.release();
          return ConsumeResult.SUCCESS;
        }).build();
  }

  private static void serve(ClientConfiguration configuration, byte[] body) throws Exception {
    Producer producer = PROVIDER.newProducerBuilder().setClientConfiguration(configuration)
        .setTopics(topics).build();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      long[] values = Arrays.stream(line.split(" ")).mapToLong(Long::parseLong).toArray();
      send(producer, body, values[0], values[1], values[2]);
      int missing = awaitConsumers();
      unconsumed.drainPermits();
      unconsumed.release(permits * MAX_UNCONSUMED);
      System.out.println("flow " + sent.getAndSet(0) + " " + consumed.getAndSet(0) + " "
          + receives.size() + " " + failed.getAndSet(0) + " " + missing);
      receives.clear();
    }
  }

  /** Returns the number of deliveries that are still missing at the time limit. */
  private static int awaitConsumers() throws InterruptedException {
    int all = permits * MAX_UNCONSUMED;
    if (unconsumed.tryAcquire(all, LIMIT_SECONDS, TimeUnit.SECONDS)) unconsumed.release(all);
    return Math.max(0, all - unconsumed.availablePermits());
  }

  private static void send(Producer producer, byte[] body, long limitMs, long perSecond, long burst)
      throws InterruptedException {
    long startNs = System.nanoTime();
    for (long number = 0; System.nanoTime() - startNs < limitMs * 1_000_000; number++) {
      if (perSecond > 0) {
        LockSupport.parkNanos(startNs + number * 1_000_000_000 / perSecond - System.nanoTime());
      }
      if (burst > 0 && number % burst == 0 && awaitConsumers() > 0) return;
      if (!unconsumed.tryAcquire(permits, LIMIT_SECONDS, TimeUnit.SECONDS)) return;
      sends.acquire();
      // The first topic always gets a message, from which the benchmark takes the stored size.
      String topic = topics[number == 0 ? 0 : random.nextInt(topics.length)];
      producer.sendAsync(PROVIDER.newMessageBuilder().setTopic(topic).setBody(body).build())
          .whenComplete((receipt, error) -> {
            sends.release();
            (error == null ? sent : failed).incrementAndGet();
            unconsumed.release(error == null ? 1 : permits);
          });
    }
  }
}
