// A topic and a share group, with franz-go. The requests are the same for raftkafka and Apache Kafka.
package main

import (
	"context"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The default of Java's producer.
const batchBytes = 16 << 10

var always = context.Background()

func client(options ...kgo.Opt) *kgo.Client {
	return must(kgo.NewClient(append(options, kgo.SeedBrokers(*address), kgo.MetadataMinAge(100*time.Millisecond))...))
}

func fillTopic() {
	producer := client(
		kgo.DefaultProduceTopic(*name), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1),
		kgo.ProducerBatchMaxBytes(batchBytes), kgo.ProducerBatchCompression(kgo.NoCompression()),
	)
	defer producer.Close()
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: *name, NumPartitions: int32(*partitions), ReplicationFactor: 1}}
	eventually("the topic is created", func() bool {
		response, err := create.RequestWith(always, producer)
		return err == nil && response.Topics[0].ErrorCode == 0
	})
	for number := range *records {
		record := &kgo.Record{Value: value(number), Partition: int32(number % *partitions)}
		producer.Produce(always, record, func(_ *kgo.Record, err error) { check(err) })
	}
	check(producer.Flush(always))
}

// Each drain has a new group, which starts at the first record.
func drainTopic() {
	admin, group := client(), fmt.Sprint("drain-", time.Now().UnixNano())
	startAtEarliest(admin, group)
	stored := storedRecords(admin)
	// As in Java's client, a poll sends one fetch with the acknowledgements of the previous poll, and waits up to 500 ms.
	// A fetch that is sent ahead delays those acknowledgements, and may then wait for the locks that they would end.
	options := []kgo.Opt{
		kgo.ShareGroup(group), kgo.ConsumeTopics(*name), kgo.MaxConcurrentFetches(0), kgo.FetchMaxWait(500 * time.Millisecond),
	}
	var members []*kgo.Client
	if *held > 0 {
		holder := client(append(options, kgo.ShareMaxRecords(int32(*held)), kgo.ShareMaxRecordsStrict())...)
		for holder.PollFetches(always).NumRecords() == 0 {
		}
		members = append(members, holder)
	}
	for range *workers {
		members = append(members, client(options...))
	}
	eventually("all workers have partitions", func() bool { return assigned(admin, group) == len(members) })

	received := newTally(stored)
	working, stop := context.WithCancel(always)
	var running sync.WaitGroup
	start := func() {
		for _, member := range members[len(members)-*workers:] {
			running.Go(func() { work(working, member, received) })
		}
	}
	received.measure(start)
	stop()
	running.Wait()
	if *held == 0 {
		eventually("the broker has stored all acknowledgements", func() bool { return withoutLag(admin, group) == *partitions })
	}
	for _, member := range members {
		running.Go(member.Close)
	}
	running.Wait()
}

// It returns when the broker has confirmed all of the worker's acknowledgements.
func work(working context.Context, member *kgo.Client, received *tally) {
	for working.Err() == nil {
		found := member.PollFetches(working)
		if err := found.Err(); err != nil && working.Err() == nil {
			log.Print(err)
		}
		found.EachRecord(func(record *kgo.Record) {
			record.Ack(kgo.AckAccept)
			received.add(record.Value)
		})
	}
	check(member.FlushAcks(always))
}

func startAtEarliest(admin *kgo.Client, group string) {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")},
		},
	}}
	check(kerr.ErrorForCode(must(request.RequestWith(always, admin)).Resources[0].ErrorCode))
}

func storedRecords(admin *kgo.Client) (total int) {
	topic := kmsg.ListOffsetsRequestTopic{Topic: *name}
	for at := range int32(*partitions) {
		latest := kmsg.ListOffsetsRequestTopicPartition{Partition: at, CurrentLeaderEpoch: -1, Timestamp: -1}
		topic.Partitions = append(topic.Partitions, latest)
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = append(request.Topics, topic)
	for _, each := range must(request.RequestWith(always, admin)).Topics[0].Partitions {
		check(kerr.ErrorForCode(each.ErrorCode))
		total += int(each.Offset)
	}
	return total
}

// How many members have been given partitions under the group's current epoch.
func assigned(admin *kgo.Client, group string) (count int) {
	request := kmsg.NewPtrShareGroupDescribeRequest()
	request.GroupIDs = []string{group}
	response, err := request.RequestWith(always, admin)
	if err != nil {
		return 0
	}
	described := response.Groups[0]
	for _, member := range described.Members {
		if member.MemberEpoch == described.GroupEpoch && len(member.Assignment.TopicPartitions) > 0 {
			count++
		}
	}
	return count
}

// How many partitions have no unfinished record. Kafka's stored start offset may stay behind even then.
func withoutLag(admin *kgo.Client, group string) (count int) {
	request := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	request.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}}
	for _, topic := range must(request.RequestWith(always, admin)).Groups[0].Topics {
		for _, each := range topic.Partitions {
			if each.ErrorCode == 0 && each.Lag == 0 {
				count++
			}
		}
	}
	return count
}
