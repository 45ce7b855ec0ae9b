// Publishes clicks asynchronously, and prints each one that it has handed to the producer.
//
// Bug: the producer is not flushed on SIGTERM, so buffered clicks are lost on every deployment.
// Fix: flush before exiting.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	fixed := flag.Bool("fixed", false, "flush before exiting")
	flag.Parse()
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.DefaultProduceTopic("clicks"),
		kgo.ProducerLinger(500*time.Millisecond),
	)
	if err != nil {
		log.Fatal(err)
	}
	for number := 1; running.Err() == nil; number++ {
		id := fmt.Sprintf("%s-%d", os.Getenv("REHEARSAL_PROCESS"), number)
		fmt.Println("rehearsal: accepted", id)
		client.Produce(context.Background(), kgo.KeyStringRecord(id, "/"), checkDelivery)
		time.Sleep(50 * time.Millisecond)
	}
	if *fixed {
		if err := client.Flush(context.Background()); err != nil {
			log.Fatal(err)
		}
	}
}

func checkDelivery(click *kgo.Record, err error) {
	if err != nil {
		log.Print(err)
		fmt.Println("rehearsal: failed", string(click.Key))
	}
}
