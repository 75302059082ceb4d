import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.LongAdder;
import org.apache.rocketmq.client.QueryResult;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.SendCallback;
import org.apache.rocketmq.client.producer.SendResult;
import org.apache.rocketmq.client.producer.SendStatus;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * Sends until everything is acknowledged, and writes a `sent` line for every acknowledged message.
 */
final class Producing {
  private static final int SYNC_THREADS = 8;
  private static final int SATURATING_THREADS = 32;
  private static final int ASYNC_WINDOW = 256;
  private static final int BATCH = 100;
  /** Pause between two attempts while the group has no leader. */
  private static final int RETRY_MS = 50;
  private static final int GIVE_UP_MS = 90_000;
  /** How often the route is fetched; the client's own default is 30 s. */
  private static final int POLL_MS = 1_000;

  private static final String COMPRESS_TYPE = "rocketmq.message.compressType";

  private final String nameServer;
  private final ConcurrentHashMap<String, DefaultMQProducer> producers = new ConcurrentHashMap<>();

  Producing(String nameServer) {
    this.nameServer = nameServer;
  }

  /** What is to be sent, and by which producer. */
  private static final class Job {
    final DefaultMQProducer producer;
    final String topic;
    final String prefix;
    final String[] tags;
    final int first;
    final int count;
    final int delayLevel;
    /** Each message has its index as the property `number`. */
    final boolean isNumbered;
    /** The light queues that show the messages, too. */
    final String lightQueues;
    final String body;
    /** How long a failed send is repeated. */
    final long patienceMs;
    /** Of each thread after a message. */
    final int pauseMs;

    Job(DefaultMQProducer producer, ClientDriver.Arguments arguments) {
      this.producer = producer;
      topic = arguments.text("topic");
      prefix = arguments.text("prefix");
      tags = arguments.text("tags", "T").split(",");
      first = arguments.number("first", 0);
      count = arguments.number("count", 1);
      delayLevel = arguments.number("delay", 0);
      isNumbered = arguments.flag("numbered");
      lightQueues = arguments.text("light", "");
      patienceMs = arguments.number("patienceMs", GIVE_UP_MS);
      pauseMs = arguments.number("pauseMs", 0);
      body = "x".repeat(arguments.number("size", 100));
    }

    Message message(int index) {
      String key = prefix + "-" + index;
      byte[] bytes = (key + " " + body).getBytes(StandardCharsets.UTF_8);
      Message message = new Message(topic, tags[index % tags.length], key, bytes);
      if (delayLevel > 0) message.setDelayTimeLevel(delayLevel);
      if (isNumbered) message.putUserProperty("number", String.valueOf(index));
      if (!lightQueues.isEmpty()) message.putUserProperty("INNER_MULTI_DISPATCH", lightQueues);
      return message;
    }
  }

  private interface Send {
    SendResult send() throws Exception;
  }

  void produce(ClientDriver.Arguments arguments, ClientDriver.Line answer) throws Exception {
    String mode = arguments.text("mode", "sync");
    String group = arguments.text("group", "producers");
    // The client reads this property when a producer is created, so each kind has a producer group
    // of its own.
    String compressType = arguments.text("compress", "");
    if (!compressType.isEmpty()) System.setProperty(COMPRESS_TYPE, compressType);
    int pollMs = arguments.number("pollMs", POLL_MS);
    DefaultMQProducer producer =
        arguments.flag("defaults")
            ? defaultProducer(group)
            : producer(group, pollMs, arguments.flag("trace"));
    Job job = new Job(producer, arguments);
    switch (mode) {
      case "sync":
        inThreads(SYNC_THREADS, job, (index) -> sync(job, index));
        break;
      case "ordered":
        ordered(job, arguments.number("queues", 8));
        break;
      case "async":
        async(job);
        break;
      case "batch":
        batches(job);
        break;
      case "oneway":
        oneWay(job);
        break;
      case "saturated":
        answer.put("sent", saturated(job, arguments.number("seconds", 5)));
        return;
      default:
        throw new IllegalArgumentException("no mode " + mode);
    }
    answer.put("sent", job.count);
  }

  private interface Indexed {
    void run(int index) throws Exception;
  }

  /** Thread t sends the indexes t, t + threads, and so on, one after the other. */
  private static void inThreads(int threads, Job job, Indexed action) throws Exception {
    List<Throwable> errors = new ArrayList<>();
    List<Thread> running = new ArrayList<>();
    for (int t = 0; t < threads; t++) {
      int offset = t;
      Thread thread =
          new Thread(
              () -> {
                try {
                  for (int i = offset; i < job.count; i += threads) action.run(job.first + i);
                } catch (Throwable error) {
                  synchronized (errors) {
                    errors.add(error);
                  }
                }
              });
      thread.start();
      running.add(thread);
    }
    for (Thread thread : running) thread.join();
    if (!errors.isEmpty()) throw new Exception(errors.get(0));
  }

  private void sync(Job job, int index) throws Exception {
    Message message = job.message(index);
    acknowledged(job.topic, List.of(message), untilSent(job, () -> job.producer.send(message)));
    if (job.pauseMs > 0) Thread.sleep(job.pauseMs);
  }

  /**
   * The queue is the index modulo `queues`. Within a queue, a message is sent when the one before
   * it is acknowledged.
   */
  private void ordered(Job job, int queues) throws Exception {
    inThreads(
        queues,
        job,
        (index) -> {
          Message message = job.message(index);
          SendResult result =
              untilSent(
                  job,
                  () ->
                      job.producer.send(
                          message,
                          (list, ignored, number) -> list.get((Integer) number % list.size()),
                          index));
          acknowledged(job.topic, List.of(message), result);
        });
  }

  private void async(Job job) throws Exception {
    Semaphore window = new Semaphore(ASYNC_WINDOW);
    CountDownLatch all = new CountDownLatch(job.count);
    List<Integer> failed = new ArrayList<>();
    for (int i = 0; i < job.count; i++) {
      int index = job.first + i;
      Message message = job.message(index);
      SendCallback callback =
          new SendCallback() {
            @Override
            public void onSuccess(SendResult result) {
              if (result.getSendStatus() == SendStatus.SEND_OK) {
                acknowledged(job.topic, List.of(message), result);
              } else {
                again();
              }
              end();
            }

            @Override
            public void onException(Throwable error) {
              again();
              end();
            }

            private void again() {
              synchronized (failed) {
                failed.add(index);
              }
            }

            private void end() {
              window.release();
              all.countDown();
            }
          };
      window.acquire();
      try {
        job.producer.send(message, callback);
      } catch (Exception error) {
        callback.onException(error);
      }
    }
    all.await();
    for (int index : failed) sync(job, index);
  }

  private void batches(Job job) throws Exception {
    for (int from = 0; from < job.count; from += BATCH) {
      List<Message> batch = new ArrayList<>();
      for (int i = from; i < Math.min(from + BATCH, job.count); i++) {
        batch.add(job.message(job.first + i));
      }
      acknowledged(job.topic, batch, untilSent(job, () -> job.producer.send(batch)));
    }
  }

  /** Each thread sends the next message when the last one has a response. Returns how many messages were acknowledged in that time. */
  private static long saturated(Job job, int seconds) throws Exception {
    LongAdder sent = new LongAdder();
    long endNanos = System.nanoTime() + seconds * 1_000_000_000L;
    inThreads(
        SATURATING_THREADS,
        job,
        (index) -> {
          Message message = job.message(index);
          while (System.nanoTime() < endNanos) {
            untilSent(job, () -> job.producer.send(message));
            sent.increment();
          }
        });
    return sent.sum();
  }

  private void oneWay(Job job) throws Exception {
    for (int i = 0; i < job.count; i++) job.producer.sendOneway(job.message(job.first + i));
  }

  /** A send that failed may still be in the log, so repeating it may store the message twice. */
  private static SendResult untilSent(Job job, Send send) throws Exception {
    long end = System.currentTimeMillis() + job.patienceMs;
    for (; ; ) {
      try {
        SendResult result = send.send();
        if (result.getSendStatus() == SendStatus.SEND_OK) return result;
      } catch (Exception error) {
        if (System.currentTimeMillis() >= end) throw error;
      }
      Thread.sleep(RETRY_MS);
    }
  }

  private static void acknowledged(String topic, List<Message> messages, SendResult result) {
    String[] ids = result.getMsgId().split(",");
    String[] offsetIds = result.getOffsetMsgId().split(",");
    for (int i = 0; i < messages.size(); i++) {
      new ClientDriver.Line()
          .put("event", "sent")
          .put("topic", topic)
          .put("key", messages.get(i).getKeys())
          .put("queue", result.getMessageQueue().getQueueId())
          .put("offset", result.getQueueOffset() + i)
          // An inner batch has a single id.
          .put("messageId", ids[Math.min(i, ids.length - 1)])
          .put("offsetMessageId", offsetIds[Math.min(i, offsetIds.length - 1)])
          .say();
    }
  }

  /** Finds a message by message id or by unique key: the client recognizes which one it is. */
  void view(ClientDriver.Arguments arguments, ClientDriver.Line answer) throws Exception {
    DefaultMQProducer producer = producer(arguments.text("group", "producers"));
    MessageExt message = producer.viewMessage(arguments.text("topic"), arguments.text("messageId"));
    answer
        .put("key", message.getKeys())
        .put("queue", message.getQueueId())
        .put("offset", message.getQueueOffset());
  }

  void query(ClientDriver.Arguments arguments, ClientDriver.Line answer) throws Exception {
    DefaultMQProducer producer = producer(arguments.text("group", "producers"));
    QueryResult result =
        producer.queryMessage(
            arguments.text("topic"), arguments.text("key"), 32, 0, Long.MAX_VALUE);
    MessageExt first = result.getMessageList().get(0);
    answer
        .put("found", result.getMessageList().size())
        .put("key", first.getKeys())
        .put("queue", first.getQueueId())
        .put("offset", first.getQueueOffset());
  }

  /** With nothing set that the client has a default for. */
  private DefaultMQProducer defaultProducer(String group) throws Exception {
    synchronized (producers) {
      DefaultMQProducer producer = producers.get(group);
      if (producer == null) {
        producer = new DefaultMQProducer(group);
        producer.setNamesrvAddr(nameServer);
        producer.setInstanceName("producer-" + group);
        producer.start();
        producers.put(group, producer);
      }
      return producer;
    }
  }

  private DefaultMQProducer producer(String group) throws Exception {
    return producer(group, POLL_MS, false);
  }

  private DefaultMQProducer producer(String group, int pollMs, boolean traces) throws Exception {
    synchronized (producers) {
      DefaultMQProducer producer = producers.get(group);
      if (producer == null) {
        producer = new DefaultMQProducer(group, traces, null);
        producer.setNamesrvAddr(nameServer);
        producer.setInstanceName("producer-" + group);
        producer.setPollNameServerInterval(pollMs);
        producer.setHeartbeatBrokerInterval(1000);
        producer.setSendMsgTimeout(
            Integer.parseInt(System.getenv().getOrDefault("SEND_TIMEOUT_MS", "2000")));
        producer.start();
        producers.put(group, producer);
      }
      return producer;
    }
  }
}
