package main

import (
	"context"
	"fmt"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

const (
	replyTimeout     = 30 * time.Second
	heartbeatTimeout = time.Second
)

// Consumes a topic and replies to each message with `re:` and its key.
func serve(nameServer string, args arguments) error {
	replies, err := startProducer(nameServer, args["group"]+"-replies")
	if err != nil {
		return err
	}
	made, err := rocketmq.NewPushConsumer(
		consumer.WithNameServer(primitive.NamesrvAddr{nameServer}),
		consumer.WithGroupName(args["group"]),
		consumer.WithInstance(args["group"]),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset),
	)
	if err != nil {
		return err
	}
	listener := func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
		for _, message := range messages {
			reply, err := consumer.CreateReplyMessage(message, nil)
			if err != nil {
				return consumer.ConsumeRetryLater, err
			}
			reply.Body = []byte("re:" + message.GetKeys())
			if _, err := replies.SendSync(context.Background(), reply); err != nil {
				return consumer.ConsumeRetryLater, err
			}
		}
		return consumer.ConsumeSuccess, nil
	}
	if err := made.Subscribe(args["topic"], consumer.MessageSelector{Type: consumer.TAG, Expression: "*"}, listener); err != nil {
		return err
	}
	return made.Start()
}

// Sends requests one after the other. Each reply is a `got` line.
func ask(nameServer string, args arguments) error {
	asks, err := startProducer(nameServer, args["prefix"]+"-asks")
	if err != nil {
		return err
	}
	// A new producer sends its first heartbeat after 30 s, or when it asks in an unknown topic. Until
	// then Apache's broker does not know where its replies go.
	first := primitive.NewMessage(args["prefix"]+"-first", []byte("heartbeat"))
	_, _ = asks.Request(context.Background(), heartbeatTimeout, first)
	for i := 0; i < args.number("count", 1); i++ {
		key := fmt.Sprintf("%s-%d", args["prefix"], i)
		message := primitive.NewMessage(args["topic"], []byte(key))
		message.WithKeys([]string{key})
		reply, err := asks.Request(context.Background(), replyTimeout, message)
		if err != nil {
			return err
		}
		say(line{
			"event":  "got",
			"member": args["prefix"],
			"topic":  reply.Topic,
			"key":    key,
			"body":   string(reply.Body),
		})
	}
	return asks.Shutdown()
}

func startProducer(nameServer, group string) (rocketmq.Producer, error) {
	started, err := rocketmq.NewProducer(
		producer.WithNameServer(primitive.NamesrvAddr{nameServer}),
		producer.WithGroupName(group),
		producer.WithInstanceName(group),
	)
	if err != nil {
		return nil, err
	}
	return started, started.Start()
}
