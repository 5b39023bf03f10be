// The steps of README.md with any release of kafka-go.
package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/segmentio/kafka-go"

	. "raftkafka/conformance/steps"
)

var ctx = context.Background()

// Each client has its own transport, which otherwise keeps the metadata for seconds.
func client() *kafka.Client {
	return &kafka.Client{Addr: kafka.TCP(Servers...), Transport: &kafka.Transport{}}
}

func partitions(name string) int {
	return len(Must(client().Metadata(ctx, &kafka.MetadataRequest{Topics: []string{name}})).Topics[0].Partitions)
}

func retention() string {
	asked := kafka.DescribeConfigRequestResource{ResourceType: kafka.ResourceTypeTopic, ResourceName: Topic, ConfigNames: []string{Retention}}
	found := Must(client().DescribeConfigs(ctx, &kafka.DescribeConfigsRequest{Resources: []kafka.DescribeConfigRequestResource{asked}})).Resources[0]
	if errors.Is(found.Error, kafka.UnknownTopicOrPartition) {
		return ""
	}
	return Must(found.ConfigEntries, found.Error)[0].ConfigValue
}

func topics() {
	Step("create-topic", func() any {
		topic := kafka.TopicConfig{Topic: Topic, NumPartitions: 2, ReplicationFactor: 1,
			ConfigEntries: []kafka.ConfigEntry{{ConfigName: Retention, ConfigValue: "3600000"}}}
		Check(Must(client().CreateTopics(ctx, &kafka.CreateTopicsRequest{Topics: []kafka.TopicConfig{topic}})).Errors[Topic])
		return Until(2, func() int { return partitions(Topic) })
	})
	Step("describe-config", func() any { return Until("3600000", retention) })
	Step("alter-config", func() any {
		request := kafka.IncrementalAlterConfigsRequest{Resources: []kafka.IncrementalAlterConfigsRequestResource{{
			ResourceType: kafka.ResourceTypeTopic, ResourceName: Topic,
			Configs: []kafka.IncrementalAlterConfigsRequestConfig{{Name: Retention, Value: "7200000"}}}}}
		Check(Must(client().IncrementalAlterConfigs(ctx, &request)).Resources[0].Error)
		return Until("7200000", retention)
	})
	Step("add-partitions", func() any {
		request := kafka.CreatePartitionsRequest{Topics: []kafka.TopicPartitionsConfig{{Name: Topic, Count: 3}}}
		Check(Must(client().CreatePartitions(ctx, &request)).Errors[Topic])
		return Until(3, func() int { return partitions(Topic) })
	})
	Step("delete-topic", func() any {
		Check(Must(client().DeleteTopics(ctx, &kafka.DeleteTopicsRequest{Topics: []string{Topic}})).Errors[Topic])
		return Until(false, func() bool { return partitions(Topic) > 0 })
	})
}

func write(topic string, partition int, codec kafka.Compression, messages ...kafka.Message) string {
	var offsets []int64
	writer := kafka.Writer{Addr: kafka.TCP(Servers...), Topic: topic, Compression: codec, RequiredAcks: kafka.RequireAll,
		BatchSize: len(messages), Balancer: kafka.BalancerFunc(func(kafka.Message, ...int) int { return partition }),
		Completion: func(sent []kafka.Message, _ error) {
			for _, each := range sent {
				offsets = append(offsets, each.Offset)
			}
		}}
	Check(writer.WriteMessages(ctx, messages...))
	Check(writer.Close())
	return Words(offsets...)
}

// In a group, each record is also committed.
func read(topic string, partition, count int, group string) (found []Record) {
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: Servers, Topic: topic, Partition: partition, GroupID: group, MaxWait: 200 * time.Millisecond})
	for len(found) < count {
		message := Must(reader.ReadMessage(ctx))
		one := Record{Offset: message.Offset, Key: message.Key, Value: message.Value, Time: message.Time}
		for _, header := range message.Headers {
			one.Header = header.Value
		}
		found = append(found, one)
	}
	Check(reader.Close())
	return found
}

func leader(topic string, partition int) *kafka.Conn {
	return Must(kafka.DialLeader(ctx, "tcp", Servers[0], topic, partition))
}

func records() {
	var messages []kafka.Message
	for _, each := range Records() {
		messages = append(messages, kafka.Message{Key: each.Key, Value: each.Value, Time: each.Time, Headers: []kafka.Header{{Key: "h", Value: each.Header}}})
	}
	for partition, codec := range Codecs {
		Step("produce-"+codec, func() any { return write(Name, partition, kafka.Compression(partition), messages...) })
		Step("consume-"+codec, func() any { return Words(read(Name, partition, 10, "")...) })
	}
	Step("offsets-by-time", func() any {
		at := func(partition int, later time.Duration) int64 {
			return Must(leader(Name, partition).ReadOffset(Start.Add(later * time.Millisecond)))
		}
		return Words(at(0, 4_500), at(1, 4_500), at(0, 10_000), at(1, 10_000))
	})
	Step("watermarks", func() any {
		first, last, err := leader(Name, 1).ReadOffsets()
		return Must(Words(first, last), err)
	})
}

func groups() {
	listed := func() any {
		found := Must(client().ListGroups(ctx, &kafka.ListGroupsRequest{}))
		return slices.ContainsFunc(Must(found.Groups, found.Error), func(each kafka.ListGroupsResponseGroup) bool { return each.GroupID == Group })
	}
	Step("group-consume", func() any { return Values(read(Group, 0, 12, Group)) })
	Step("group-offsets", func() any {
		found := Must(client().OffsetFetch(ctx, &kafka.OffsetFetchRequest{GroupID: Group, Topics: map[string][]int{Group: {0, 1, 2}}}))
		var offsets []int64
		for _, each := range Must(found.Topics, found.Error)[Group] {
			offsets = append(offsets, each.CommittedOffset)
		}
		return Words(offsets...)
	})
	Step("group-resume", func() any {
		write(Group, 0, 0, kafka.Message{Value: []byte("more")})
		return Values(read(Group, 0, 1, Group))
	})
	Step("list-groups", listed)
	Step("describe-group", func() any {
		return Must(client().DescribeGroups(ctx, &kafka.DescribeGroupsRequest{GroupIDs: []string{Group}})).Groups[0].GroupState
	})
	Step("delete-group", func() any {
		Check(Must(client().DeleteGroups(ctx, &kafka.DeleteGroupsRequest{GroupIDs: []string{Group}})).Errors[Group])
		return listed()
	})
}

func newTopics() {
	var digits []kafka.Message
	for number := range 10 {
		digits = append(digits, kafka.Message{Value: fmt.Append(nil, number)})
	}
	// The default writer asks for no acknowledgement, so it does not notice if the broker refuses its records.
	Step("auto-create", func() any {
		writer := kafka.Writer{Addr: kafka.TCP(Servers...), Topic: Name + "-auto", AllowAutoTopicCreation: true, BatchSize: len(digits)}
		// kafka-go's documentation tells the caller to retry while the topic is being created.
		Until(true, func() bool {
			err := writer.WriteMessages(ctx, digits...)
			return !errors.Is(err, kafka.LeaderNotAvailable) && !errors.Is(err, kafka.UnknownTopicOrPartition) && Must(true, err)
		})
		return Values(read(Name+"-auto", 0, 10, ""))
	})
	Step("dial-leader", func() any {
		Must(leader(Name+"-dialed", 0).WriteMessages(digits...))
		return Values(read(Name+"-dialed", 0, 10, ""))
	})
}

func main() {
	Step("metadata", func() any { return partitions(Name) })
	topics()
	records()
	groups()
	newTopics()
	Absent("produce-idempotent", "delete-records", "transactions", "read-committed", "read-uncommitted", "transaction-offsets", "fencing")
}
