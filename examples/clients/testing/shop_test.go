// Application tests that share a broker and their clients. `go test -v` prints their durations.
package shop

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

const level30Minutes = 16

func TestShop(t *testing.T) {
	rlog.SetLogLevel("fatal")
	broker := StartBroker(t)
	cancelled := consume(t, broker, "canceller", "unpaid", consumer.ConsumeSuccess)
	attempts := consume(t, broker, "bank", "payments", consumer.ConsumeRetryLater)
	sender, err := rocketmq.NewProducer(producer.WithNameServer([]string{broker.NameServer}))
	must(t, err)
	must(t, sender.Start())
	defer sender.Shutdown()
	send := func(t *testing.T, message *primitive.Message) {
		_, err := sender.SendSync(context.Background(), message)
		must(t, err)
	}

	t.Run("cancels after 30 minutes", func(t *testing.T) {
		broker.Reset(t)
		order := primitive.NewMessage("unpaid", []byte("order 42"))
		send(t, order.WithDelayTimeLevel(level30Minutes))
		broker.AdvanceTime(t, 25*time.Minute)
		broker.WaitUntilConsumed(t, "canceller", "wait")
		expect(t, cancelled.Load(), 0)

		broker.AdvanceTime(t, 5*time.Minute)
		broker.WaitUntilConsumed(t, "canceller", "wait")
		expect(t, cancelled.Load(), 1)
	})

	t.Run("gives up after 16 retries", func(t *testing.T) {
		broker.Reset(t)
		send(t, primitive.NewMessage("payments", []byte("payment 7")))
		broker.WaitUntilConsumed(t, "bank", "advance")
		expect(t, attempts.Load(), 17)
		expect(t, len(broker.Messages(t, "payments", "dead")), 1)
	})
}

// consume starts a consumer that gives every message this result, and counts the deliveries.
func consume(
	t *testing.T, broker *Broker, group, topic string, result consumer.ConsumeResult,
) *atomic.Int32 {
	var count atomic.Int32
	client, err := rocketmq.NewPushConsumer(
		consumer.WithNameServer([]string{broker.NameServer}),
		consumer.WithGroupName(group),
		consumer.WithInstance(group+broker.NameServer),
	)
	must(t, err)
	listener := func(context.Context, ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		count.Add(1)
		return result, nil
	}
	must(t, client.Subscribe(topic, consumer.MessageSelector{}, listener))
	must(t, client.Start())
	t.Cleanup(func() { client.Shutdown() })
	return &count
}

func expect[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("got %v, want %v", got, want)
	}
}
