import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.rocketmq.client.exception.MQClientException;
import org.apache.rocketmq.client.producer.LocalTransactionState;
import org.apache.rocketmq.client.producer.TransactionListener;
import org.apache.rocketmq.client.producer.TransactionMQProducer;
import org.apache.rocketmq.common.message.Message;
import org.apache.rocketmq.common.message.MessageExt;

/**
 * A producer of transactions. In turn, one is committed, one rolled back, and one left open. With
 * `settles` it keeps running, and says how each has ended when it is asked: every other open one
 * is committed then.
 */
final class Transacting implements TransactionListener {
  private static final LocalTransactionState[] OUTCOMES = {
    LocalTransactionState.COMMIT_MESSAGE,
    LocalTransactionState.ROLLBACK_MESSAGE,
    LocalTransactionState.UNKNOW,
  };
  /** Pause between two attempts while the group has no leader. */
  private static final int RETRY_MS = 50;
  private static final int GIVE_UP_MS = 90_000;

  private final boolean settles;
  /** How the transactions whose messages were acknowledged end, by key. */
  private final Map<String, LocalTransactionState> outcomes = new ConcurrentHashMap<>();

  private Transacting(boolean settles) {
    this.settles = settles;
  }

  static void transact(
      String nameServer, ClientDriver.Arguments arguments, ClientDriver.Line answer)
      throws Exception {
    Transacting transacting = new Transacting(arguments.flag("settles"));
    TransactionMQProducer producer = new TransactionMQProducer(arguments.text("group"));
    producer.setNamesrvAddr(nameServer);
    producer.setInstanceName("transactions-" + arguments.text("group"));
    producer.setHeartbeatBrokerInterval(1000);
    producer.setPollNameServerInterval(1000);
    // The client would repeat a send under the same key, and each of them could be committed.
    producer.setRetryTimesWhenSendFailed(0);
    producer.setTransactionListener(transacting);
    producer.start();
    for (int i = 0; i < arguments.number("count", 0); i++) {
      transacting.send(producer, arguments, i);
    }
    if (!transacting.settles) producer.shutdown();
    List<String> committed = new ArrayList<>();
    transacting.outcomes.forEach(
        (key, outcome) -> {
          if (outcome == LocalTransactionState.COMMIT_MESSAGE) committed.add(key);
        });
    answer.put("committed", committed.size());
    answer.put("keys", String.join(",", committed));
  }

  /** Each attempt is a transaction of its own. One that failed is rolled back if it was stored. */
  private void send(TransactionMQProducer producer, ClientDriver.Arguments arguments, int index)
      throws Exception {
    long giveUpAt = System.nanoTime() + GIVE_UP_MS * 1_000_000L;
    for (int attempt = 0; ; attempt++) {
      String key = arguments.text("prefix") + "-" + index + (attempt == 0 ? "" : "-" + attempt);
      byte[] body = (key + " in a transaction").getBytes(StandardCharsets.UTF_8);
      try {
        Message message = new Message(arguments.text("topic"), "T", key, body);
        producer.sendMessageInTransaction(message, index);
        return;
      } catch (MQClientException error) {
        if (System.nanoTime() > giveUpAt) throw error;
        Thread.sleep(RETRY_MS);
      }
    }
  }

  @Override
  public LocalTransactionState executeLocalTransaction(Message message, Object argument) {
    int index = (Integer) argument;
    LocalTransactionState now = OUTCOMES[index % OUTCOMES.length];
    boolean isOpen = now == LocalTransactionState.UNKNOW;
    LocalTransactionState later = OUTCOMES[index / OUTCOMES.length % 2];
    outcomes.put(message.getKeys(), isOpen && settles ? later : now);
    return now;
  }

  @Override
  public LocalTransactionState checkLocalTransaction(MessageExt message) {
    if (!settles) return LocalTransactionState.UNKNOW;
    return outcomes.getOrDefault(message.getKeys(), LocalTransactionState.ROLLBACK_MESSAGE);
  }
}
