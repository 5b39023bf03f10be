// The workers of README.md with franz-go, each in a goroutine.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var statuses = map[string]kgo.AckStatus{"accept": kgo.AckAccept, "release": kgo.AckRelease, "reject": kgo.AckReject}

func say(words ...any) { fmt.Println(append([]any{time.Now().UnixMilli()}, words...)...) }

func verdict(record *kgo.Record) string {
	verdicts := strings.Split(string(record.Value), ",")
	return verdicts[min(int(record.DeliveryCount()), len(verdicts))-1]
}

func partition(topic string, number int32) string { return fmt.Sprint(topic, ":", number) }

type worker struct {
	name    string
	options map[string]int
	client  *kgo.Client
	lock    sync.Mutex
	// Whether all acknowledgements of a partition have succeeded since the last poll.
	succeeded map[string]bool
}

func (w *worker) acknowledged(_ *kgo.Client, results kgo.ShareAckResults) {
	w.lock.Lock()
	defer w.lock.Unlock()
	for _, each := range results {
		key := partition(each.Topic, each.Partition)
		before, known := w.succeeded[key]
		w.succeeded[key] = each.Err == nil && (before || !known)
		if each.Err != nil {
			say(w.name, "warning", each.Err)
		}
	}
}

func (w *worker) acknowledge(records []*kgo.Record, status func(*kgo.Record) kgo.AckStatus) {
	w.lock.Lock()
	clear(w.succeeded)
	w.lock.Unlock()
	for _, record := range records {
		record.Ack(status(record))
	}
	if err := w.client.FlushAcks(context.Background()); err != nil {
		say(w.name, "failed", err)
	}
}

func (w *worker) work(records []*kgo.Record) {
	for _, record := range records {
		say(w.name, "got", partition(record.Topic, record.Partition), record.Offset, record.DeliveryCount(), verdict(record))
	}
	until := time.Now().Add(time.Duration(w.options["work_ms"]) * time.Millisecond)
	for w.options["renew_ms"] > 0 && time.Now().Before(until) {
		w.acknowledge(records, func(*kgo.Record) kgo.AckStatus { return kgo.AckRenew })
		time.Sleep(time.Duration(w.options["renew_ms"]) * time.Millisecond)
	}
	time.Sleep(time.Until(until))
	w.acknowledge(records, func(record *kgo.Record) kgo.AckStatus { return statuses[verdict(record)] })
	w.lock.Lock()
	defer w.lock.Unlock()
	for _, record := range records {
		if key := partition(record.Topic, record.Partition); w.succeeded[key] {
			say(w.name, "confirmed", key, record.Offset, verdict(record))
		}
	}
}

func (w *worker) run(staying context.Context, group, topics string) {
	say(w.name, "started")
	settings := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ShareGroup(group),
		kgo.ConsumeTopics(strings.Split(topics, ",")...), kgo.ShareAckCallback(w.acknowledged),
		kgo.MetadataMinAge(500 * time.Millisecond), kgo.MetadataMaxAge(5 * time.Second),
	}
	if limit := w.options["max_records"]; limit > 0 {
		settings = append(settings, kgo.ShareMaxRecords(int32(limit)), kgo.ShareMaxRecordsStrict())
	}
	var err error
	if w.client, err = kgo.NewClient(settings...); err != nil {
		say(w.name, "failed", err)
		return
	}
	for staying.Err() == nil {
		say(w.name, "polling")
		found := w.client.PollFetches(staying)
		found.EachError(func(_ string, _ int32, err error) { say(w.name, "warning", err) })
		if records := found.Records(); len(records) > 0 {
			w.work(records)
		}
	}
	w.client.Close()
	say(w.name, "left")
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
		joining := &worker{name: name, options: map[string]int{}, succeeded: map[string]bool{}}
		for _, each := range words[4:] {
			option, value, _ := strings.Cut(each, "=")
			joining.options[option], _ = strconv.Atoi(value)
		}
		var staying context.Context
		staying, leave[name] = context.WithCancel(context.Background())
		go joining.run(staying, words[2], words[3])
	}
}
