// Command franz writes a new topic with acks=all through franz-go, and reads it back in a group.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const patience = 90 * time.Second

func main() {
	truststore := flag.String("truststore", "", "PEM: whose certificates are trusted; without it plain text is spoken")
	keystore := flag.String("keystore", "", "PEM: the client's own key and certificate")
	mechanism := flag.String("mechanism", "", "by which to log in; without it nobody does")
	user := flag.String("user", "", "who logs in")
	password := flag.String("password", "", "with what")
	token := flag.String("token", "", "instead of both")
	flag.Parse()
	var options []kgo.Opt
	if *mechanism != "" {
		options = append(options, kgo.SASL(login(*mechanism, *user, *password, *token)))
	}
	if err := run(flag.Args(), *truststore, *keystore, options); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func login(mechanism, user, password, token string) sasl.Mechanism {
	switch mechanism {
	case "PLAIN":
		return plain.Auth{User: user, Pass: password}.AsMechanism()
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	default:
		return oauth.Auth{Token: token}.AsMechanism()
	}
}

func run(arguments []string, truststore, keystore string, options []kgo.Opt) error {
	if len(arguments) != 3 {
		return errors.New("franz [OPTIONS] BOOTSTRAP TOPIC COUNT")
	}
	topic := arguments[1]
	count, err := strconv.Atoi(arguments[2])
	if err != nil {
		return err
	}
	options = append(options, kgo.SeedBrokers(strings.Split(arguments[0], ",")...))
	if truststore != "" {
		config, err := protection(truststore, keystore)
		if err != nil {
			return err
		}
		options = append(options, kgo.DialTLSConfig(config))
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := write(ctx, options, topic, count); err != nil {
		return err
	}
	return read(ctx, options, topic, count)
}

func protection(truststore, keystore string) (*tls.Config, error) {
	pem, err := os.ReadFile(truststore)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if !config.RootCAs.AppendCertsFromPEM(pem) {
		return nil, fmt.Errorf("%s holds no certificate", truststore)
	}
	if keystore != "" {
		own, err := tls.LoadX509KeyPair(keystore, keystore)
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{own}
	}
	return config, nil
}

func write(ctx context.Context, options []kgo.Opt, topic string, count int) error {
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	if _, err := kadm.NewClient(client).CreateTopic(ctx, 3, 3, nil, topic); err != nil {
		return err
	}
	// Acknowledged by all in-sync replicas unless said otherwise.
	records := make([]*kgo.Record, count)
	for number := range records {
		records[number] = &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, "value %d", number)}
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}

func read(ctx context.Context, options []kgo.Opt, topic string, count int) error {
	group := []kgo.Opt{
		kgo.ConsumerGroup(topic + "-readers"),
		kgo.ConsumeTopics(topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
	}
	client, err := kgo.NewClient(append(options, group...)...)
	if err != nil {
		return err
	}
	defer client.Close()
	found := map[string]int{}
	for total := 0; total < count; {
		fetched := client.PollFetches(ctx)
		if err := fetched.Err0(); err != nil {
			return fmt.Errorf("%d of %d records read: %w", total, count, err)
		}
		fetched.EachRecord(func(record *kgo.Record) {
			found[string(record.Value)]++
			total++
		})
	}
	for number := range count {
		value := fmt.Sprintf("value %d", number)
		if found[value] != 1 {
			return fmt.Errorf("%q was read %d times", value, found[value])
		}
	}
	fmt.Printf("%d records equal\n", count)
	return nil
}
