// Applications with default settings during a live migration. They print the events that
// test/harness/load.ts describes, and stop sending at a line on stdin.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	rocketmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

type liveListener struct{}

func (liveListener) ExecuteLocalTransaction(m *primitive.Message) primitive.LocalTransactionState {
	if strings.HasPrefix(string(m.Body), "go-checked") {
		return primitive.UnknowState
	}
	return primitive.CommitMessageState
}

func (liveListener) CheckLocalTransaction(*primitive.MessageExt) primitive.LocalTransactionState {
	return primitive.CommitMessageState
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func report(event, message string, detail interface{}) {
	fmt.Println(event, message, time.Now().UnixMilli(), detail)
}

func liveConsumer(resolver primitive.NsResolver, topic string) {
	c, err := rocketmq.NewPushConsumer(consumer.WithNsResolver(resolver), consumer.WithGroupName(topic+"Group"),
		consumer.WithInstance(topic), consumer.WithConsumerOrder(topic == "GoKeyed"),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	must(err)
	must(c.Subscribe(topic, consumer.MessageSelector{}, func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		for _, m := range messages {
			if strings.HasPrefix(string(m.Body), "go-retried") && m.ReconsumeTimes == 0 {
				return consumer.ConsumeRetryLater, nil
			}
			report("got", string(m.Body), "")
		}
		return consumer.ConsumeSuccess, nil
	}))
	must(c.Start())
}

func liveLoad(nameServer string) {
	resolver := primitive.NewPassthroughResolver([]string{nameServer})
	liveConsumer(resolver, "GoPlain")
	liveConsumer(resolver, "GoKeyed")
	p, err := rocketmq.NewProducer(producer.WithNsResolver(resolver), producer.WithGroupName("GoProducers"),
		producer.WithInstanceName("p"), producer.WithQueueSelector(producer.NewHashQueueSelector()))
	must(err)
	must(p.Start())
	t, err := rocketmq.NewTransactionProducer(liveListener{}, producer.WithNsResolver(resolver),
		producer.WithGroupName("GoTransacting"), producer.WithInstanceName("t"))
	must(err)
	must(t.Start())

	var stopped atomic.Bool
	loop := func(kind, topic string, pauseMs time.Duration, send func(*primitive.Message) (*primitive.SendResult, error)) {
		for number := 0; !stopped.Load(); number++ {
			name := fmt.Sprintf("%s %d", kind, number)
			m := primitive.NewMessage(topic, []byte(name))
			m.WithShardingKey(strconv.Itoa(number % 8))
			began := time.Now()
			if result, err := send(m); err != nil {
				report("fail", name, strings.Split(err.Error(), "\n")[0])
			} else if result.Status != primitive.SendOK {
				report("fail", name, fmt.Sprint("status ", result.Status))
			} else {
				report("ack", name, time.Since(began).Milliseconds())
			}
			time.Sleep(pauseMs * time.Millisecond)
		}
	}
	plain := func(m *primitive.Message) (*primitive.SendResult, error) { return p.SendSync(context.Background(), m) }
	transact := func(m *primitive.Message) (*primitive.SendResult, error) {
		result, err := t.SendMessageInTransaction(context.Background(), m)
		if err != nil {
			return nil, err
		}
		return result.SendResult, nil
	}
	go loop("go-sync", "GoPlain", 20, plain)
	go loop("go-keyed", "GoKeyed", 20, plain)
	go loop("go-async", "GoPlain", 100, func(m *primitive.Message) (result *primitive.SendResult, err error) {
		done := make(chan error, 1)
		onResult := func(_ context.Context, r *primitive.SendResult, e error) {
			result = r
			done <- e
		}
		if err = p.SendAsync(context.Background(), onResult, m); err == nil {
			err = <-done
		}
		return
	})
	go loop("go-oneway", "GoPlain", 100, func(m *primitive.Message) (*primitive.SendResult, error) {
		return &primitive.SendResult{Status: primitive.SendOK}, p.SendOneWay(context.Background(), m)
	})
	go loop("go-batch", "GoPlain", 200, func(m *primitive.Message) (*primitive.SendResult, error) {
		return p.SendSync(context.Background(), primitive.NewMessage("GoPlain", []byte("first of a batch")), m)
	})
	// A broker of 4.9 delivers it at once.
	go loop("go-timer", "GoPlain", 200, func(m *primitive.Message) (*primitive.SendResult, error) {
		m.WithProperty("TIMER_DELAY_MS", "5000")
		return plain(m)
	})
	go loop("go-retried", "GoPlain", 200, plain)
	go loop("go-delayed", "GoPlain", 100, func(m *primitive.Message) (*primitive.SendResult, error) {
		return plain(m.WithDelayTimeLevel(2))
	})
	go loop("go-committed", "GoPlain", 100, transact)
	go loop("go-checked", "GoPlain", 500, transact)
	bufio.NewScanner(os.Stdin).Scan()
	stopped.Store(true)
	time.Sleep(time.Hour)
}
