import java.lang.reflect.Method;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.MessageSelector;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.impl.factory.MQClientInstance;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.MessageExt;
import org.apache.rocketmq.remoting.exception.RemotingException;

/** Push consumers; each member is a client of its own, with its own connections. */
final class Consuming {
  private static final int PERSIST_MS = 200;
  private static final int START_ATTEMPTS = 5;

  final String nameServer;
  private final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
  private final ConcurrentHashMap<String, DefaultMQPushConsumer> members =
      new ConcurrentHashMap<>();

  Consuming(String nameServer) {
    this.nameServer = nameServer;
  }

  /**
   * The client does not repeat the route request of its start, which has 3 s. On a busy machine a
   * new JVM needs longer.
   */
  void join(ClientDriver.Arguments arguments) throws Exception {
    for (int attempt = 1; ; attempt++) {
      try {
        start(arguments);
        return;
      } catch (IllegalStateException error) {
        if (!(error.getCause() instanceof RemotingException)) throw error;
        if (attempt == START_ATTEMPTS) throw error;
        error.printStackTrace();
      }
    }
  }

  /** Fetches the route of a member's retry topic. No broker names: it could not be fetched. */
  void retryRoute(ClientDriver.Arguments arguments, ClientDriver.Line answer) {
    DefaultMQPushConsumer consumer = members.get(arguments.text("member"));
    String topic = "%RETRY%" + consumer.getConsumerGroup();
    MQClientInstance client = consumer.getDefaultMQPushConsumerImpl().getmQClientFactory();
    try {
      client.updateTopicRouteInfoFromNameServer(topic);
    } catch (IllegalStateException error) {
      error.printStackTrace();
    }
    StringBuilder names = new StringBuilder();
    if (client.getAnExistTopicRouteData(topic) != null) {
      client
          .getAnExistTopicRouteData(topic)
          .getBrokerDatas()
          .forEach(broker -> names.append(broker.getBrokerName()).append(' '));
    }
    answer.put("names", names.toString());
  }

  private void start(ClientDriver.Arguments arguments) throws Exception {
    String member = arguments.text("member");
    DefaultMQPushConsumer consumer =
        new DefaultMQPushConsumer(arguments.text("group"), arguments.flag("trace"), null);
    consumer.setNamesrvAddr(nameServer);
    consumer.setInstanceName(member);
    boolean isQuick = !arguments.flag("defaults");
    if (isQuick) hurry(consumer, arguments);
    if (arguments.flag("broadcast")) broadcast(consumer);
    if (arguments.flag("assigned")) letBrokerAssign(consumer);
    subscribe(consumer, arguments);
    int failures = arguments.number("failures", 0);
    if (arguments.flag("orderly")) {
      consumer.registerMessageListener(orderly(member, failures));
    } else {
      consumer.registerMessageListener(concurrently(member, failures));
    }
    try {
      consumer.start();
    } catch (MQClientException | IllegalStateException error) {
      // It would continue in the background.
      consumer.shutdown();
      throw error;
    }
    members.put(member, consumer);
    if (!isQuick) return;
    // The client's own timer starts only after 10 s.
    timer.scheduleAtFixedRate(
        () -> consumer.getDefaultMQPushConsumerImpl().persistConsumerOffset(),
        PERSIST_MS,
        PERSIST_MS,
        TimeUnit.MILLISECONDS);
  }

  private static void hurry(DefaultMQPushConsumer consumer, ClientDriver.Arguments arguments) {
    consumer.setPollNameServerInterval(arguments.number("pollMs", 1000));
    consumer.setHeartbeatBrokerInterval(1000);
    consumer.setPersistConsumerOffsetInterval(1000);
    consumer.setConsumeThreadMin(4);
    consumer.setConsumeThreadMax(4);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.setMaxReconsumeTimes(arguments.number("maxReconsumeTimes", -1));
    consumer.setSuspendCurrentQueueTimeMillis(20);
  }

  /** By tags, or by a condition on properties, which is encoded as in a URL. */
  private static void subscribe(DefaultMQPushConsumer consumer, ClientDriver.Arguments arguments)
      throws MQClientException {
    String topic = arguments.text("topic");
    String condition = URLDecoder.decode(arguments.text("sql", ""), StandardCharsets.UTF_8);
    if (condition.isEmpty()) consumer.subscribe(topic, arguments.text("tags", "*"));
    else consumer.subscribe(topic, MessageSelector.bySql(condition));
  }

  void leave(ClientDriver.Arguments arguments) {
    members.remove(arguments.text("member")).shutdown();
  }

  private static MessageListenerConcurrently concurrently(String member, int failures) {
    return (messages, context) -> {
      int queue = context.getMessageQueue().getQueueId();
      boolean ok = take(member, context.getMessageQueue().getTopic(), queue, messages, failures);
      return ok ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS
          : ConsumeConcurrentlyStatus.RECONSUME_LATER;
    };
  }

  private static MessageListenerOrderly orderly(String member, int failures) {
    return (messages, context) -> {
      int queue = context.getMessageQueue().getQueueId();
      boolean ok = take(member, context.getMessageQueue().getTopic(), queue, messages, failures);
      return ok ? ConsumeOrderlyStatus.SUCCESS
          : ConsumeOrderlyStatus.SUSPEND_CURRENT_QUEUE_A_MOMENT;
    };
  }

  /**
   * Reports the messages. Returns false if they should fail: the first `failures` deliveries do.
   */
  private static boolean take(
      String member, String topic, int queue, List<MessageExt> messages, int failures) {
    boolean ok = true;
    for (MessageExt message : messages) {
      String body = new String(message.getBody(), StandardCharsets.UTF_8);
      new ClientDriver.Line()
          .put("event", "got")
          .put("member", member)
          .put("topic", message.getTopic())
          .put("from", topic)
          .put("queue", queue)
          .put("offset", message.getQueueOffset())
          .put("key", message.getKeys())
          .put("body", body.split(" ")[0])
          .put("tag", message.getTags())
          .put("times", message.getReconsumeTimes())
          .put("bornMs", message.getBornTimestamp())
          .put("storedMs", message.getStoreTimestamp())
          .say();
      ok &= message.getReconsumeTimes() >= failures;
    }
    return ok;
  }

  /** Uses reflection, because 4.9 has no such method. It then pulls or pops, as the broker says. */
  private static void letBrokerAssign(DefaultMQPushConsumer consumer) throws Exception {
    consumer.getClass().getMethod("setClientRebalance", boolean.class).invoke(consumer, false);
  }

  /** Uses reflection, because the parameter's class is in another package in each version. */
  @SuppressWarnings({"unchecked", "rawtypes"})
  private static void broadcast(DefaultMQPushConsumer consumer) throws Exception {
    for (Method method : consumer.getClass().getMethods()) {
      if (!method.getName().equals("setMessageModel")) continue;
      Class model = method.getParameterTypes()[0];
      method.invoke(consumer, Enum.valueOf(model, "BROADCASTING"));
    }
  }
}
