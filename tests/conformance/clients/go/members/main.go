// The members of README.md with franz-go, each in a goroutine.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func say(words ...any) { fmt.Println(append([]any{time.Now().UnixMilli()}, words...)...) }

func listener(name, event string) func(context.Context, *kgo.Client, map[string][]int32) {
	return func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
		words := []any{name, event}
		for topic, partitions := range topics {
			for _, partition := range partitions {
				words = append(words, fmt.Sprint(topic, ":", partition))
			}
		}
		say(words...)
	}
}

func settings(name, group, topics string, options []string) []kgo.Opt {
	found := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ConsumerGroup(group),
		kgo.ConsumeTopics(strings.Split(topics, ",")...), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.OnPartitionsAssigned(listener(name, "assigned")),
		kgo.OnPartitionsRevoked(listener(name, "revoked")), kgo.OnPartitionsLost(listener(name, "lost")),
		// A member without partitions keeps dialing a dead coordinator until the metadata no longer lists that broker.
		kgo.MetadataMaxAge(5 * time.Second),
	}
	if strings.HasPrefix(topics, "^") {
		found = append(found, kgo.ConsumeRegex())
	}
	heartbeats := kgo.HeartbeatInterval(500 * time.Millisecond)
	for _, each := range options {
		switch option, value, _ := strings.Cut(each, "="); {
		case value == "consumer":
			found = append(found, kgo.ServerSideBalancer())
		case value == "eager":
			found = append(found, kgo.Balancers(kgo.RangeBalancer()), heartbeats)
		case value == "sticky":
			found = append(found, kgo.Balancers(kgo.StickyBalancer()), heartbeats)
		case value == "cooperative":
			found = append(found, kgo.Balancers(kgo.CooperativeStickyBalancer()), heartbeats)
		case value == "range":
			found = append(found, kgo.Balancers(kgo.RangeBalancer()))
		case option == "instance":
			found = append(found, kgo.InstanceID(value))
		}
	}
	return found
}

func member(staying context.Context, name string, options []kgo.Opt) {
	say(name, "started")
	client, err := kgo.NewClient(options...)
	if err != nil {
		say(name, "failed", err)
		return
	}
	for staying.Err() == nil {
		found := client.PollFetches(staying)
		found.EachError(func(_ string, _ int32, err error) { say(name, "warning", err) })
		next := map[string]int64{}
		found.EachRecord(func(one *kgo.Record) {
			partition := fmt.Sprint(one.Topic, ":", one.Partition)
			say(name, "read", partition, one.Offset)
			next[partition] = one.Offset + 1
		})
		if err := client.CommitRecords(context.Background(), found.Records()...); err != nil {
			say(name, "warning", err)
			clear(next)
		}
		for partition, offset := range next {
			say(name, "committed", partition, offset)
		}
		client.AllowRebalance()
	}
	client.Close()
	say(name, "left")
}

func main() {
	leave := map[string]context.CancelFunc{}
	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		words := strings.Fields(commands.Text())
		name := words[1]
		if words[0] == "leave" {
			leave[name]()
			continue
		}
		var staying context.Context
		staying, leave[name] = context.WithCancel(context.Background())
		go member(staying, name, settings(name, words[2], words[3], words[4:]))
	}
}
