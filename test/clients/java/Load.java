import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.rocketmq.acl.common.*;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.*;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.common.MixAll;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.*;
import org.apache.rocketmq.remoting.RPCHook;

/**
 * Applications that keep sending and consuming, with the client's default settings except those
 * given: `Load NAME_SERVERS WORD…`, or the command `load` of ClientDriver. test/harness/load.ts
 * describes the words and the events. A line on stdin stops the senders.
 */
public final class Load {
  private static final int BATCH = 3;
  private static final int START_ATTEMPTS = 5;
  private static final int REPEAT_MS = 500;

  private final String nameServers;
  /** By the names of the client's setters; a client without one ignores it. */
  private final Properties settings = new Properties();
  private final Map<String, DefaultMQProducer> producers = new HashMap<>();
  private final List<Thread> senders = new ArrayList<>();
  private RPCHook signer;
  private int keys = Integer.MAX_VALUE;
  private volatile boolean sends = true;

  Load(String nameServers, List<String> words) throws Exception {
    this.nameServers = nameServers;
    for (String word : words) {
      String[] values = word.substring(word.indexOf('=') + 1).split(",", -1);
      switch (word.substring(0, word.indexOf('='))) {
        case "set" -> settings.put(values[0], values[1]);
        case "user" -> signer = new AclClientRPCHook(new SessionCredentials(values[0], values[1]));
        case "keys" -> keys = Integer.parseInt(values[0]);
        case "consume" -> {
          Thread.sleep(Long.parseLong(values[4]));
          consume(values[0], values[1], values[2], values[3]);
        }
        case "send" -> startSender(values[0], values[1], values[2], values[3], Long.parseLong(values[4]));
        default -> throw new IllegalArgumentException(word);
      }
    }
  }

  public static void main(String[] args) {
    try {
      Load load = new Load(args[0], List.of(args).subList(1, args.length));
      while (System.in.read() >= 0) load.sends = false;
      Runtime.getRuntime().halt(0);
    } catch (Exception error) {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    }
  }

  void stop() throws InterruptedException {
    sends = false;
    for (Thread sender : senders) sender.join();
  }

  private <T extends ClientConfig> T configure(T client, String instance) {
    MixAll.properties2Object(settings, client);
    client.setNamesrvAddr(nameServers);
    if (!instance.isEmpty()) client.setInstanceName(instance);
    return client;
  }

  private void startSender(String kind, String topic, String mode, String group, long pauseMs)
      throws Exception {
    if (!producers.containsKey(group)) {
      boolean transacts = List.of("commit", "rollback", "check").contains(mode);
      producers.put(group, configure(transacts ? transacting(group) : new DefaultMQProducer(group, signer), ""));
      producers.get(group).start();
    }
    DefaultMQProducer producer = producers.get(group);
    Thread sender = new Thread(() -> {
      for (long number = 0; sends; ) {
        Send send = new Send(kind, topic, number, mode.equals("batch") ? BATCH : 1);
        boolean repeats = !send.run(producer, mode) && mode.equals("ordered");
        if (!repeats) number += send.count;
        java.util.concurrent.locks.LockSupport.parkNanos((repeats ? REPEAT_MS : pauseMs) * 1_000_000);
      }
    });
    senders.add(sender);
    sender.start();
  }

  private DefaultMQProducer transacting(String group) {
    TransactionMQProducer producer = new TransactionMQProducer(group, signer);
    producer.setTransactionListener(new TransactionListener() {
      public LocalTransactionState executeLocalTransaction(Message message, Object state) {
        return (LocalTransactionState) state;
      }

      public LocalTransactionState checkLocalTransaction(MessageExt message) {
        boolean isRolledBack = bodyOf(message).startsWith("rollback");
        return isRolledBack ? LocalTransactionState.ROLLBACK_MESSAGE : LocalTransactionState.COMMIT_MESSAGE;
      }
    });
    return producer;
  }

  /** One call of the producer, with the messages from `first` on. */
  private final class Send implements SendCallback {
    final String kind;
    final long first;
    final int count;
    final List<Message> messages = new ArrayList<>();
    final long beganMs = System.currentTimeMillis();

    Send(String kind, String topic, long first, int count) {
      this.kind = kind;
      this.first = first;
      this.count = count;
      for (long number = first; number < first + count; number++) {
        byte[] body = (kind + " " + number).getBytes(StandardCharsets.UTF_8);
        messages.add(new Message(topic, "", kind + "-" + number, body));
      }
    }

    /** Returns false if it failed. */
    boolean run(DefaultMQProducer producer, String mode) {
      Message message = messages.get(0);
      if (mode.equals("delayed")) message.setDelayTimeLevel(2);
      if (mode.equals("timer")) message.getProperties().put("TIMER_DELAY_MS", "5000");
      try {
        if (mode.equals("async")) producer.send(message, this);
        else if (mode.equals("oneway")) {
          producer.sendOneway(message);
          acknowledged("");
        } else return isStored(switch (mode) {
          case "sync", "delayed", "timer" -> producer.send(message);
          case "batch" -> producer.send(messages);
          case "keyed", "ordered" ->
              producer.send(message, (queues, m, key) -> queues.get((int) (first % keys % queues.size())), null);
          case "commit" -> producer.sendMessageInTransaction(message, LocalTransactionState.COMMIT_MESSAGE);
          case "rollback" -> producer.sendMessageInTransaction(message, LocalTransactionState.ROLLBACK_MESSAGE);
          case "check" -> producer.sendMessageInTransaction(message, LocalTransactionState.UNKNOW);
          default -> throw new IllegalArgumentException(mode);
        });
        return true;
      } catch (Exception error) {
        onException(error);
        return false;
      }
    }

    boolean isStored(SendResult result) {
      boolean isStored = result.getSendStatus() == SendStatus.SEND_OK;
      MessageQueue queue = result.getMessageQueue();
      if (isStored) acknowledged(" " + queue.getBrokerName() + "/" + queue.getQueueId() + " " + result.getQueueOffset());
      else onException(new IllegalStateException(result.getSendStatus().name()));
      return isStored;
    }

    void acknowledged(String where) {
      for (long number = first; number < first + count; number++) {
        say("ack", kind + " " + number, (System.currentTimeMillis() - beganMs) + where);
      }
    }

    public void onSuccess(SendResult result) {
      isStored(result);
    }

    public void onException(Throwable error) {
      Throwable cause = error;
      while (cause.getCause() != null) cause = cause.getCause();
      say("fail", kind + " " + first, cause.toString().replaceAll("\\p{Cntrl}", " "));
    }
  }

  /** The route request of a client's start has 3 s, and a new JVM on a busy machine needs longer. */
  private void consume(String group, String topic, String mode, String instance) throws Exception {
    for (int attempt = 1; ; attempt++) {
      DefaultMQPushConsumer consumer =
          configure(new DefaultMQPushConsumer(group, signer, new AllocateMessageQueueAveragely()), instance);
      consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
      consumer.subscribe(topic, "*");
      if (mode.equals("rejecting")) consumer.setMaxReconsumeTimes(1);
      // Clients of 4.9 lack this method.
      if (mode.equals("pop")) consumer.getClass().getMethod("setClientRebalance", boolean.class).invoke(consumer, false);
      if (mode.equals("orderly")) {
        consumer.registerMessageListener((MessageListenerOrderly) (messages, context) -> {
          messages.forEach(Load::accepts);
          return ConsumeOrderlyStatus.SUCCESS;
        });
      } else {
        consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) ->
            !mode.equals("rejecting") && accepts(messages.get(0))
                ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS
                : ConsumeConcurrentlyStatus.RECONSUME_LATER);
      }
      try {
        consumer.start();
        return;
      } catch (IllegalStateException error) {
        consumer.shutdown();
        if (attempt == START_ATTEMPTS) throw error;
      }
    }
  }

  private static boolean accepts(MessageExt message) {
    String body = bodyOf(message);
    if (body.startsWith("retried") && message.getReconsumeTimes() == 0) return false;
    // Other applications may use the topic too.
    if (body.matches("\\S+ \\d+")) say("got", body, String.valueOf(message.getStoreTimestamp()));
    return true;
  }

  private static String bodyOf(Message message) {
    return new String(message.getBody(), StandardCharsets.UTF_8);
  }

  private static void say(String event, String message, String detail) {
    System.out.print(event + " " + message + " " + System.currentTimeMillis() + " " + detail + "\n");
    System.out.flush();
  }
}
