// Fills a queue, or lets workers empty it. The queue is a topic with a share group, or a quorum queue of RabbitMQ.
//
// A drain prints "started" when all workers are ready, and "finished SECONDS CPU_SECONDS REPEATED" after the last
// acknowledgement. When its standard input ends, it checks with the broker that no record is left.
package main

import (
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"runtime/debug"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	valueBytes = 100
	patience   = 2 * time.Minute
)

var (
	address    = flag.String("address", "", "HOST:PORT of the broker")
	name       = flag.String("name", "", "of the topic or queue")
	records    = flag.Int("records", 0, "how many records to write or to finish")
	partitions = flag.Int("partitions", 1, "of the topic")
	workers    = flag.Int("workers", 1, "each has its own connections")
	held       = flag.Int("held", 0, "another worker holds this many records, and the topic may have more than -records")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

// The value of a record begins with its number.
func value(number int) []byte {
	made := make([]byte, valueBytes)
	binary.BigEndian.PutUint64(made, uint64(number))
	return made
}

// A tally knows which records the workers have received.
type tally struct {
	seen     []atomic.Bool
	left     atomic.Int64
	repeated atomic.Int64
	complete chan struct{}
}

func newTally(stored int) *tally {
	made := &tally{seen: make([]atomic.Bool, stored), complete: make(chan struct{})}
	made.left.Store(int64(*records))
	return made
}

// A worker calls add after it has acknowledged the record.
func (t *tally) add(value []byte) {
	if len(value) != valueBytes {
		log.Fatalf("a record has %d bytes", len(value))
	}
	if t.seen[binary.BigEndian.Uint64(value)].Swap(true) {
		t.repeated.Add(1)
	} else if t.left.Add(-1) == 0 {
		close(t.complete)
	}
}

// The time ends with the last record's acknowledgement in the client, because AMQP does not confirm acknowledgements.
func (t *tally) measure(start func()) {
	fmt.Println("started")
	began, used := time.Now(), cpuSeconds()
	start()
	select {
	case <-t.complete:
	case <-time.After(patience):
		log.Fatalf("%d records have not arrived within %v", t.left.Load(), patience)
	}
	fmt.Println("finished", time.Since(began).Seconds(), cpuSeconds()-used, t.repeated.Load())
	must(io.Copy(io.Discard, os.Stdin))
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}

func eventually(what string, condition func() bool) {
	for deadline := time.Now().Add(patience); !condition(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			log.Fatalf("not within %v: %s", patience, what)
		}
	}
}

func main() {
	log.SetFlags(0)
	// The client shares the cores with the broker, so it collects garbage rarely.
	debug.SetGCPercent(800)
	flag.Parse()
	actions := map[string]func(){
		"fill-topic": fillTopic, "drain-topic": drainTopic, "fill-quorum": fillQuorum, "drain-quorum": drainQuorum,
	}
	action, found := actions[flag.Arg(0)]
	if !found {
		log.Fatal("the action must be fill-topic, drain-topic, fill-quorum or drain-quorum")
	}
	action()
}
