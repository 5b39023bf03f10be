// franz-go.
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
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func must[T any](value T, err error) T {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	return value
}

func number(text string) int { return must(strconv.Atoi(text)) }

var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
	"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

func security() []kgo.Opt {
	told := map[string]string{}
	if text := os.Getenv("CLIENT_SECURITY"); text != "" {
		must(0, json.Unmarshal([]byte(text), &told))
	}
	if told["protocol"] == "" {
		return nil
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(told["ca"])))
	if path := told["certificate"]; path != "" {
		config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(path, path))}
	}
	found := []kgo.Opt{kgo.DialTLSConfig(config)}
	switch told["mechanism"] {
	case "PLAIN":
		found = append(found, kgo.SASL(plain.Auth{User: told["user"], Pass: told["password"]}.AsMechanism()))
	case "SCRAM-SHA-256":
		found = append(found, kgo.SASL(scram.Auth{User: told["user"], Pass: told["password"]}.AsSha256Mechanism()))
	case "SCRAM-SHA-512":
		found = append(found, kgo.SASL(scram.Auth{User: told["user"], Pass: told["password"]}.AsSha512Mechanism()))
	case "OAUTHBEARER":
		found = append(found, kgo.SASL(oauth.Auth{Token: told["token"]}.AsMechanism()))
	}
	return found
}

func newClient(options ...kgo.Opt) *kgo.Client { return must(kgo.NewClient(append(security(), options...)...)) }

func main() {
	ctx := context.Background()
	servers, action, topic, rest := kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), os.Args[2], os.Args[3], os.Args[4:]
	switch action {
	case "create", "delete", "at":
		client := newClient(servers)
		defer client.Close()
		admin := kadm.NewClient(client)
		if action == "create" {
			must(admin.CreateTopic(ctx, int32(number(rest[0])), -1, nil, topic))
		} else if action == "delete" {
			must(admin.DeleteTopic(ctx, topic))
		} else {
			found := must(admin.ListOffsetsAfterMilli(ctx, int64(number(rest[0])), topic))
			found.Each(func(each kadm.ListedOffset) { fmt.Println("at", each.Partition, each.Offset) })
		}
	case "produce":
		client := newClient(servers, kgo.ProducerBatchCompression(codecs[rest[0]]), kgo.ProducerLinger(5*time.Millisecond))
		defer client.Close()
		first := number(rest[1])
		for at := first; at < first+number(rest[2]); at++ {
			header := kgo.RecordHeader{Key: "codec", Value: []byte(rest[0])}
			one := &kgo.Record{Topic: topic, Key: fmt.Append(nil, "k", at%5), Value: fmt.Append(nil, at), Headers: []kgo.RecordHeader{header}}
			client.Produce(ctx, one, func(sent *kgo.Record, err error) {
				if err == nil {
					fmt.Println("sent", sent.Partition, sent.Offset, string(sent.Value))
				}
			})
			time.Sleep(time.Millisecond)
		}
		client.Flush(ctx)
	case "replay":
		client := newClient(servers, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		defer client.Close()
		for left := number(rest[0]); left > 0; {
			found := client.PollFetches(ctx)
			for _, one := range must(found.Records(), found.Err()) {
				fmt.Printf("record %d %d x%x x%x\n", one.Partition, one.Offset, one.Key, one.Value)
				if string(one.Key) == "end" {
					left--
				}
			}
		}
	default:
		isolation := kgo.ReadUncommitted()
		if os.Getenv("CLIENT_ISOLATION") == "read_committed" {
			isolation = kgo.ReadCommitted()
		}
		client := newClient(servers, kgo.ConsumerGroup(rest[0]), kgo.ConsumeTopics(topic), kgo.SessionTimeout(6*time.Second),
			kgo.FetchIsolationLevel(isolation),
			kgo.HeartbeatInterval(time.Second), kgo.DisableAutoCommit(), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
		defer client.Close()
		left := 1 << 40
		if action == "consume" {
			left = number(rest[1])
		}
		for left > 0 {
			found := client.PollRecords(ctx, min(left, 100))
			found.EachRecord(func(one *kgo.Record) {
				fmt.Println("got", one.Partition, one.Offset, string(one.Key), string(one.Value), string(one.Headers[0].Value))
				left--
			})
			if err := client.CommitUncommittedOffsets(ctx); err != nil && action == "consume" {
				must(0, err)
			}
		}
	}
}
