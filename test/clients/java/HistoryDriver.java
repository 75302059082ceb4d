import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.zip.CRC32;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.impl.MQAdminImpl;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageClientIDSetter;
import org.apache.rocketmq.common.message.MessageDecoder;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.RPCHook;
import org.apache.rocketmq.tools.admin.DefaultMQAdminExt;

/**
 * The real Java client of users who read old messages. It has the protocol of ClientDriver, and
 * reports each message with its ids and the checksum of its body. The secret of a user is its name
 * with `-secret`. A command that fails is not repeated here.
 */
public final class HistoryDriver {
  /** The client compresses a body from 4 KiB on. */
  private static final int RANDOM_BYTES = 3_000;
  private static final int TIMEOUT_MS = 20_000;
  private static final int POLL_MS = 500;

  private final String nameServer;
  private final ExecutorService senders = Executors.newFixedThreadPool(8);
  private final Map<String, DefaultMQProducer> producers = new ConcurrentHashMap<>();
  private final Map<String, DefaultMQPushConsumer> consumers = new ConcurrentHashMap<>();
  /** How many more messages each consumer group may consume. */
  private final Map<String, Semaphore> allowances = new ConcurrentHashMap<>();

  private HistoryDriver(String nameServer) {
    this.nameServer = nameServer;
  }

  public static void main(String[] args) throws Exception {
    HistoryDriver driver = new HistoryDriver(args[0]);
    ExecutorService commands = Executors.newCachedThreadPool();
    BufferedReader in =
        new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = in.readLine(); line != null; line = in.readLine()) {
      String[] words = line.trim().split(" ");
      commands.execute(() -> driver.respond(words));
    }
    Runtime.getRuntime().halt(0);
  }

  private void respond(String[] words) {
    ClientDriver.Line response = new ClientDriver.Line().put("id", words[0]);
    try {
      run(words[1], new ClientDriver.Arguments(words), response);
    } catch (Throwable error) {
      error.printStackTrace();
      Throwable cause = error;
      while (cause.getCause() != null) cause = cause.getCause();
      response.put("error", String.valueOf(cause).replaceAll("\\p{Cntrl}", " "));
    }
    response.say();
  }

  private void run(String command, ClientDriver.Arguments arguments, ClientDriver.Line response)
      throws Exception {
    String topic = arguments.text("topic", "");
    switch (command) {
      case "send":
        send(arguments);
        break;
      case "join":
        join(arguments);
        break;
      case "allow":
        allowanceOf(arguments.text("group")).release(arguments.number("count", 0));
        break;
      case "leave":
        consumers.remove(arguments.text("group")).shutdown();
        break;
      case "reset":
        reset(arguments);
        break;
      case "byKey":
        List<MessageExt> found =
            adminOf(arguments)
                .queryMessage(topic, arguments.text("key"), 32, 0, Long.MAX_VALUE)
                .getMessageList();
        long offset = arguments.big("offset");
        int queueId = arguments.number("queue", 0);
        // A send that was repeated can have several copies.
        found.removeIf(one -> one.getQueueId() != queueId || one.getQueueOffset() != offset);
        describe(found.get(0), response);
        break;
      case "byOffsetId":
        describe(adminOf(arguments).viewMessage(topic, arguments.text("offsetMessageId")), response);
        break;
      case "byUniqueId":
        describe(
            adminOf(arguments).queryMessageByUniqKey(topic, arguments.text("messageId")), response);
        break;
      default:
        throw new IllegalArgumentException("no command " + command);
    }
  }

  private static RPCHook hookOf(ClientDriver.Arguments arguments) {
    String user = arguments.text("user");
    return new AclClientRPCHook(new SessionCredentials(user, user + "-secret"));
  }

  private synchronized DefaultMQProducer producerOf(ClientDriver.Arguments arguments)
      throws Exception {
    String user = arguments.text("user");
    if (producers.containsKey(user)) return producers.get(user);
    DefaultMQProducer producer = new DefaultMQProducer("producers-" + user, hookOf(arguments));
    producer.setNamesrvAddr(nameServer);
    producer.setInstanceName("producer-" + user);
    producer.setPollNameServerInterval(POLL_MS);
    producer.setRetryTimesWhenSendFailed(0);
    producer.start();
    producers.put(user, producer);
    return producer;
  }

  /** Unlike the producer's own methods, these do not try one kind of id as the other. */
  private MQAdminImpl adminOf(ClientDriver.Arguments arguments) throws Exception {
    return producerOf(arguments).getDefaultMQProducerImpl().getMqClientFactory().getMQAdminImpl();
  }

  /** Tries each of the keys `topic-first` and up once, and fails if one of them has failed. */
  private void send(ClientDriver.Arguments arguments) throws Exception {
    DefaultMQProducer producer = producerOf(arguments);
    String topic = arguments.text("topic");
    int first = arguments.number("first", 0);
    List<Callable<Void>> sends =
        IntStream.range(first, first + arguments.number("count", 1))
            .mapToObj(at -> (Callable<Void>) () -> sendOne(producer, topic, topic + "-" + at))
            .collect(Collectors.toList());
    for (Future<Void> sent : senders.invokeAll(sends)) sent.get();
  }

  private static Void sendOne(DefaultMQProducer producer, String topic, String key)
      throws Exception {
    byte[] random = new byte[RANDOM_BYTES];
    new Random(key.hashCode()).nextBytes(random);
    byte[] body = Base64.getEncoder().encode(random);
    SendResult result = producer.send(new Message(topic, "A", key, body), TIMEOUT_MS);
    if (result.getSendStatus() != SendStatus.SEND_OK) throw new IllegalStateException("" + result);
    new ClientDriver.Line()
        .put("event", "sent")
        .put("topic", topic)
        .put("key", key)
        .put("queue", result.getMessageQueue().getQueueId())
        .put("offset", result.getQueueOffset())
        .put("messageId", result.getMsgId())
        .put("offsetMessageId", result.getOffsetMsgId())
        .put("crc", crcOf(body))
        .say();
    return null;
  }

  private Semaphore allowanceOf(String group) {
    return allowances.computeIfAbsent(group, name -> new Semaphore(0));
  }

  /** A push consumer. With `assigned`, it pulls or pops as the broker says. */
  private void join(ClientDriver.Arguments arguments) throws Exception {
    String group = arguments.text("group");
    DefaultMQPushConsumer consumer =
        new DefaultMQPushConsumer(group, hookOf(arguments), new AllocateMessageQueueAveragely());
    consumer.setNamesrvAddr(nameServer);
    consumer.setInstanceName(group);
    consumer.setPollNameServerInterval(POLL_MS);
    consumer.setHeartbeatBrokerInterval(1_000);
    consumer.setConsumeThreadMin(2);
    consumer.setConsumeThreadMax(2);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.setClientRebalance(!arguments.flag("assigned"));
    consumer.setPopInvisibleTime(5_000);
    // So that it does not fetch much more than it may consume.
    consumer.setPullThresholdForQueue(64);
    consumer.subscribe(arguments.text("topic"), "*");
    consumer.registerMessageListener(
        (MessageListenerConcurrently)
            (messages, context) -> {
              for (MessageExt message : messages) {
                allowanceOf(group).acquireUninterruptibly();
                ClientDriver.Line line = new ClientDriver.Line().put("event", "got");
                describe(message, line.put("member", group)).say();
              }
              return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
            });
    try {
      consumer.start();
    } catch (Exception error) {
      consumer.shutdown();
      throw error;
    }
    consumers.put(group, consumer);
  }

  /** What the real `mqadmin resetOffsetByTime` calls. */
  private synchronized void reset(ClientDriver.Arguments arguments) throws Exception {
    DefaultMQAdminExt admin = new DefaultMQAdminExt(hookOf(arguments), TIMEOUT_MS);
    admin.setNamesrvAddr(nameServer);
    admin.setInstanceName("admin");
    try {
      admin.start();
      String topic = arguments.text("topic");
      long timeMs = arguments.big("timeMs");
      // It only logs the error of a broker.
      if (admin.resetOffsetByTimestamp(topic, arguments.text("group"), timeMs, true).isEmpty()) {
        throw new IllegalStateException("no offset was reset");
      }
    } finally {
      admin.shutdown();
    }
  }

  private static ClientDriver.Line describe(MessageExt message, ClientDriver.Line line) {
    return line.put("topic", message.getTopic())
        .put("key", message.getKeys())
        .put("queue", message.getQueueId())
        .put("offset", message.getQueueOffset())
        .put("messageId", MessageClientIDSetter.getUniqID(message))
        .put(
            "offsetMessageId",
            MessageDecoder.createMessageId(message.getStoreHost(), message.getCommitLogOffset()))
        .put("crc", crcOf(message.getBody()))
        .put("times", message.getReconsumeTimes())
        .put("storedMs", message.getStoreTimestamp());
  }

  private static long crcOf(byte[] body) {
    CRC32 crc = new CRC32();
    crc.update(body);
    return crc.getValue();
  }
}
