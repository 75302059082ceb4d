import java.nio.charset.StandardCharsets;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.ConsumeConcurrentlyStatus;
import org.apache.rocketmq.client.consumer.listener.MessageListenerConcurrently;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.DefaultMQProducer;
import org.apache.rocketmq.client.producer.RequestCallback;
import org.apache.rocketmq.client.utils.MessageUtil;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageAccessor;
import org.apache.rocketmq.common.message.MessageExt;

/** Requests that wait for a reply, and a consumer that replies. */
final class Replying {
  private static final int RETRY_MS = 50;
  private static final int GIVE_UP_MS = 90_000;
  private static final int POLL_MS = 1_000;

  private Replying() {}

  /** Consumes a topic and replies to each message with `re: ` and its key. */
  static void serve(String nameServer, ClientDriver.Arguments arguments) throws Exception {
    String group = arguments.text("group");
    DefaultMQProducer producer = producer(nameServer, group + "-replies");
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group);
    consumer.setNamesrvAddr(nameServer);
    consumer.setInstanceName(group);
    consumer.setPollNameServerInterval(POLL_MS);
    consumer.setHeartbeatBrokerInterval(POLL_MS);
    consumer.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
    consumer.subscribe(arguments.text("topic"), "*");
    MessageListenerConcurrently listener =
        (messages, context) -> {
          for (MessageExt message : messages) {
            say(group, message.getKeys(), message);
            String text = "re:" + message.getKeys();
            try {
              producer.send(MessageUtil.createReplyMessage(message, bytes(text)));
            } catch (Exception error) {
              // Whoever asked has given up, or asks again.
              error.printStackTrace();
            }
          }
          return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
        };
    consumer.registerMessageListener(listener);
    consumer.start();
  }

  /** Sends requests, each again until it has a reply. Each reply is a `got` line. */
  static void ask(String nameServer, ClientDriver.Arguments arguments, ClientDriver.Line answer)
      throws Exception {
    String prefix = arguments.text("prefix");
    DefaultMQProducer producer = producer(nameServer, prefix + "-asks");
    int timeoutMs = arguments.number("timeoutMs", 30_000);
    String mode = arguments.text("mode", "sync");
    int repeated = 0;
    for (int i = 0; i < arguments.number("count", 1); i++) {
      String key = prefix + "-" + i;
      long end = System.currentTimeMillis() + GIVE_UP_MS;
      Message reply = null;
      while (reply == null) {
        Message message = new Message(arguments.text("topic"), "T", key, bytes(key));
        try {
          reply = ask(producer, message, mode, timeoutMs);
        } catch (Exception error) {
          if (System.currentTimeMillis() >= end) throw error;
          repeated++;
          Thread.sleep(RETRY_MS);
        }
      }
      say(prefix, key, reply);
    }
    producer.shutdown();
    answer.put("repeated", repeated);
  }

  private static Message ask(
      DefaultMQProducer producer, Message message, String mode, int timeoutMs) throws Exception {
    switch (mode) {
      case "sync":
        return producer.request(message, timeoutMs);
      case "selector":
        return producer.request(message, (queues, ignored, arg) -> queues.get(0), null, timeoutMs);
      case "async":
        return askAsync(producer, message, timeoutMs);
      default:
        throw new IllegalArgumentException("no mode " + mode);
    }
  }

  private static Message askAsync(DefaultMQProducer producer, Message message, int timeoutMs)
      throws Exception {
    CompletableFuture<Message> reply = new CompletableFuture<>();
    producer.request(
        message,
        new RequestCallback() {
          @Override
          public void onSuccess(Message got) {
            // The client also calls this when the request was sent, with nothing or the request.
            if (got instanceof MessageExt) reply.complete(got);
          }

          @Override
          public void onException(Throwable error) {
            reply.completeExceptionally(error);
          }
        },
        timeoutMs);
    return reply.get(2L * timeoutMs, TimeUnit.MILLISECONDS);
  }

  /** Replies to a request of the client `to`, which need not exist. */
  static void reply(String nameServer, ClientDriver.Arguments arguments) throws Exception {
    MessageExt request = new MessageExt();
    MessageAccessor.putProperty(request, "CLUSTER", arguments.text("cluster"));
    MessageAccessor.putProperty(request, "REPLY_TO_CLIENT", arguments.text("to"));
    MessageAccessor.putProperty(request, "CORRELATION_ID", "none");
    MessageAccessor.putProperty(request, "TTL", "1000");
    DefaultMQProducer producer = producer(nameServer, "replies-to-" + arguments.text("to"));
    try {
      producer.send(MessageUtil.createReplyMessage(request, bytes("late")));
    } catch (MQClientException error) {
      // The broker's response is in the cause.
      throw new IllegalStateException(error.getCause());
    } finally {
      producer.shutdown();
    }
  }

  private static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }

  private static void say(String member, String key, Message message) {
    new ClientDriver.Line()
        .put("event", "got")
        .put("member", member)
        .put("topic", message.getTopic())
        .put("from", message.getTopic())
        .put("key", key)
        .put("body", new String(message.getBody(), StandardCharsets.UTF_8))
        .say();
  }

  private static DefaultMQProducer producer(String nameServer, String group) throws Exception {
    DefaultMQProducer producer = new DefaultMQProducer(group);
    producer.setNamesrvAddr(nameServer);
    producer.setInstanceName(group);
    producer.setPollNameServerInterval(POLL_MS);
    producer.setHeartbeatBrokerInterval(POLL_MS);
    producer.start();
    return producer;
  }
}
