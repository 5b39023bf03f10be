// Copies a topic in transactions, with franz-go's GroupTransactSession.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func main() {
	servers, id, group, source, copies := os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5]
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(servers, ",")...), kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Second),
		kgo.ConsumerGroup(group), kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second),
		kgo.ConsumeTopics(source), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.RequireStableFetchOffsets(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
	}
	if os.Args[6] == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	session, err := kgo.NewGroupTransactSession(options...)
	check(err)
	defer session.Close()
	for running.Err() == nil {
		found := session.PollRecords(running, 100)
		if running.Err() != nil {
			return
		}
		// A coordinator that is down is an error beside the records of other brokers; the client joins again by itself.
		for _, each := range found.Errors() {
			if !errors.As(each.Err, new(*kgo.ErrGroupSession)) {
				check(each.Err)
			}
		}
		if found.NumRecords() == 0 {
			continue
		}
		check(session.Begin())
		found.EachRecord(func(each *kgo.Record) {
			session.Produce(context.Background(), &kgo.Record{Topic: copies, Partition: each.Partition, Value: each.Value}, nil)
		})
		committed, err := session.End(context.Background(), kgo.TryCommit)
		check(err)
		fmt.Println(time.Now().Format(time.TimeOnly), found.NumRecords(), "records, committed:", committed)
	}
}
