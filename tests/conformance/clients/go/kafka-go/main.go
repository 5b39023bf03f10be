// kafka-go. It has only the action `replay`.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/segmentio/kafka-go"
)

func must[T any](value T, err error) T {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	return value
}

// The reader hands the markers of transactions to the program. Their keys are a version and a type.
func isMarker(one kafka.Message) bool {
	return string(one.Key) == "\x00\x00\x00\x00" || string(one.Key) == "\x00\x00\x00\x01"
}

func main() {
	servers, topic := strings.Split(os.Args[1], ","), os.Args[3]
	for partition := range must(strconv.Atoi(os.Args[4])) {
		reader := kafka.NewReader(kafka.ReaderConfig{Brokers: servers, Topic: topic, Partition: partition,
			IsolationLevel: kafka.ReadCommitted, MaxWait: 200 * time.Millisecond})
		for one := (kafka.Message{Offset: -1}); string(one.Key) != "end"; {
			before := one.Offset
			if one = must(reader.ReadMessage(context.Background())); one.Offset <= before {
				must(0, fmt.Errorf("offset %d follows offset %d", one.Offset, before))
			}
			if !isMarker(one) {
				fmt.Printf("record %d %d x%x x%x\n", partition, one.Offset, one.Key, one.Value)
			}
		}
		reader.Close()
	}
}
