// Writes an audit entry for each order.
//
// Bug: offsets are committed before the entries are acknowledged. Produce only buffers a record,
// so a crash or a delivery error after the commit loses the entry.
// Fix: flush before committing.
package main

import (
	"context"
	"flag"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	fixed := flag.Bool("fixed", false, "flush before committing")
	flag.Parse()
	ctx := context.Background()

	client, err := kgo.NewClient(
		kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")...),
		kgo.ConsumerGroup("audit"),
		kgo.ConsumeTopics("orders"),
		kgo.DisableAutoCommit(),
		kgo.DefaultProduceTopic("audit-log"),
	)
	check(err)
	for {
		orders := client.PollFetches(ctx)
		check(orders.Err())
		for _, order := range orders.Records() {
			entry := kgo.KeySliceRecord(order.Key, order.Value)
			client.Produce(ctx, entry, func(_ *kgo.Record, err error) { check(err) })
		}
		if *fixed {
			check(client.Flush(ctx))
		}
		// A failed commit, as during a rebalance, causes at most a redelivery.
		if err := client.CommitUncommittedOffsets(ctx); err != nil {
			log.Print(err)
		}
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
