// The Go SDK creates the FIFO queue of its argument, and prints what it reads back. It verifies the
// digests, and tells errors by their types.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func keys(context.Context) (aws.Credentials, error) {
	return aws.Credentials{AccessKeyID: os.Getenv("AWS_ACCESS_KEY_ID"), SecretAccessKey: os.Getenv("AWS_SECRET_ACCESS_KEY")}, nil
}

func main() {
	ctx := context.Background()
	client := sqs.New(sqs.Options{
		Region:       "us-east-1",
		BaseEndpoint: new(os.Getenv("AWS_ENDPOINT_URL")),
		Credentials:  aws.CredentialsProviderFunc(keys),
	})
	url := must(client.CreateQueue(ctx, &sqs.CreateQueueInput{
		QueueName:  &os.Args[1],
		Attributes: map[string]string{"FifoQueue": "true", "ContentBasedDeduplication": "true", "MessageRetentionPeriod": "345600"},
		Tags:       map[string]string{"team": "shop"},
	})).QueueUrl
	fmt.Println(must(client.ListQueueTags(ctx, &sqs.ListQueueTagsInput{QueueUrl: url})).Tags)
	var entries []types.SendMessageBatchRequestEntry
	for _, id := range []string{"a", "b"} {
		entries = append(entries, types.SendMessageBatchRequestEntry{Id: &id, MessageBody: &id, MessageGroupId: new("customer")})
	}
	must(client.SendMessageBatch(ctx, &sqs.SendMessageBatchInput{QueueUrl: url, Entries: entries}))
	for left := len(entries); left > 0; {
		request := &sqs.ReceiveMessageInput{QueueUrl: url, MaxNumberOfMessages: 10, WaitTimeSeconds: 20}
		for _, message := range must(client.ReceiveMessage(ctx, request)).Messages {
			fmt.Println(*message.Body)
			must(client.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: message.ReceiptHandle}))
			left--
		}
	}
	must(client.DeleteQueue(ctx, &sqs.DeleteQueueInput{QueueUrl: url}))
	_, err := client.GetQueueAttributes(ctx, &sqs.GetQueueAttributesInput{QueueUrl: url})
	_, isGone := errors.AsType[*types.QueueDoesNotExist](err)
	fmt.Println("gone", isGone)
}
