package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/IBM/sarama"
)

func saramaConfig(w worker) *sarama.Config {
	sarama.Logger = log.Default()
	config := sarama.NewConfig()
	config.ClientID = w.name
	config.Version = sarama.V4_3_1_0
	// A JoinGroup request waits for the session of a killed member, and must not time out before that.
	config.Net.ReadTimeout = 2 * requestTimeout
	return config
}

func saramaProducer(w worker) producer {
	config := saramaConfig(w)
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Timeout = requestTimeout
	config.Producer.Retry.Max = 100
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Return.Successes = true
	if w.role == "transactional" {
		config.Producer.Transaction.ID = w.name
		config.Producer.Transaction.Timeout = transactionTimeout
	}
	client, err := sarama.NewAsyncProducer(w.brokers, config)
	exitAfter(err)
	go func() {
		for {
			select {
			case record := <-client.Successes():
				fmt.Println("acked", record.Value, record.Offset)
			case failure := <-client.Errors():
				fmt.Println("failed", failure.Msg.Value, kind(failure.Err))
			}
		}
	}()
	return producer{
		send: func(partition int32, value string) {
			client.Input() <- &sarama.ProducerMessage{Topic: w.name, Partition: partition, Value: sarama.StringEncoder(value)}
		},
		steps: map[string]func() error{"begin": client.BeginTxn, "commit": client.CommitTxn, "abort": client.AbortTxn},
	}
}

type saramaHandler struct{}

func (saramaHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (saramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (saramaHandler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case record, open := <-claim.Messages():
			if !open {
				return nil
			}
			fmt.Println("read", record.Topic, record.Partition, record.Offset, string(record.Value))
			session.MarkMessage(record, "")
		case <-session.Context().Done():
			return nil
		}
	}
}

func consumeWithSarama(w worker) {
	config := saramaConfig(w)
	config.Consumer.Group.Session.Timeout = sessionTimeout
	config.Consumer.Group.Heartbeat.Interval = heartbeatInterval
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	group, err := sarama.NewConsumerGroup(w.brokers, w.name, config)
	exitAfter(err)
	go reportSaramaCommits(w)
	for {
		if err := group.Consume(context.Background(), w.topics, saramaHandler{}); err != nil {
			fmt.Println("error", kind(err))
			time.Sleep(time.Second)
		}
	}
}

// reportSaramaCommits asks the coordinator, because Sarama does not return the result of a commit.
func reportSaramaCommits(w worker) {
	for range time.Tick(2 * time.Second) {
		// A new client each time needs no recovery from a broken connection.
		admin, err := sarama.NewClusterAdmin(w.brokers, saramaConfig(w))
		if err != nil {
			continue
		}
		if offsets, err := admin.ListConsumerGroupOffsets(w.name, nil); err == nil {
			for _, topic := range w.topics {
				for partition := int32(0); offsets.GetBlock(topic, partition) != nil; partition++ {
					fmt.Println("committed", topic, partition, offsets.GetBlock(topic, partition).Offset)
				}
			}
		}
		admin.Close()
	}
}
