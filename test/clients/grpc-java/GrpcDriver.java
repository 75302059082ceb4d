import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.locks.LockSupport;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.rocketmq.client.apis.ClientConfiguration;
import org.apache.rocketmq.client.apis.ClientConfigurationBuilder;
import org.apache.rocketmq.client.apis.ClientException;
import org.apache.rocketmq.client.apis.ClientServiceProvider;
import org.apache.rocketmq.client.apis.StaticSessionCredentialsProvider;
import org.apache.rocketmq.client.apis.consumer.ConsumeResult;
import org.apache.rocketmq.client.apis.consumer.FilterExpression;
import org.apache.rocketmq.client.apis.consumer.FilterExpressionType;
import org.apache.rocketmq.client.apis.consumer.PushConsumer;
import org.apache.rocketmq.client.apis.consumer.PushConsumerBuilder;
import org.apache.rocketmq.client.apis.consumer.SimpleConsumer;
import org.apache.rocketmq.client.apis.message.Message;
import org.apache.rocketmq.client.apis.message.MessageBuilder;
import org.apache.rocketmq.client.apis.message.MessageView;
import org.apache.rocketmq.client.apis.producer.Producer;
import org.apache.rocketmq.client.apis.producer.SendReceipt;
import org.apache.rocketmq.client.apis.producer.Transaction;
import org.apache.rocketmq.client.apis.producer.TransactionResolution;
import org.apache.rocketmq.client.java.message.MessageViewImpl;
import org.apache.rocketmq.shaded.io.grpc.StatusRuntimeException;

/**
 * The Java client that speaks gRPC with RocketMQ's proxy. Reads commands from stdin, `id command
 * name=value …`, and responds to each once with a line of JSON that has its id. Messages that were sent
 * or received are lines without an id.
 */
public final class GrpcDriver {
  private static final ClientServiceProvider PROVIDER = ClientServiceProvider.loadService();
  private static final Duration WAIT = Duration.ofSeconds(5);
  private static final long LIMIT_MS = 60_000;
  private static final long PAUSE_NANOS = 100_000_000;
  private static final Pattern FAILURES_IN_KEY = Pattern.compile("fails(\\d+)");

  private final ClientConfiguration configuration;
  private final Map<String, Producer> producers = new ConcurrentHashMap<>();
  private final Map<String, SimpleConsumer> consumers = new ConcurrentHashMap<>();
  /** By the name of the member. */
  private final Map<String, PushConsumer> pushing = new ConcurrentHashMap<>();
  /** By key. */
  private final Map<String, MessageView> received = new ConcurrentHashMap<>();
  /** By the key of their message. */
  private final Map<String, Transaction> transactions = new ConcurrentHashMap<>();

  private GrpcDriver(String endpoint) {
    ClientConfigurationBuilder builder =
        ClientConfiguration.newBuilder()
            .setEndpoints(endpoint)
            .enableSsl(Boolean.getBoolean("ssl"))
            .setRequestTimeout(Duration.ofSeconds(10));
    String accessKey = System.getenv("ROCKETMQ_ACCESS_KEY");
    if (accessKey != null) {
      String secretKey = System.getenv("ROCKETMQ_SECRET_KEY");
      builder.setCredentialProvider(new StaticSessionCredentialsProvider(accessKey, secretKey));
    }
    configuration = builder.build();
  }

  public static void main(String[] args) throws Exception {
    GrpcDriver driver = new GrpcDriver(args[0]);
    ExecutorService commands = Executors.newCachedThreadPool();
    BufferedReader in =
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      String[] words = line.trim().split(" ");
      Map<String, String> values = new HashMap<>();
      for (int i = 2; i < words.length; i++) {
        int equals = words[i].indexOf('=');
        values.put(words[i].substring(0, equals), words[i].substring(equals + 1));
      }
      commands.execute(() -> driver.run(words[0], words[1], values));
    }
    // The test has ended: do not spend time on closing.
    Runtime.getRuntime().halt(0);
  }

  private void run(String id, String command, Map<String, String> values) {
    String end = "}";
    try {
      switch (command) {
        case "send":
          send(values);
          break;
        case "begin":
          begin(values.get("topic"), values.get("key"));
          break;
        case "commit":
          transactions.get(values.get("key")).commit();
          break;
        case "rollback":
          transactions.get(values.get("key")).rollback();
          break;
        case "receive":
          end = ",\"count\":" + receive(values) + "}";
          break;
        case "ack":
          ack(values);
          break;
        case "renew":
          consumerOf(values)
              .changeInvisibleDuration(received.get(values.get("key")), invisible(values));
          break;
        case "push":
          push(values);
          break;
        case "leave":
          pushing.remove(values.get("member")).close();
          break;
        default:
          throw new IllegalArgumentException("no command " + command);
      }
    } catch (Throwable error) {
      error.printStackTrace();
      end = ",\"error\":\"" + plain(String.valueOf(error)) + "\"}";
    }
    say("{\"id\":\"" + id + "\"" + end);
  }

  private Producer producerOf(String topic) throws ClientException {
    Producer known = producers.get(topic);
    if (known != null) return known;
    Producer producer =
        PROVIDER.newProducerBuilder()
            .setClientConfiguration(configuration)
            .setTopics(topic)
            .setTransactionChecker(message -> TransactionResolution.UNKNOWN)
            .build();
    producers.put(topic, producer);
    return producer;
  }

  /** Sends a message in a transaction that stays open. */
  private void begin(String topic, String key) throws ClientException {
    Producer producer = again(() -> producerOf(topic));
    Transaction transaction = producer.beginTransaction();
    MessageBuilder builder = PROVIDER.newMessageBuilder().setTopic(topic).setKeys(key).setTag("A");
    producer.send(builder.setBody(key.getBytes(StandardCharsets.UTF_8)).build(), transaction);
    transactions.put(key, transaction);
  }

  /** The messages `prefix-0` to `prefix-(count-1)`, one after the other. */
  private void send(Map<String, String> values) throws ClientException {
    String topic = values.get("topic");
    // To learn why it fails, a test asks for a single try.
    boolean isOnce = values.containsKey("once");
    Producer producer = isOnce ? producerOf(topic) : again(() -> producerOf(topic));
    boolean mayBeRefused = Boolean.parseBoolean(values.get("mayBeRefused"));
    int count = Integer.parseInt(values.get("count"));
    for (int i = 0; i < count; i++) {
      String key = values.get("prefix") + "-" + i;
      MessageBuilder builder =
          PROVIDER.newMessageBuilder()
              .setTopic(topic)
              .setKeys(key)
              .setTag(values.getOrDefault("tag", "A"))
              .setBody(key.getBytes(StandardCharsets.UTF_8));
      if (values.containsKey("fifo")) builder.setMessageGroup(values.get("fifo"));
      Message message = builder.build();
      SendReceipt receipt = again(() -> producer.send(message), mayBeRefused);
      say(
          "{\"event\":\"sent\",\"topic\":\"" + topic + "\",\"key\":\"" + key
              + "\",\"messageId\":\"" + receipt.getMessageId() + "\"}");
    }
  }

  private interface Call<T> {
    T run() throws ClientException;
  }

  private static <T> T again(Call<T> call) throws ClientException {
    return again(call, false);
  }

  /**
   * The proxy remembers a leader that is gone for a while, and its clients do not try again. A failed
   * connection is retried only if it `mayBeRefused`.
   */
  private static <T> T again(Call<T> call, boolean mayBeRefused) throws ClientException {
    long endMs = System.currentTimeMillis() + LIMIT_MS;
    while (true) {
      try {
        return call.run();
      } catch (ClientException | IllegalStateException error) {
        // A client whose start has failed throws the second.
        if (System.currentTimeMillis() > endMs) throw error;
      } catch (StatusRuntimeException error) {
        boolean isExpected = mayBeRefused && error.getCause() instanceof IOException;
        if (!isExpected || System.currentTimeMillis() > endMs) throw error;
      }
      LockSupport.parkNanos(PAUSE_NANOS);
    }
  }

  private SimpleConsumer consumerOf(Map<String, String> values) throws ClientException {
    String group = values.get("group");
    SimpleConsumer known = consumers.get(group);
    if (known != null) return known;
    SimpleConsumer consumer =
        PROVIDER.newSimpleConsumerBuilder()
            .setClientConfiguration(configuration)
            .setConsumerGroup(group)
            .setAwaitDuration(WAIT)
            .setSubscriptionExpressions(subscription(values))
            .build();
    consumers.put(group, consumer);
    return consumer;
  }

  private static Map<String, FilterExpression> subscription(Map<String, String> values) {
    return Collections.singletonMap(
        values.get("topic"),
        new FilterExpression(values.getOrDefault("tags", "*"), FilterExpressionType.TAG));
  }

  private static Duration invisible(Map<String, String> values) {
    return Duration.ofMillis(Long.parseLong(values.get("invisibleMs")));
  }

  private int receive(Map<String, String> values) throws ClientException {
    int most = Integer.parseInt(values.getOrDefault("most", "32"));
    List<MessageView> messages = consumerOf(values).receive(most, invisible(values));
    for (MessageView message : messages) report(values.get("group"), message);
    // A message whose acknowledgement fails is redelivered.
    if (values.containsKey("acks")) messages.forEach(consumerOf(values)::ackAsync);
    return messages.size();
  }

  private void ack(Map<String, String> values) throws ClientException {
    SimpleConsumer consumer = consumerOf(values);
    MessageView message = received.get(values.get("key"));
    again(
        () -> {
          consumer.ack(message);
          return true;
        });
  }

  /** A consumer that acknowledges what it gets, but the first `failures` attempts of a message. */
  private void push(Map<String, String> values) throws ClientException {
    int failures = Integer.parseInt(values.getOrDefault("failures", "0"));
    String member = values.getOrDefault("member", values.get("group"));
    long jobMs = Long.parseLong(values.getOrDefault("jobMs", "0"));
    String threads = values.getOrDefault("threads", "4");
    PushConsumerBuilder builder = PROVIDER.newPushConsumerBuilder();
    if (!threads.equals("default")) builder.setConsumptionThreadCount(Integer.parseInt(threads));
    PushConsumer consumer =
        builder
            .setClientConfiguration(configuration)
            .setConsumerGroup(values.get("group"))
            .setSubscriptionExpressions(subscription(values))
            .setMessageListener(
                message -> {
                  report(member, message);
                  if (message.getKeys().contains("crashes")) Runtime.getRuntime().halt(1);
                  if (jobMs > 0) work(jobMs);
                  boolean isDone = message.getDeliveryAttempt() > failuresOf(message, failures);
                  return isDone ? ConsumeResult.SUCCESS : ConsumeResult.FAILURE;
                })
            .build();
    pushing.put(member, consumer);
  }

  private static void work(long jobMs) {
    try {
      Thread.sleep(jobMs);
    } catch (InterruptedException error) {
      Thread.currentThread().interrupt();
    }
  }

  /** A message with `fails2` in its key fails its first two attempts. */
  private static int failuresOf(MessageView message, int otherwise) {
    Matcher found = FAILURES_IN_KEY.matcher(message.getKeys().iterator().next());
    return found.find() ? Integer.parseInt(found.group(1)) : otherwise;
  }

  private void report(String group, MessageView message) {
    String key = message.getKeys().iterator().next();
    received.put(key, message);
    byte[] body = new byte[message.getBody().remaining()];
    message.getBody().get(body);
    say(
        "{\"event\":\"got\",\"member\":\"" + group + "\",\"topic\":\"" + message.getTopic()
            + "\",\"key\":\"" + key
            + "\",\"body\":\"" + plain(new String(body, StandardCharsets.UTF_8))
            + "\",\"receipt\":\"" + ((MessageViewImpl) message).getReceiptHandle()
            + "\",\"messageId\":\"" + message.getMessageId()
            + "\",\"offset\":" + ((MessageViewImpl) message).getOffset()
            + ",\"atMs\":" + System.currentTimeMillis()
            + ",\"times\":" + (message.getDeliveryAttempt() - 1) + "}");
  }

  private static String plain(String text) {
    return text.replaceAll("[\\p{Cntrl}\"\\\\]", " ");
  }

  private static synchronized void say(String line) {
    System.out.println(line);
    System.out.flush();
  }
}
