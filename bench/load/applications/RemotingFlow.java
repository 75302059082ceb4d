import java.nio.ByteBuffer;
import java.util.function.Consumer;
import org.apache.rocketmq.acl.common.AclClientRPCHook;
import org.apache.rocketmq.acl.common.SessionCredentials;
import org.apache.rocketmq.client.consumer.DefaultMQPushConsumer;
import org.apache.rocketmq.client.consumer.listener.*;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.common.message.*;
import org.apache.rocketmq.remoting.RPCHook;

/** The flow with rocketmq-client. The address is the name server's. */
public final class RemotingFlow extends Flow {
  private static final int SEND_TIMEOUT_MS = 30_000;
  private String nameServer;
  private boolean isSecure;
  private RPCHook signer;
  private DefaultMQProducer producer;

  public static void main(String[] args) {
    new RemotingFlow().run(args);
  }

  @Override
  void connect(String address, boolean isSecure, String[] keys) throws Exception {
    this.nameServer = address;
    this.isSecure = isSecure;
    if (keys.length > 0) signer = new AclClientRPCHook(new SessionCredentials(keys[0], keys[1]));
    producer = new DefaultMQProducer("bench", signer);
    producer.setNamesrvAddr(nameServer);
    producer.setUseTLS(isSecure);
    producer.start();
  }

  @Override
  void consume(String group) throws Exception {
    DefaultMQPushConsumer consumer = new DefaultMQPushConsumer(group, signer);
    consumer.setNamesrvAddr(nameServer);
    consumer.setUseTLS(isSecure);
    for (String topic : topics) consumer.subscribe(topic, "*");
    consumer.registerMessageListener((MessageListenerConcurrently) (messages, context) -> {
      for (MessageExt message : messages) onMessage(ByteBuffer.wrap(message.getBody()));
      return ConsumeConcurrentlyStatus.CONSUME_SUCCESS;
    });
    consumer.start();
  }

  @Override
  void send(String topic, byte[] body, Consumer<Throwable> onResult) throws Exception {
    producer.send(new Message(topic, body), new SendCallback() {
      @Override
      public void onSuccess(SendResult result) {
        onResult.accept(null);
      }

      @Override
      public void onException(Throwable error) {
        onResult.accept(error);
      }
    }, SEND_TIMEOUT_MS);
  }
}
