import java.util.*;
import org.apache.rocketmq.acl.common.*;
import org.apache.rocketmq.client.ClientConfig;
import org.apache.rocketmq.client.consumer.*;
import org.apache.rocketmq.client.consumer.listener.*;
import org.apache.rocketmq.client.consumer.rebalance.AllocateMessageQueueAveragely;
import org.apache.rocketmq.client.producer.*;
import org.apache.rocketmq.common.consumer.ConsumeFromWhere;
import org.apache.rocketmq.common.message.*;
import org.apache.rocketmq.remoting.RPCHook;

/**
 * Applications that send and consume every type of message during a live migration:
 * LiveLoad NAME_SERVER. It prints the events that test/upgrade/live/tally.ts reads, and stops sending
 * at a line on stdin. Properties: live.five (timers and pops), live.refreshMs (routes and heartbeats;
 * absent: the client's default), live.user and live.secret.
 */
public class LiveLoad {
    interface Send { boolean run(Message message, long number, long beganMs) throws Exception; }

    static final int KEYS = 8;
    static final int BATCH = 3;
    static volatile boolean sends = true;
    static String nameServer;
    static RPCHook signer;

    public static void main(String[] args) throws Exception {
        nameServer = args[0];
        String user = System.getProperty("live.user");
        if (user != null) signer = new AclClientRPCHook(new SessionCredentials(user, System.getProperty("live.secret")));
        boolean isFive = Boolean.getBoolean("live.five");
        // Each instance refreshes its routes on a schedule of its own, so they move at different times.
        for (String instance : List.of("a", "b")) {
            consumer(instance, "Concurrent", "Plain");
            consumer(instance, "Orderly", "Keyed");
            Thread.sleep(Long.getLong("live.refreshMs", 30_000) / 10);
        }
        consumer("a", "Rejecting", "Rejected");
        consumer("a", "DeadLetters", "%DLQ%Rejecting");
        if (isFive) consumer("c", "Popping", "Popped");
        DefaultMQProducer p = configure(new DefaultMQProducer("Producers", signer), "p");
        p.start();
        TransactionMQProducer t = configure(new TransactionMQProducer("Transacting", signer), "t");
        t.setTransactionListener(new TransactionListener() {
            public LocalTransactionState executeLocalTransaction(Message m, Object state) { return (LocalTransactionState) state; }
            public LocalTransactionState checkLocalTransaction(MessageExt m) {
                boolean isRolledBack = new String(m.getBody()).startsWith("rollback");
                return isRolledBack ? LocalTransactionState.ROLLBACK_MESSAGE : LocalTransactionState.COMMIT_MESSAGE;
            }
        });
        t.start();

        loop("sync", "Plain", 20, (m, n, at) -> isStored(p.send(m)));
        loop("keyed", "Keyed", 20, (m, n, at) ->
            isStored(p.send(m, (queues, x, key) -> queues.get((int) (n % KEYS % queues.size())), null)));
        loop("batch", "Plain", 200, (m, n, at) -> {
            List<Message> batch = new ArrayList<>();
            for (int i = 0; i < BATCH; i++) batch.add(message("batch", "Plain", n * BATCH + i));
            isStored(p.send(batch));
            for (int i = 0; i < BATCH; i++) acknowledged("batch", n * BATCH + i, at);
            return false;
        });
        loop("async", "Plain", 50, (m, n, at) -> {
            p.send(m, new SendCallback() {
                public void onSuccess(SendResult result) {
                    if (result.getSendStatus() == SendStatus.SEND_OK) acknowledged("async", n, at);
                    else failed("async", n, new IllegalStateException(result.getSendStatus().name()));
                }
                public void onException(Throwable error) { failed("async", n, error); }
            });
            return false;
        });
        loop("oneway", "Plain", 50, (m, n, at) -> { p.sendOneway(m); return true; });
        loop("delayed", "Plain", 100, (m, n, at) -> { m.setDelayTimeLevel(2); return isStored(p.send(m)); });
        loop("retried", "Plain", 200, (m, n, at) -> isStored(p.send(m)));
        loop("dead", "Rejected", 500, (m, n, at) -> isStored(p.send(m)));
        loop("committed", "Plain", 100, (m, n, at) -> isStored(t.sendMessageInTransaction(m, LocalTransactionState.COMMIT_MESSAGE)));
        loop("rollback", "Plain", 500, (m, n, at) -> isStored(t.sendMessageInTransaction(m, LocalTransactionState.ROLLBACK_MESSAGE)));
        loop("checked", "Plain", 500, (m, n, at) -> isStored(t.sendMessageInTransaction(m, LocalTransactionState.UNKNOW)));
        if (isFive) {
            loop("timer", "Plain", 100, (m, n, at) -> { m.getProperties().put("TIMER_DELAY_MS", "5000"); return isStored(p.send(m)); });
            loop("popped", "Popped", 100, (m, n, at) -> isStored(p.send(m)));
            loop("retried-pop", "Popped", 500, (m, n, at) -> isStored(p.send(m)));
        }
        System.in.read();
        sends = false;
    }

    /** True, or it throws: any other status counts as a failed send. */
    static boolean isStored(SendResult result) {
        if (result.getSendStatus() == SendStatus.SEND_OK) return true;
        throw new IllegalStateException(result.getSendStatus().name());
    }

    static void acknowledged(String kind, long number, long beganMs) {
        System.out.println("ack " + kind + " " + number + " " + (System.currentTimeMillis() - beganMs));
    }

    static void failed(String kind, long number, Throwable error) {
        String text = String.valueOf(error.getCause() == null ? error : error.getCause());
        System.out.println("fail " + kind + " " + number + " " + text.split("\n")[0]);
    }

    static Message message(String kind, String topic, long number) {
        return new Message(topic, "", kind + number, (kind + " " + number).getBytes());
    }

    static void loop(String kind, String topic, long pauseMs, Send send) {
        new Thread(() -> {
            for (long number = 0; sends; number++) {
                long beganMs = System.currentTimeMillis();
                try {
                    if (send.run(message(kind, topic, number), number, beganMs)) acknowledged(kind, number, beganMs);
                } catch (Exception error) {
                    failed(kind, number, error);
                }
                try { Thread.sleep(pauseMs); } catch (InterruptedException error) { return; }
            }
        }).start();
    }

    static <T extends ClientConfig> T configure(T client, String instance) {
        client.setNamesrvAddr(nameServer);
        client.setInstanceName(instance);
        Integer refreshMs = Integer.getInteger("live.refreshMs");
        if (refreshMs != null) {
            client.setPollNameServerInterval(refreshMs);
            client.setHeartbeatBrokerInterval(refreshMs);
        }
        Integer timeoutMs = Integer.getInteger("live.sendTimeoutMs");
        if (timeoutMs != null && client instanceof DefaultMQProducer) ((DefaultMQProducer) client).setSendMsgTimeout(timeoutMs);
        return client;
    }

    /** False: the message is to be retried. */
    static boolean consume(MessageExt message) {
        String body = new String(message.getBody());
        if (message.getTopic().equals("Rejected")) return false;
        if (body.startsWith("retried") && message.getReconsumeTimes() == 0) return false;
        System.out.println("got " + body);
        return true;
    }

    static void consumer(String instance, String group, String topic) throws Exception {
        DefaultMQPushConsumer c = configure(new DefaultMQPushConsumer(group, signer, new AllocateMessageQueueAveragely()), instance);
        c.setConsumeFromWhere(ConsumeFromWhere.CONSUME_FROM_FIRST_OFFSET);
        c.subscribe(topic, "*");
        if (topic.equals("Rejected")) c.setMaxReconsumeTimes(1);
        // Clients of 4.9 lack this method.
        if (topic.equals("Popped")) c.getClass().getMethod("setClientRebalance", boolean.class).invoke(c, false);
        if (topic.equals("Keyed")) {
            c.registerMessageListener((MessageListenerOrderly) (messages, x) -> {
                messages.forEach(LiveLoad::consume);
                return ConsumeOrderlyStatus.SUCCESS;
            });
        } else {
            c.registerMessageListener((MessageListenerConcurrently) (messages, x) ->
                consume(messages.get(0)) ? ConsumeConcurrentlyStatus.CONSUME_SUCCESS : ConsumeConcurrentlyStatus.RECONSUME_LATER);
        }
        c.start();
    }
}
