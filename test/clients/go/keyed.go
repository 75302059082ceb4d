// A producer that hashes keys and repeats failed sends, and a consumer, orderly for GoKeyed.
package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	rocketmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

func keyedLoad(nameServer, topic, pauseMs string) {
	resolver := primitive.NewPassthroughResolver([]string{nameServer})
	liveConsumer(resolver, topic)
	p, err := rocketmq.NewProducer(producer.WithNsResolver(resolver), producer.WithGroupName("GoProducers"),
		producer.WithInstanceName("p"), producer.WithQueueSelector(producer.NewHashQueueSelector()))
	must(err)
	must(p.Start())
	pause, err := time.ParseDuration(pauseMs + "ms")
	must(err)
	for number := 0; ; time.Sleep(pause) {
		name := fmt.Sprint("ordered ", number)
		m := primitive.NewMessage(topic, []byte(name)).WithShardingKey(strconv.Itoa(number % 12))
		result, err := p.SendSync(context.Background(), m)
		if err == nil && result.Status == primitive.SendOK {
			report("ack", name, "")
			number++
		} else {
			report("fail", name, strings.Split(fmt.Sprint(err), "\n")[0])
			time.Sleep(500 * time.Millisecond)
		}
	}
}
