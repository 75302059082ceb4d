import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.util.*;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Consumer;

/**
 * A producer, and a push consumer for each consumer group. The arguments are
 * `ADDRESS TOPIC,... GROUP,... BODY_BYTES plain|tls [ACCESS_KEY SECRET_KEY]`.
 * For each input line `MILLISECONDS MESSAGES_PER_SECOND BURST` it sends to random topics for that
 * long, waits for the consumers, and prints
 * `flow SENT CONSUMED RECEIVES FAILED MISSING P50_MS P99_MS`. It also waits for them after each
 * burst. A rate or a burst of 0 is unlimited. Latency counts from the scheduled send, and is
 * measured only at a fixed rate.
 */
abstract class Flow {
  private static final int MAX_SENDS_IN_FLIGHT = 256;
  /** The producer waits for the consumer, so that no backlog builds up. */
  private static final int MAX_UNCONSUMED = 2_048;
  private static final int LIMIT_SECONDS = 60;
  private final Semaphore sends = new Semaphore(MAX_SENDS_IN_FLIGHT);
  private final Semaphore unconsumed = new Semaphore(0);
  private final AtomicLong sent = new AtomicLong();
  private final AtomicLong consumed = new AtomicLong();
  private final AtomicLong failed = new AtomicLong();
  private final List<Long> latenciesNs = Collections.synchronizedList(new ArrayList<>());
  private final Random random = new Random(1);
  /** A name for each response with messages, if the client shows which ones came together. */
  final Set<String> receives = ConcurrentHashMap.newKeySet();
  String[] topics;
  /** A message takes a permit for its send, and one for each consumer group. */
  private int permits;

  /** `keys` is empty without authentication. */
  abstract void connect(String address, boolean isSecure, String[] keys) throws Exception;

  abstract void consume(String group) throws Exception;

  abstract void send(String topic, byte[] body, Consumer<Throwable> onResult) throws Exception;

  final void onMessage(ByteBuffer body) {
    long dueNs = body.getLong();
    if (dueNs != 0) latenciesNs.add(System.nanoTime() - dueNs);
    consumed.incrementAndGet();
    unconsumed.release();
  }

  final void run(String[] args) {
    try {
      topics = args[1].split(",");
      String[] groups = args[2].isEmpty() ? new String[0] : args[2].split(",");
      permits = 1 + groups.length;
      unconsumed.release(permits * MAX_UNCONSUMED);
      connect(args[0], args[4].equals("tls"), Arrays.copyOfRange(args, 5, args.length));
      for (String group : groups) consume(group);
      serve(Integer.parseInt(args[3]));
    } catch (Exception error) {
      error.printStackTrace();
    }
    // The client's threads would keep the process alive.
    Runtime.getRuntime().halt(0);
  }

  private void serve(int bodyBytes) throws Exception {
    BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      long[] values = Arrays.stream(line.split(" ")).mapToLong(Long::parseLong).toArray();
      sendFor(bodyBytes, values[0], values[1], values[2]);
      int missing = awaitConsumers();
      unconsumed.drainPermits();
      unconsumed.release(permits * MAX_UNCONSUMED);
      Collections.sort(latenciesNs);
      System.out.println("flow " + sent.getAndSet(0) + " " + consumed.getAndSet(0) + " "
          + receives.size() + " " + failed.getAndSet(0) + " " + missing + " " + latencyMs(50) + " "
          + latencyMs(99));
      receives.clear();
      latenciesNs.clear();
    }
  }

  private double latencyMs(int percentile) {
    if (latenciesNs.isEmpty()) return Double.NaN;
    return latenciesNs.get(latenciesNs.size() * percentile / 100) / 1e6;
  }

  /** Returns the number of deliveries that are still missing at the time limit. */
  private int awaitConsumers() throws InterruptedException {
    int all = permits * MAX_UNCONSUMED;
    if (unconsumed.tryAcquire(all, LIMIT_SECONDS, TimeUnit.SECONDS)) unconsumed.release(all);
    return Math.max(0, all - unconsumed.availablePermits());
  }

  private void sendFor(int bodyBytes, long limitMs, long perSecond, long burst) throws Exception {
    long startNs = System.nanoTime();
    for (long number = 0; System.nanoTime() - startNs < limitMs * 1_000_000; number++) {
      long dueNs = perSecond > 0 ? startNs + number * 1_000_000_000 / perSecond : 0;
      // A park may end early.
      while (perSecond > 0 && dueNs - System.nanoTime() > 0) {
        LockSupport.parkNanos(dueNs - System.nanoTime());
      }
      if (burst > 0 && number % burst == 0 && awaitConsumers() > 0) return;
      if (!unconsumed.tryAcquire(permits, LIMIT_SECONDS, TimeUnit.SECONDS)) return;
      sends.acquire();
      // The first topic always gets a message, from which the benchmark takes the stored size.
      String topic = topics[number == 0 ? 0 : random.nextInt(topics.length)];
      send(topic, ByteBuffer.allocate(bodyBytes).putLong(dueNs).array(), (error) -> {
        sends.release();
        (error == null ? sent : failed).incrementAndGet();
        unconsumed.release(error == null ? 1 : permits);
      });
    }
  }
}
