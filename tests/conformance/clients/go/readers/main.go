// Group consumers of franz-go, kafka-go and sarama with default settings. See "Readers" in ../../README.md.
package main

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

type reader struct {
	servers             []string
	group, topic, start string
}

func (r reader) got(partition int, offset int64, key, value []byte) {
	fmt.Printf("%s got %d %d %s %x\n", r.group, partition, offset, key, md5.Sum(value))
}

func (r reader) report(event string, err error) {
	fmt.Printf("%s %s %s %q\n", r.group, event, kind(err), err)
}

func kind(err error) string {
	if found, ok := errors.AsType[kafka.Error](err); ok {
		return fmt.Sprint("code-", int(found))
	}
	if found, ok := errors.AsType[sarama.KError](err); ok {
		return fmt.Sprint("code-", int(found))
	}
	if found, ok := errors.AsType[*kerr.Error](err); ok {
		return fmt.Sprint("code-", found.Code)
	}
	// After a heartbeat has timed out, kafka-go tells the next commit only that it has closed the connection.
	if errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, net.ErrClosed) {
		return "timeout"
	}
	if _, ok := errors.AsType[*net.OpError](err); ok || errors.Is(err, io.EOF) {
		return "connection"
	}
	return fmt.Sprintf("%T", err)
}

func (r reader) franzGo() error {
	options := []kgo.Opt{kgo.SeedBrokers(r.servers...), kgo.ConsumerGroup(r.group), kgo.ConsumeTopics(r.topic)}
	if r.start == "earliest" {
		options = append(options, kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	for {
		fetches := client.PollFetches(context.Background())
		fetches.EachError(func(_ string, _ int32, err error) { r.report("error", err) })
		fetches.EachRecord(func(one *kgo.Record) { r.got(int(one.Partition), one.Offset, one.Key, one.Value) })
	}
}

func (r reader) kafkaGo() error {
	config := kafka.ReaderConfig{Brokers: r.servers, GroupID: r.group, Topic: r.topic}
	if r.start == "earliest" {
		config.StartOffset = kafka.FirstOffset
	}
	consumer := kafka.NewReader(config)
	for {
		one, err := consumer.FetchMessage(context.Background())
		if err == nil {
			r.got(one.Partition, one.Offset, one.Key, one.Value)
			// A commit is synchronous. With one for each record, the reader would seldom fetch at the end of the log.
			if one.Offset%50 == 0 {
				err = consumer.CommitMessages(context.Background(), one)
			}
		}
		if err != nil {
			r.report("error", err)
		}
	}
}

func (reader) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (reader) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (r reader) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for one := range claim.Messages() {
		r.got(int(one.Partition), one.Offset, one.Key, one.Value)
		session.MarkMessage(one, "")
	}
	return nil
}

func (r reader) sarama() error {
	config := sarama.NewConfig()
	if strings.HasSuffix(r.start, "earliest") {
		config.Consumer.Offsets.Initial = sarama.OffsetOldest
	}
	client, err := sarama.NewClient(r.servers, config)
	if err == nil && r.start == "reset-to-earliest" {
		err = r.resetToOldest(client)
	}
	if err != nil {
		return err
	}
	group, err := sarama.NewConsumerGroupFromClient(r.group, client)
	if err != nil {
		return err
	}
	for {
		if err := group.Consume(context.Background(), []string{r.topic}, r); err != nil {
			r.report("error", err)
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// sarama only logs a refused commit. The group then starts at its old offset.
func (r reader) resetToOldest(client sarama.Client) error {
	offsets, err := sarama.NewOffsetManagerFromClient(r.group, client)
	if err != nil {
		return err
	}
	partition, err := offsets.ManagePartition(r.topic, 0)
	if err != nil {
		return err
	}
	partition.ResetOffset(sarama.OffsetOldest, "")
	return offsets.Close()
}

func main() {
	libraries := map[string]func(reader) error{"franz-go": reader.franzGo, "kafka-go": reader.kafkaGo, "sarama": reader.sarama}
	for _, each := range os.Args[3:] {
		words := strings.Split(each, ":")
		r := reader{strings.Split(os.Args[2], ","), words[0], words[1], words[2]}
		go func() { r.report("crashed", libraries[os.Args[1]](r)) }()
	}
	io.Copy(io.Discard, os.Stdin)
}
