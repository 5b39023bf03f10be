// sarama.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

func must[T any](value T, err error) T {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	return value
}

func number(text string) int { return must(strconv.Atoi(text)) }

var codecs = map[string]sarama.CompressionCodec{
	"none": sarama.CompressionNone, "gzip": sarama.CompressionGZIP, "snappy": sarama.CompressionSnappy,
	"lz4": sarama.CompressionLZ4, "zstd": sarama.CompressionZSTD,
}

type member struct {
	left   atomic.Int64
	finish context.CancelFunc
}

func (*member) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (*member) Cleanup(sarama.ConsumerGroupSession) error { return nil }
func (m *member) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case one, open := <-claim.Messages():
			if !open || m.left.Add(-1) < 0 {
				return nil
			}
			fmt.Println("got", one.Partition, one.Offset, string(one.Key), string(one.Value), string(one.Headers[0].Value))
			session.MarkMessage(one, "")
			session.Commit()
			if m.left.Load() == 0 {
				m.finish()
			}
		case <-session.Context().Done():
			return nil
		}
	}
}

type exchange struct {
	hash scram.HashGeneratorFcn
	*scram.ClientConversation
}

func (e *exchange) Begin(user, password, authorized string) error {
	client, err := e.hash.NewClient(user, password, authorized)
	if err == nil {
		e.ClientConversation = client.NewConversation()
	}
	return err
}

type token string

func (t token) Token() (*sarama.AccessToken, error) { return &sarama.AccessToken{Token: string(t)}, nil }

func secure(config *sarama.Config) {
	told := map[string]string{}
	if text := os.Getenv("CLIENT_SECURITY"); text != "" {
		must(0, json.Unmarshal([]byte(text), &told))
	}
	if told["protocol"] == "" {
		return
	}
	config.Net.TLS.Enable, config.Net.TLS.Config = true, &tls.Config{RootCAs: x509.NewCertPool()}
	config.Net.TLS.Config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(told["ca"])))
	if path := told["certificate"]; path != "" {
		config.Net.TLS.Config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(path, path))}
	}
	if told["mechanism"] == "" {
		return
	}
	config.Net.SASL.Enable, config.Net.SASL.Mechanism = true, sarama.SASLMechanism(told["mechanism"])
	config.Net.SASL.User, config.Net.SASL.Password = told["user"], told["password"]
	config.Net.SASL.TokenProvider = token(told["token"])
	hash := map[string]scram.HashGeneratorFcn{"SCRAM-SHA-256": scram.SHA256, "SCRAM-SHA-512": scram.SHA512}[told["mechanism"]]
	config.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &exchange{hash: hash} }
}

func replay(partition sarama.PartitionConsumer) {
	defer partition.Close()
	for {
		select {
		case err := <-partition.Errors():
			must(0, error(err))
		case one := <-partition.Messages():
			fmt.Printf("record %d %d x%x x%x\n", one.Partition, one.Offset, one.Key, one.Value)
			if string(one.Key) == "end" {
				return
			}
		}
	}
}

func main() {
	servers, action, topic, rest := strings.Split(os.Args[1], ","), os.Args[2], os.Args[3], os.Args[4:]
	config := sarama.NewConfig()
	config.Version = sarama.V2_8_0_0
	secure(config)
	switch action {
	case "create", "delete":
		admin := must(sarama.NewClusterAdmin(servers, config))
		defer admin.Close()
		if action == "create" {
			must(0, admin.CreateTopic(topic, &sarama.TopicDetail{NumPartitions: int32(number(rest[0])), ReplicationFactor: -1}, false))
		} else {
			must(0, admin.DeleteTopic(topic))
		}
	case "at":
		client := must(sarama.NewClient(servers, config))
		defer client.Close()
		for _, partition := range must(client.Partitions(topic)) {
			fmt.Println("at", partition, must(client.GetOffset(topic, partition, int64(number(rest[0])))))
		}
	case "produce":
		config.Producer.Idempotent, config.Net.MaxOpenRequests = true, 1
		config.Producer.RequiredAcks, config.Producer.Retry.Max = sarama.WaitForAll, 100
		config.Producer.Return.Successes, config.Producer.Compression = true, codecs[rest[0]]
		producer := must(sarama.NewSyncProducer(servers, config))
		defer producer.Close()
		first := number(rest[1])
		for at := first; at < first+number(rest[2]); at++ {
			header := sarama.RecordHeader{Key: []byte("codec"), Value: []byte(rest[0])}
			one := &sarama.ProducerMessage{Topic: topic, Key: sarama.StringEncoder(fmt.Sprint("k", at%5)),
				Value: sarama.StringEncoder(fmt.Sprint(at)), Headers: []sarama.RecordHeader{header}}
			if partition, offset, err := producer.SendMessage(one); err == nil {
				fmt.Println("sent", partition, offset, at)
			}
		}
	case "replay":
		config.Consumer.IsolationLevel, config.Consumer.Return.Errors = sarama.ReadCommitted, true
		config.Consumer.MaxWaitTime = 50 * time.Millisecond
		consumer := must(sarama.NewConsumer(servers, config))
		for partition := range number(rest[0]) {
			replay(must(consumer.ConsumePartition(topic, int32(partition), sarama.OffsetOldest)))
		}
	default:
		config.Consumer.MaxWaitTime = 50 * time.Millisecond // it waits for one partition after the other
		config.Consumer.Offsets.Initial, config.Consumer.Offsets.AutoCommit.Enable = sarama.OffsetOldest, false
		config.Consumer.Group.Session.Timeout, config.Consumer.Group.Heartbeat.Interval = 6*time.Second, time.Second
		if os.Getenv("CLIENT_ISOLATION") == "read_committed" {
			config.Consumer.IsolationLevel = sarama.ReadCommitted
		}
		group := must(sarama.NewConsumerGroup(servers, rest[0], config))
		ctx, finish := context.WithCancel(context.Background())
		one := &member{finish: finish}
		one.left.Store(1 << 40)
		if action == "consume" {
			one.left.Store(int64(number(rest[1])))
		}
		for ctx.Err() == nil {
			if err := group.Consume(ctx, []string{topic}, one); err != nil {
				fmt.Fprintln(os.Stderr, err)
				time.Sleep(100 * time.Millisecond)
			}
		}
		group.Close()
	}
}
