// Command go-member is a franz-go group member that reports what it owns and reads.
//
// tests/process/consumer_groups/member.rs describes the arguments, and events.rs beside it the lines.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

type reporter struct {
	name   string
	events *os.File
}

func main() {
	if len(os.Args) != 7 {
		log.Fatal("usage: go-member BOOTSTRAP TOPIC GROUP classic|consumer NAME DIR")
	}
	bootstrap, topic, group, protocol, name, dir := os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5], os.Args[6]
	events, err := os.OpenFile(filepath.Join(dir, "events"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		log.Fatal(err)
	}
	out := reporter{name, events}
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(bootstrap, ",")...),
		kgo.ClientID(name),
		kgo.ConsumeTopics(topic),
		kgo.ConsumerGroup(group),
		kgo.WithLogger(kgo.BasicLogger(os.Stderr, kgo.LogLevelInfo, nil)),
		// The member must find a new coordinator well within the short session timeout.
		kgo.RetryBackoffFn(func(int) time.Duration { return 500 * time.Millisecond }),
		kgo.MetadataMinAge(500 * time.Millisecond),
		kgo.FetchMaxWait(500 * time.Millisecond),
		// Only reported records are committed, so that a kill cannot hide one.
		kgo.AutoCommitMarks(),
		kgo.AutoCommitInterval(time.Second),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			out.partitions("assigned", partitions[topic])
		}),
		kgo.OnPartitionsRevoked(func(ctx context.Context, client *kgo.Client, partitions map[string][]int32) {
			out.partitions("revoked", partitions[topic])
			if err := client.CommitMarkedOffsets(ctx); err != nil {
				log.Print("commit: ", err)
			}
		}),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			out.partitions("lost", partitions[topic])
		}),
	}
	if protocol == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	} else {
		options = append(options, kgo.Balancers(kgo.RangeBalancer()), kgo.HeartbeatInterval(500*time.Millisecond))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	for !exists(filepath.Join(dir, name+".leave")) {
		poll(client, out)
	}
}

func poll(client *kgo.Client, out reporter) {
	ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
	defer cancel()
	fetches := client.PollFetches(ctx)
	fetches.EachError(func(_ string, _ int32, err error) {
		if !errors.Is(err, context.DeadlineExceeded) {
			log.Print("poll: ", err)
		}
	})
	fetches.EachRecord(func(record *kgo.Record) {
		out.event("read", strings.Split(string(record.Value), ":")[1])
		client.MarkCommitRecords(record)
	})
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func (r reporter) partitions(kind string, partitions []int32) {
	for _, partition := range partitions {
		r.event(kind, partition)
	}
}

func (r reporter) event(kind string, number any) {
	if _, err := fmt.Fprintln(r.events, r.name, kind, number); err != nil {
		log.Fatal(err)
	}
}
