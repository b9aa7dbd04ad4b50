// Command go-consumer joins a group with franz-go or kafka-go, and prints each value that it reads on a line of its own.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	kafka "github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: go-consumer franz-go|kafka-go BOOTSTRAP TOPIC GROUP")
	}
	consume := withFranzGo
	if os.Args[1] == "kafka-go" {
		consume = withKafkaGo
	}
	log.Fatal(consume(strings.Split(os.Args[2], ","), os.Args[3], os.Args[4]))
}

func withFranzGo(brokers []string, topic, group string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.ConsumeTopics(topic), kgo.ConsumerGroup(group))
	if err != nil {
		return err
	}
	for {
		fetches := client.PollFetches(context.Background())
		if err := fetches.Err(); err != nil {
			return err
		}
		fetches.EachRecord(func(record *kgo.Record) { fmt.Printf("%s\n", record.Value) })
	}
}

func withKafkaGo(brokers []string, topic, group string) error {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, Topic: topic, GroupID: group})
	for {
		message, err := reader.ReadMessage(context.Background())
		if err != nil {
			return err
		}
		fmt.Printf("%s\n", message.Value)
	}
}
