// Command go-workers has the workers of `cargo acceptance clients` for franz-go and Sarama. Its first argument names the
// client. tests/process/chaos/worker.rs describes the other arguments and the lines.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"
)

const (
	requestTimeout     = 5 * time.Second
	transactionTimeout = 20 * time.Second
	sessionTimeout     = 6 * time.Second
	heartbeatInterval  = 2 * time.Second
)

type worker struct {
	brokers    []string
	role, name string
	topics     []string
}

type producer struct {
	send  func(partition int32, value string)
	steps map[string]func() error
}

func main() {
	if len(os.Args) < 5 {
		log.Fatal("usage: go-workers franz-go|sarama BOOTSTRAP ROLE NAME TOPIC…")
	}
	log.SetFlags(log.Ltime | log.Lmicroseconds | log.LUTC)
	w := worker{strings.Split(os.Args[2], ","), os.Args[3], os.Args[4], os.Args[5:]}
	switch isSarama := os.Args[1] == "sarama"; {
	case w.role == "consumer" && isSarama:
		consumeWithSarama(w)
	case w.role == "consumer":
		consumeWithFranz(w)
	case isSarama:
		serve(saramaProducer(w))
	default:
		serve(franzProducer(w))
	}
}

func serve(p producer) {
	fmt.Println("done")
	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		words := strings.Fields(commands.Text())
		for at := 1; at < len(words); at += 2 {
			partition, err := strconv.ParseInt(words[at], 10, 32)
			exitAfter(err)
			p.send(int32(partition), words[at+1])
		}
		if step, found := p.steps[words[0]]; found {
			if err := step(); err != nil {
				fmt.Println("refused", kind(err))
			} else {
				fmt.Println("done")
			}
		}
	}
}

// kind returns the start of the innermost error's text, which has no addresses or offsets.
func kind(err error) string {
	log.Print(err)
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	text := strings.TrimPrefix(strings.TrimPrefix(err.Error(), "kafka server: "), "kafka: ")
	text, _, _ = strings.Cut(text, ":")
	words := strings.Fields(text)
	return strings.Join(words[:min(len(words), 8)], " ")
}

func exitAfter(err error) {
	if err != nil {
		fmt.Println("error", kind(err))
		os.Exit(1)
	}
}
