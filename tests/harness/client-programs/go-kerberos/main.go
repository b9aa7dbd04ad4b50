// Produces each line of standard input with franz-go and Kerberos.
//
//	go-kerberos BOOTSTRAP TOPIC USER REALM KEYTAB
package main

import (
	"bufio"
	"context"
	"log"
	"os"
	"time"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	if len(os.Args) != 6 {
		log.Fatal("usage: go-kerberos BOOTSTRAP TOPIC USER REALM KEYTAB")
	}
	settings, err := config.Load(os.Getenv("KRB5_CONFIG"))
	check(err)
	keys, err := keytab.Load(os.Args[5])
	check(err)
	auth := kerberos.Auth{
		Client:           client.NewWithKeytab(os.Args[3], os.Args[4], keys, settings),
		Service:          "kafka",
		PersistAfterAuth: true,
	}
	producer, err := kgo.NewClient(
		kgo.SeedBrokers(os.Args[1]),
		kgo.DefaultProduceTopic(os.Args[2]),
		kgo.SASL(auth.AsMechanism()),
		kgo.RecordDeliveryTimeout(30*time.Second),
	)
	check(err)
	defer producer.Close()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		check(producer.ProduceSync(context.Background(), kgo.StringRecord(lines.Text())).FirstErr())
	}
}
