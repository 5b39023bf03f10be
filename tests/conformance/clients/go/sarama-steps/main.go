// The steps of README.md with any release of sarama.
package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/IBM/sarama"

	. "raftkafka/conformance/steps"
)

// The newest protocol of the release. The steps auto-create and default-group use the default, which is much older.
func newConfig() *sarama.Config {
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	config.Producer.RequiredAcks, config.Producer.Return.Successes = sarama.WaitForAll, true
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Consumer.MaxWaitTime, config.Consumer.Return.Errors = 20*time.Millisecond, true
	config.Consumer.Offsets.Initial, config.Consumer.Offsets.AutoCommit.Enable = sarama.OffsetOldest, false
	// Without a retention, releases 1.3x commit with version 1 of OffsetCommit, which Kafka 4 has removed.
	config.Consumer.Offsets.Retention = time.Hour
	return config
}

func idempotent() *sarama.Config {
	config := newConfig()
	config.Producer.Idempotent, config.Net.MaxOpenRequests = true, 1
	return config
}

func admin() sarama.ClusterAdmin { return Must(sarama.NewClusterAdmin(Servers, newConfig())) }

func partitions(topic string) int {
	return len(Must(admin().DescribeTopics([]string{topic}))[0].Partitions)
}

func retention() string {
	resource := sarama.ConfigResource{Type: sarama.TopicResource, Name: Topic, ConfigNames: []string{Retention}}
	entries, err := admin().DescribeConfig(resource)
	if err != nil && partitions(Topic) == 0 {
		return ""
	}
	return Must(entries, err)[0].Value
}

func topics() {
	hour, hours := "3600000", "7200000"
	Step("create-topic", func() any {
		detail := sarama.TopicDetail{NumPartitions: 2, ReplicationFactor: 1, ConfigEntries: map[string]*string{Retention: &hour}}
		Check(admin().CreateTopic(Topic, &detail, false))
		return Until(2, func() int { return partitions(Topic) })
	})
	Step("describe-config", func() any { return Until(hour, retention) })
	Step("alter-config", func() any {
		Check(admin().AlterConfig(sarama.TopicResource, Topic, map[string]*string{Retention: &hours}, false))
		return Until(hours, retention)
	})
	Step("add-partitions", func() any {
		Check(admin().CreatePartitions(Topic, 3, nil, false))
		return Until(3, func() int { return partitions(Topic) })
	})
	Step("delete-topic", func() any {
		Check(admin().DeleteTopic(Topic))
		return Until(false, func() bool {
			return slices.Contains(Must(Must(sarama.NewClient(Servers, newConfig())).Topics()), Topic)
		})
	})
}

func produce(partition int, config *sarama.Config) string {
	producer := Must(sarama.NewSyncProducer(Servers, config))
	defer producer.Close()
	var messages []*sarama.ProducerMessage
	for _, each := range Records() {
		messages = append(messages, &sarama.ProducerMessage{Topic: Name, Partition: int32(partition), Timestamp: each.Time,
			Key: sarama.ByteEncoder(each.Key), Value: sarama.ByteEncoder(each.Value),
			Headers: []sarama.RecordHeader{{Key: []byte("h"), Value: each.Header}}})
	}
	if err := producer.SendMessages(messages); err != nil {
		panic(err.(sarama.ProducerErrors)[0])
	}
	var offsets []int64
	for _, each := range messages {
		offsets = append(offsets, each.Offset)
	}
	return Words(offsets...)
}

func send(producer sarama.SyncProducer, topic, value string) {
	_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(value)})
	Check(err)
}

func record(message *sarama.ConsumerMessage) Record {
	found := Record{Offset: message.Offset, Key: message.Key, Value: message.Value, Time: message.Timestamp}
	for _, header := range message.Headers {
		found.Header = header.Value
	}
	return found
}

func read(topic string, partition, count int, config *sarama.Config) (found []Record) {
	consumer := Must(Must(sarama.NewConsumer(Servers, config)).ConsumePartition(topic, int32(partition), sarama.OffsetOldest))
	defer consumer.AsyncClose()
	for len(found) < count {
		select {
		case message := <-consumer.Messages():
			found = append(found, record(message))
		case err := <-consumer.Errors():
			panic(err)
		}
	}
	return found
}

func offset(partition int32, at int64) int64 {
	return Must(Must(sarama.NewClient(Servers, newConfig())).GetOffset(Name, partition, at))
}

func records() {
	for partition, codec := range Codecs {
		Step("produce-"+codec, func() any {
			config := newConfig()
			config.Producer.Compression = sarama.CompressionCodec(partition)
			config.Producer.Flush.Messages, config.Producer.Flush.Frequency = 10, time.Second
			return produce(partition, config)
		})
		Step("consume-"+codec, func() any { return Words(read(Name, partition, 10, newConfig())...) })
	}
	Step("produce-idempotent", func() any { return produce(5, idempotent()) })
	Step("offsets-by-time", func() any {
		within, after := Start.UnixMilli()+4_500, Start.UnixMilli()+10_000
		return Words(offset(0, within), offset(1, within), offset(0, after), offset(1, after))
	})
	Step("delete-records", func() any {
		Check(admin().DeleteRecords(Name, map[int32]int64{0: 3}))
		return offset(0, sarama.OffsetOldest)
	})
	Step("watermarks", func() any { return Words(offset(1, sarama.OffsetOldest), offset(1, sarama.OffsetNewest)) })
}

type member struct{ records chan Record }

func (member) Setup(sarama.ConsumerGroupSession) error { return nil }
func (member) Cleanup(session sarama.ConsumerGroupSession) error {
	session.Commit()
	return nil
}
func (m member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		session.MarkMessage(message, "")
		m.records <- record(message)
	}
	return nil
}

func asMember(name string, count int, config *sarama.Config) string {
	group := Must(sarama.NewConsumerGroup(Servers, name, config))
	ctx, finish := context.WithCancel(context.Background())
	defer finish()
	one, ended := member{make(chan Record, 100)}, make(chan error)
	go func() { ended <- group.Consume(ctx, []string{Group}, one) }()
	var found []Record
	for len(found) < count {
		select {
		case each := <-one.records:
			found = append(found, each)
		case err := <-ended:
			panic(errors.Join(errors.New("the session has ended"), err))
		}
	}
	finish()
	Check(<-ended)
	Check(group.Close())
	return Values(found)
}

func committed(group, topic string, partitions ...int32) string {
	response := Must(admin().ListConsumerGroupOffsets(group, map[string][]int32{topic: partitions}))
	var offsets []int64
	for _, each := range partitions {
		offsets = append(offsets, response.GetBlock(topic, each).Offset)
	}
	return Words(offsets...)
}

func groups() {
	listed := func() any {
		_, found := Must(admin().ListConsumerGroups())[Group]
		return found
	}
	Step("group-consume", func() any { return asMember(Group, 12, newConfig()) })
	Step("group-offsets", func() any { return committed(Group, Group, 0, 1, 2) })
	Step("default-group", func() any {
		config := sarama.NewConfig()
		config.Consumer.Offsets.Initial = sarama.OffsetOldest
		asMember(Name+"-default", 12, config)
		return committed(Name+"-default", Group, 0, 1, 2)
	})
	Step("group-resume", func() any {
		send(Must(sarama.NewSyncProducer(Servers, newConfig())), Group, "more")
		return asMember(Group, 1, newConfig())
	})
	Step("list-groups", listed)
	Step("describe-group", func() any { return Must(admin().DescribeConsumerGroups([]string{Group}))[0].State })
	Step("delete-group", func() any {
		Check(admin().DeleteConsumerGroup(Group))
		return listed()
	})
}

func main() {
	Step("metadata", func() any { return partitions(Name) })
	topics()
	records()
	groups()
	transactions()
	Step("auto-create", func() any {
		producer := Must(sarama.NewSyncProducer(Servers, nil))
		for number := range 10 {
			send(producer, Name+"-auto", fmt.Sprint(number))
		}
		return Values(read(Name+"-auto", 0, 10, nil))
	})
}
