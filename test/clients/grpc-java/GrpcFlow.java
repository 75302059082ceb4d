import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.apache.rocketmq.client.apis.*;
import org.apache.rocketmq.client.apis.consumer.*;
import org.apache.rocketmq.client.apis.producer.Producer;

/**
 * A producer and a push consumer for benchmarks: `GrpcFlow ENDPOINT TOPIC GROUP BODY_BYTES`.
 * For each input line `MILLISECONDS MESSAGES_PER_SECOND` it sends for that long, waits for the
 * consumer, and prints `flow CONSUMED FAILED MISSING`. A rate of 0 is unlimited.
 */
public final class GrpcFlow {
  private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();
  private static final int MAX_SENDS_IN_FLIGHT = 256;
  /** The producer waits for the consumer, so that no backlog builds up. */
  private static final int MAX_UNCONSUMED = 2_048;
  private static final int LIMIT_SECONDS = 60;
  private static final Semaphore sends = new Semaphore(MAX_SENDS_IN_FLIGHT);
  private static final Semaphore unconsumed = new Semaphore(MAX_UNCONSUMED);
  private static final AtomicLong consumed = new AtomicLong();
  private static final AtomicLong failed = new AtomicLong();

  public static void main(String[] args) {
    try {
      serve(args[0], args[1], args[2], new byte[Integer.parseInt(args[3])]);
    } catch (Exception error) {
      error.printStackTrace();
    }
    // The client's threads would keep the process alive.
    Runtime.getRuntime().halt(0);
  }

  private static void serve(String endpoint, String topic, String group, byte[] body) throws Exception {
    ClientConfiguration configuration = ClientConfiguration.newBuilder()
        .setEndpoints(endpoint).enableSsl(false).setRequestTimeout(Duration.ofSeconds(30)).build();
    PROVIDER.newPushConsumerBuilder().setClientConfiguration(configuration).setConsumerGroup(group)
        .setSubscriptionExpressions(Map.of(topic, FilterExpression.SUB_ALL))
        .setMessageListener((message) -> {
          consumed.incrementAndGet();
          unconsumed.release();
          return ConsumeResult.SUCCESS;
        }).build();
    Producer producer = PROVIDER.newProducerBuilder().setClientConfiguration(configuration).setTopics(topic).build();
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] words = line.split(" ");
      send(producer, topic, body, Long.parseLong(words[0]), Long.parseLong(words[1]));
      boolean isComplete = unconsumed.tryAcquire(MAX_UNCONSUMED, LIMIT_SECONDS, TimeUnit.SECONDS);
      int left = unconsumed.drainPermits();
      unconsumed.release(MAX_UNCONSUMED);
      int missing = isComplete ? 0 : MAX_UNCONSUMED - left;
      System.out.println("flow " + consumed.getAndSet(0) + " " + failed.getAndSet(0) + " " + missing);
    }
  }

  private static void send(Producer producer, String topic, byte[] body, long durationMs, long perSecond)
      throws InterruptedException {
    long startNs = System.nanoTime();
    for (long number = 0; System.nanoTime() - startNs < durationMs * 1_000_000; number++) {
      if (perSecond > 0) LockSupport.parkNanos(startNs + number * 1_000_000_000 / perSecond - System.nanoTime());
      if (!unconsumed.tryAcquire(LIMIT_SECONDS, TimeUnit.SECONDS)) return;
      sends.acquire();
      producer.sendAsync(PROVIDER.newMessageBuilder().setTopic(topic).setBody(body).build())
          .whenComplete((receipt, error) -> {
            sends.release();
            if (error == null) return;
            failed.incrementAndGet();
            unconsumed.release();
          });
    }
  }
}
