package main

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

var franzCodecs = map[string]kgo.CompressionCodec{
	"gzip":   kgo.GzipCompression(),
	"snappy": kgo.SnappyCompression(),
	"lz4":    kgo.Lz4Compression(),
	"zstd":   kgo.ZstdCompression(),
}

type franz struct {
	bootstrap           []string
	hasConsumerProtocol bool
	producers           map[string]*kgo.Client
}

func newFranz(bootstrap []string, hasConsumerProtocol bool) *franz {
	return &franz{bootstrap, hasConsumerProtocol, map[string]*kgo.Client{}}
}

func (f *franz) client(options ...kgo.Opt) *kgo.Client {
	return must(kgo.NewClient(append(options, kgo.SeedBrokers(f.bootstrap...))...))
}

func franzSend(client *kgo.Client, topic string, values []string) (acknowledged []string) {
	var records []*kgo.Record
	for _, value := range values {
		records = append(records, &kgo.Record{Topic: topic, Key: []byte(value), Value: []byte(value)})
	}
	for _, result := range client.ProduceSync(context.Background(), records...) {
		if result.Err == nil {
			acknowledged = append(acknowledged, string(result.Record.Value))
		}
	}
	return acknowledged
}

func (f *franz) produce(topic, mode string, values []string) []string {
	if f.producers[mode] == nil {
		var options []kgo.Opt
		if codec, isCodec := franzCodecs[mode]; isCodec {
			options = append(options, kgo.ProducerBatchCompression(codec))
		}
		f.producers[mode] = f.client(options...)
	}
	return franzSend(f.producers[mode], topic, values)
}

// It commits offsets in a transaction only as a member of the group.
func (f *franz) transact(topic string, commits bool, values []string) {
	client := f.client(kgo.TransactionalID(topic))
	defer client.Close()
	check(client.BeginTransaction())
	require(len(franzSend(client, topic, values)) == len(values), "an acknowledgement")
	check(client.EndTransaction(context.Background(), kgo.TransactionEndTry(commits)))
}

func (f *franz) consume(ctx context.Context, m member) {
	var owned []int32
	assigned := func(_ context.Context, _ *kgo.Client, added map[string][]int32) {
		owned = append(owned, added[m.topic]...)
		m.reportPartitions(owned)
	}
	lost := func(_ context.Context, _ *kgo.Client, removed map[string][]int32) {
		owned = slices.DeleteFunc(owned, func(it int32) bool {
			return slices.Contains(removed[m.topic], it)
		})
		m.reportPartitions(owned)
	}
	// The commit is what the default callback does.
	revoked := func(ctx context.Context, client *kgo.Client, removed map[string][]int32) {
		client.CommitUncommittedOffsets(ctx)
		lost(ctx, client, removed)
	}
	options := []kgo.Opt{
		kgo.ConsumerGroup(m.group), kgo.ConsumeTopics(m.topic), kgo.GreedyAutoCommit(),
		kgo.OnPartitionsAssigned(assigned), kgo.OnPartitionsRevoked(revoked), kgo.OnPartitionsLost(lost),
	}
	if m.isolation == "read_committed" {
		options = append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if f.hasConsumerProtocol {
		options = append(options, kgo.ServerSideBalancer())
	}
	client := f.client(options...)
	defer client.Close()
	for ctx.Err() == nil {
		client.PollFetches(ctx).EachRecord(func(record *kgo.Record) { m.reportValue(record.Value) })
	}
}

func (f *franz) administer(topic, group string) {
	admin := kadm.NewClient(f.client())
	defer admin.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 15*time.Second)
	defer cancel()
	must(admin.CreateTopic(ctx, 1, 2, nil, topic))
	check(must(admin.UpdatePartitions(ctx, 2, topic)).Error())
	change := []kadm.AlterConfig{{Name: "retention.ms", Value: kadm.StringPtr("12345678")}}
	check(must(admin.AlterTopicConfigs(ctx, change, topic))[0].Err)
	configs := must(admin.DescribeTopicConfigs(ctx, topic))[0].Configs
	isChanged := func(it kadm.Config) bool { return it.MaybeValue() == "12345678" }
	require(slices.ContainsFunc(configs, isChanged), "the setting")
	require(len(must(admin.ListEndOffsets(ctx, topic))[topic]) == 2, "the new partition")
	if f.hasConsumerProtocol {
		require(len(must(admin.DescribeConsumerGroups(ctx, group))[group].Members) > 0, "the member")
	} else {
		require(len(must(admin.DescribeGroups(ctx, group))[group].Members) > 0, "the member")
	}
	require(slices.Contains(must(admin.ListGroups(ctx)).Groups(), group), "the group")
	must(admin.DeleteTopic(ctx, topic))
}
