import java.io.StringReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.atomic.LongAccumulator;
import java.util.stream.Collectors;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.ConsumeOrderlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.consumer.listener.MessageListenerOrderly;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * An application with the client's default settings, but for those given: it sends one message every 20 ms in each of
 * six threads, three of which wait for the responses, one sends asynchronously, one by key and one one-way, and
 * a consumer group gets all of them. Notes when each was acknowledged or consumed.
 */
final class Steady {
  private static final int SYNC_THREADS = 3;
  private static final int PAUSE_MS = 20;
  /** What is in flight when the threads stop still counts. */
  private static final int LAST_MS = 5_000;

  /** One way of sending or consuming. */
  private static final class Lane {
    final Queue<Long> goodMs = new ConcurrentLinkedQueue<>();
    final Queue<String> failures = new ConcurrentLinkedQueue<>();

    void good() {
      goodMs.add(System.currentTimeMillis());
    }

    void failed(Throwable error) {
      Throwable cause = error;
      while (cause.getCause() != null) cause = cause.getCause();
      String text = cause.getClass().getSimpleName() + ": " + cause.getMessage();
      failures.add(System.currentTimeMillis() + " " + text.replaceAll("\\p{Cntrl}", " "));
    }

    void say(String name, ClientDriver.Line answer) {
      answer.put(name, goodMs.stream().map(String::valueOf).collect(Collectors.joining(" ")));
      answer.put(name + "Failures", String.join("\n", failures).replace("\n", " | "));
    }
  }

  private interface Send {
    void send(Message message) throws Exception;
  }

  private final String topic;
  /** `name=value` with the names of the client's setters; a client without one ignores it. */
  private final Properties settings = new Properties();
  private final Lane sync = new Lane();
  private final Lane async = new Lane();
  private final Lane keyed = new Lane();
  private final Lane oneWay = new Lane();
  private final Lane push = new Lane();
  private final Set<String> sentOneWay = ConcurrentHashMap.newKeySet();
  private final Set<String> consumed = ConcurrentHashMap.newKeySet();
  private final List<Thread> threads = new ArrayList<>();
  /** How long messages waited for the consumer, since everything runs. */
  private final LongAccumulator longestWaitMs = new LongAccumulator(Math::max, 0);
  private volatile long runsSinceMs = Long.MAX_VALUE;
  private volatile boolean stopped;

  private Steady(String topic) {
    this.topic = topic;
  }

  /** Returns once every thread has sent and the consumer gets messages. */
  static Steady start(String nameServer, ClientDriver.Arguments arguments) throws Exception {
    Steady steady = new Steady(arguments.text("topic"));
    steady.settings.load(new StringReader(arguments.text("settings", "").replace(',', '\n')));
    boolean isOrderly = arguments.text("orderly", "false").equals("true");
    steady.consume(nameServer, arguments.text("group"), isOrderly);
    DefaultMQProducer waiting = steady.producer(nameServer, "sync");
    for (int thread = 0; thread < SYNC_THREADS; thread++) {
      steady.run("sync" + thread, steady.sync, (message) -> steady.sync(waiting, message));
    }
    steady.run("keyed", steady.keyed, (message) -> steady.keyed(waiting, message));
    DefaultMQProducer calledBack = steady.producer(nameServer, "async");
    steady.run("async", steady.async, (message) -> calledBack.send(message, steady.callback()));
    DefaultMQProducer silent = steady.producer(nameServer, "oneway");
    steady.run("oneway", steady.oneWay, (message) -> steady.oneWay(silent, message));
    while (steady.push.goodMs.size() < 50) Thread.sleep(PAUSE_MS);
    steady.runsSinceMs = System.currentTimeMillis();
    return steady;
  }

  private DefaultMQProducer producer(String nameServer, String group) throws Exception {
    DefaultMQProducer producer = new DefaultMQProducer("steady-" + group);
    MixAll.properties2Object(settings, producer);
    producer.setNamesrvAddr(nameServer);
    producer.start();
    return producer;
  }

  private void run(String name, Lane lane, Send send) {
    Thread thread =
        new Thread(
            () -> {
              for (int index = 0; !stopped; index++) {
                byte[] body = (name + " " + index).getBytes(StandardCharsets.UTF_8);
                try {
                  send.send(new Message(topic, body));
                } catch (Exception error) {
                  lane.failed(error);
                }
                pause();
              }
            });
    threads.add(thread);
    thread.start();
  }

  private static void pause() {
    try {
      Thread.sleep(PAUSE_MS);
    } catch (InterruptedException error) {
      throw new IllegalStateException(error);
    }
  }

  private void sync(DefaultMQProducer producer, Message message) throws Exception {
    SendResult result = producer.send(message);
    if (result.getSendStatus() != SendStatus.SEND_OK) {
      throw new IllegalStateException(String.valueOf(result.getSendStatus()));
    }
    sync.good();
  }

  /** Clients never repeat a send with a selector. */
  private void keyed(DefaultMQProducer producer, Message message) throws Exception {
    int key = keyed.goodMs.size() + keyed.failures.size();
    producer.send(message, (queues, sent, unused) -> queues.get(key % queues.size()), null);
    keyed.good();
  }

  private SendCallback callback() {
    return new SendCallback() {
      @Override
      public void onSuccess(SendResult result) {
        async.good();
      }

      @Override
      public void onException(Throwable error) {
        async.failed(error);
      }
    };
  }

  private void oneWay(DefaultMQProducer producer, Message message) throws Exception {
    sentOneWay.add(new String(message.getBody(), StandardCharsets.UTF_8));
    producer.sendOneway(message);
    oneWay.good();
  }

  private void consume(String nameServer, String group, boolean isOrderly) throws Exception {
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group);
    MixAll.properties2Object(settings, consumer);
    consumer.setNamesrvAddr(nameServer);
    consumer.subscribe(topic, "*");
    if (isOrderly) {
      consumer.registerMessageListener(
          (MessageListenerOrderly)
              (messages, context) -> {
                messages.forEach(this::note);
                return ConsumeOrderlyStatus.SUCCESS;
              });
    } else {
      consumer.registerMessageListener(
          (MessageListenerConcurrently)
              (messages, context) -> {
                messages.forEach(this::note);
                return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
              });
    }
    consumer.start();
  }

  private void note(MessageExt message) {
    if (!consumed.add(new String(message.getBody(), StandardCharsets.UTF_8))) return;
    push.good();
    long storedMs = message.getStoreTimestamp();
    if (storedMs >= runsSinceMs) longestWaitMs.accumulate(System.currentTimeMillis() - storedMs);
  }

  /** Times in ms are separated by blanks, failures by `|`. */
  void stop(ClientDriver.Line answer) throws Exception {
    stopped = true;
    for (Thread thread : threads) thread.join();
    Thread.sleep(LAST_MS);
    sync.say("sync", answer);
    async.say("async", answer);
    keyed.say("keyed", answer);
    oneWay.say("oneWay", answer);
    push.say("push", answer);
    sentOneWay.removeAll(consumed);
    answer.put("oneWayLost", sentOneWay.size()).put("longestWaitMs", longestWaitMs.get());
  }
}
