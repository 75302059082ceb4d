// Sends and consumes each type of message once. See docs/develop/go.md.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
	"github.com/apache/rocketmq-client-go/v2/rlog"
)

var (
	nameServers = []string{"127.0.0.1:9876"}
	received    sync.Map
	remaining   sync.WaitGroup
)

func main() {
	rlog.SetLogLevel("error")
	if addresses := os.Getenv("NAMESRV_ADDR"); addresses != "" {
		nameServers = strings.Split(addresses, ";")
	}
	remaining.Add(7)
	defer consumeEvents().Shutdown()
	defer consumeOrders().Shutdown()

	sender, err := rocketmq.NewProducer(
		producer.WithNameServer(nameServers),
		producer.WithGroupName("go-producer"),
		producer.WithInstanceName(instance("producer")),
		producer.WithQueueSelector(producer.NewHashQueueSelector()),
	)
	check(err)
	check(sender.Start())
	defer sender.Shutdown()

	hello := primitive.NewMessage("GoEvents", []byte("hello"))
	check(send(sender, hello.WithTag("greeting").WithKeys([]string{"event-1"})))

	check(send(sender, primitive.NewMessage("GoEvents", []byte("flaky"))))

	for _, step := range []string{"created", "paid", "shipped"} {
		message := primitive.NewMessage("GoOrders", []byte(step))
		check(send(sender, message.WithShardingKey("order-42")))
	}

	delayed := primitive.NewMessage("GoEvents", []byte("delayed"))
	dueMs := time.Now().Add(2 * time.Second).UnixMilli()
	delayed.WithProperty("TIMER_DELIVER_MS", strconv.FormatInt(dueMs, 10))
	check(send(sender, delayed))

	payer, err := rocketmq.NewTransactionProducer(&payments{},
		producer.WithNameServer(nameServers),
		producer.WithGroupName("go-payments"),
		producer.WithInstanceName(instance("payments")),
	)
	check(err)
	check(payer.Start())
	defer payer.Shutdown()
	for _, body := range []string{"rolled back", "committed"} {
		payment := primitive.NewMessage("GoEvents", []byte(body))
		_, err = payer.SendMessageInTransaction(context.Background(), payment)
		check(err)
	}

	remaining.Wait()
}

func send(sender rocketmq.Producer, message *primitive.Message) error {
	deadline := time.Now().Add(40 * time.Second)
	for {
		_, err := sender.SendSync(context.Background(), message)
		if err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func consumeEvents() rocketmq.PushConsumer {
	events, err := rocketmq.NewPushConsumer(
		consumer.WithNameServer(nameServers),
		consumer.WithGroupName("go-events"),
		consumer.WithInstance(instance("events")),
		consumer.WithMaxReconsumeTimes(5),
	)
	check(err)
	check(events.Subscribe("GoEvents", consumer.MessageSelector{},
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			for _, message := range messages {
				if !process(message) {
					return consumer.ConsumeRetryLater, nil
				}
			}
			return consumer.ConsumeSuccess, nil
		}))
	check(events.Start())
	return events
}

func consumeOrders() rocketmq.PushConsumer {
	orders, err := rocketmq.NewPushConsumer(
		consumer.WithNameServer(nameServers),
		consumer.WithGroupName("go-orders"),
		consumer.WithInstance(instance("orders")),
		consumer.WithConsumerOrder(true),
	)
	check(err)
	check(orders.Subscribe("GoOrders", consumer.MessageSelector{},
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			for _, message := range messages {
				if !process(message) {
					return consumer.SuspendCurrentQueueAMoment, nil
				}
			}
			return consumer.ConsumeSuccess, nil
		}))
	check(orders.Start())
	return orders
}

// payments stands for the application's database.
type payments struct{ stored sync.Map }

func (p *payments) ExecuteLocalTransaction(m *primitive.Message) primitive.LocalTransactionState {
	if string(m.Body) == "rolled back" {
		return primitive.RollbackMessageState
	}
	p.stored.Store(string(m.Body), true)
	return primitive.CommitMessageState
}

func (p *payments) CheckLocalTransaction(m *primitive.MessageExt) primitive.LocalTransactionState {
	if _, found := p.stored.Load(string(m.Body)); found {
		return primitive.CommitMessageState
	}
	return primitive.RollbackMessageState
}

// process is idempotent. It fails the first delivery of "flaky", to show a retry.
func process(message *primitive.MessageExt) bool {
	body := string(message.Body)
	if body == "flaky" && message.ReconsumeTimes == 0 {
		fmt.Println("failed", body)
		return false
	}
	if _, isDuplicate := received.LoadOrStore(body, true); !isDuplicate {
		fmt.Println("received", body)
		remaining.Done()
	}
	return true
}

// instance becomes part of the client id, which must be unique among the clients on a host.
func instance(name string) string {
	return fmt.Sprintf("%s-%d", name, os.Getpid())
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
