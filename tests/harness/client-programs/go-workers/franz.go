package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func franzClient(w worker, options ...kgo.Opt) *kgo.Client {
	now := func() string { return time.Now().UTC().Format("15:04:05.000 ") }
	client, err := kgo.NewClient(append(options,
		kgo.SeedBrokers(w.brokers...),
		kgo.ClientID(w.name),
		kgo.RequestTimeoutOverhead(requestTimeout),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, now)),
	)...)
	exitAfter(err)
	return client
}

func franzProducer(w worker) producer {
	ctx := context.Background()
	options := []kgo.Opt{
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProduceRequestTimeout(requestTimeout),
		kgo.ProducerOnDataLossDetected(func(string, int32) { fmt.Println("error data loss detected") }),
	}
	if w.role == "transactional" {
		options = append(options, kgo.TransactionalID(w.name), kgo.TransactionTimeout(transactionTimeout))
	}
	client := franzClient(w, options...)
	_, _, err := client.ProducerID(ctx)
	exitAfter(err)
	onDelivery := func(record *kgo.Record, err error) {
		if err != nil {
			fmt.Println("failed", string(record.Value), kind(err))
		} else {
			fmt.Println("acked", string(record.Value), record.Offset)
		}
	}
	return producer{
		send: func(partition int32, value string) {
			client.Produce(ctx, &kgo.Record{Topic: w.name, Partition: partition, Value: []byte(value)}, onDelivery)
		},
		steps: map[string]func() error{
			"begin":  client.BeginTransaction,
			"commit": func() error { return client.EndTransaction(ctx, kgo.TryCommit) },
			"abort": func() error {
				exitAfter(client.AbortBufferedRecords(ctx))
				return client.EndTransaction(ctx, kgo.TryAbort)
			},
		},
	}
}

func consumeWithFranz(w worker) {
	ctx := context.Background()
	client := franzClient(w,
		kgo.ConsumerGroup(w.name),
		kgo.ConsumeTopics(w.topics...),
		kgo.SessionTimeout(sessionTimeout),
		kgo.HeartbeatInterval(heartbeatInterval),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
	)
	for {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { fmt.Println("error", kind(err)) })
		records := fetches.Records()
		for _, record := range records {
			fmt.Println("read", record.Topic, record.Partition, record.Offset, string(record.Value))
		}
		if err := client.CommitRecords(ctx, records...); err != nil {
			fmt.Println("error", kind(err))
		} else {
			for _, record := range records {
				fmt.Println("committed", record.Topic, record.Partition, record.Offset+1)
			}
		}
		client.AllowRebalance()
	}
}
