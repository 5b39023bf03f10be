// A worker with franz-go that takes one record in each fetch. programs.py describes its input and output.
package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func work(value []byte) {
	var number, durationMs int
	if _, err := fmt.Sscan(string(value), &number, &durationMs); err != nil {
		log.Fatal(err)
	}
	fmt.Println("started", number)
	if durationMs < 0 {
		syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
	time.Sleep(time.Duration(durationMs) * time.Millisecond)
	fmt.Println("finished", number)
}

func main() {
	options := []kgo.Opt{
		kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ShareGroup(os.Args[2]), kgo.ConsumeTopics(os.Args[2]),
		kgo.ShareMaxRecords(1), kgo.ShareMaxRecordsStrict(),
	}
	fmt.Println("ready")
	input := bufio.NewReader(os.Stdin)
	if _, err := input.ReadString('\n'); err != nil {
		return
	}
	staying, stop := context.WithCancel(context.Background())
	go func() {
		io.Copy(io.Discard, input)
		stop()
	}()
	client, err := kgo.NewClient(options...)
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	for staying.Err() == nil {
		found := client.PollRecords(staying, 1)
		if err := found.Err(); err != nil && staying.Err() == nil {
			log.Print(err)
		}
		found.EachRecord(func(record *kgo.Record) {
			work(record.Value)
			record.Ack(kgo.AckAccept)
			if err := client.FlushAcks(context.Background()); err != nil {
				log.Print(err)
			}
		})
	}
}
