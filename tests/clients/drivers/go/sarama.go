package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/IBM/sarama"
)

type saramaDriver struct {
	bootstrap []string
	producers map[string]sarama.SyncProducer
}

func newSarama(bootstrap []string) *saramaDriver {
	return &saramaDriver{bootstrap, map[string]sarama.SyncProducer{}}
}

func saramaProducerConfig(mode string) *sarama.Config {
	config := sarama.NewConfig()
	config.Producer.Return.Successes = true
	switch mode {
	case "default":
	case "acks-all":
		config.Producer.RequiredAcks = sarama.WaitForAll
	case "idempotent":
		config.Producer.RequiredAcks = sarama.WaitForAll
		config.Producer.Idempotent = true
		config.Net.MaxOpenRequests = 1
		// By default it gives up after 0.3 s, and goes on with later records in a new epoch.
		config.Producer.Retry.Max = 300
	default:
		check(config.Producer.Compression.UnmarshalText([]byte(mode)))
	}
	return config
}

func saramaSend(producer sarama.SyncProducer, topic string, values []string) []string {
	var messages []*sarama.ProducerMessage
	for _, value := range values {
		text := sarama.StringEncoder(value)
		messages = append(messages, &sarama.ProducerMessage{Topic: topic, Key: text, Value: text})
	}
	var failures sarama.ProducerErrors
	if err := producer.SendMessages(messages); !errors.As(err, &failures) {
		check(err)
	}
	return slices.DeleteFunc(slices.Clone(values), func(value string) bool {
		return slices.ContainsFunc(failures, func(failure *sarama.ProducerError) bool {
			return failure.Msg.Value == sarama.StringEncoder(value)
		})
	})
}

func (s *saramaDriver) produce(topic, mode string, values []string) []string {
	if s.producers[mode] == nil {
		s.producers[mode] = must(sarama.NewSyncProducer(s.bootstrap, saramaProducerConfig(mode)))
	}
	return saramaSend(s.producers[mode], topic, values)
}

func (s *saramaDriver) transact(topic string, commits bool, values []string) {
	config := saramaProducerConfig("idempotent")
	config.Producer.Transaction.ID = topic
	producer := must(sarama.NewSyncProducer(s.bootstrap, config))
	defer producer.Close()
	check(producer.BeginTxn())
	require(len(saramaSend(producer, topic, values)) == len(values), "an acknowledgement")
	offsets := map[string][]*sarama.PartitionOffsetMetadata{topic: {{Offset: int64(len(values))}}}
	check(producer.AddOffsetsToTxn(offsets, topic))
	if commits {
		check(producer.CommitTxn())
	} else {
		check(producer.AbortTxn())
	}
}

func (s *saramaDriver) consume(ctx context.Context, m member) {
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	if m.isolation == "read_committed" {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	group := must(sarama.NewConsumerGroup(s.bootstrap, m.group, config))
	defer group.Close()
	for ctx.Err() == nil {
		if group.Consume(ctx, []string{m.topic}, m) != nil {
			time.Sleep(100 * time.Millisecond)
		}
	}
}

func (m member) Setup(session sarama.ConsumerGroupSession) error {
	m.reportPartitions(session.Claims()[m.topic])
	return nil
}

func (m member) Cleanup(sarama.ConsumerGroupSession) error {
	m.reportPartitions(nil)
	return nil
}

func (m member) ConsumeClaim(
	session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim,
) error {
	for message := range claim.Messages() {
		m.reportValue(message.Value)
		session.MarkMessage(message, "")
	}
	return nil
}

func (s *saramaDriver) administer(topic, group string) {
	admin := must(sarama.NewClusterAdmin(s.bootstrap, sarama.NewConfig()))
	defer admin.Close()
	check(admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: 1, ReplicationFactor: 2}, false))
	check(admin.CreatePartitions(topic, 2, nil, false))
	value := "12345678"
	change := map[string]sarama.IncrementalAlterConfigsEntry{"retention.ms": {Value: &value}}
	check(admin.IncrementalAlterConfig(sarama.TopicResource, topic, change, false))
	resource := sarama.ConfigResource{Type: sarama.TopicResource, Name: topic}
	configs := must(admin.DescribeConfig(resource))
	isChanged := func(it sarama.ConfigEntry) bool { return it.Value == value }
	require(slices.ContainsFunc(configs, isChanged), "the setting")
	require(len(must(admin.DescribeTopics([]string{topic}))[0].Partitions) == 2, "the new partition")
	require(len(must(admin.DescribeConsumerGroups([]string{group}))[0].Members) > 0, "the member")
	require(must(admin.ListConsumerGroups())[group] != "", "the group")
	check(admin.DeleteTopic(topic))
}
