// Package steps holds what the Go programs that run the steps of README.md share.
package steps

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

const Retention = "retention.ms"

var (
	Servers                    = strings.Split(os.Args[1], ",")
	Name                       = os.Args[2]
	Start                      = time.UnixMilli(int64(Must(strconv.Atoi(os.Args[3]))))
	Topic, Group, Transactions = Name + "-admin", Name + "-group", Name + "-transactions"
	Codecs                     = []string{"none", "gzip", "snappy", "lz4", "zstd"}
	patience                   = time.Duration(Must(strconv.Atoi(os.Args[4]))) * time.Second
)

// Check fails the current step if there is an error.
func Check(err error) {
	if err != nil {
		panic(err)
	}
}

func Must[T any](value T, err error) T {
	Check(err)
	return value
}

// Step runs one step in a goroutine, so that the program can go on if the client hangs.
func Step(name string, body func() any) {
	said := make(chan string, 1)
	go func() {
		defer func() {
			if err := recover(); err != nil {
				said <- fmt.Sprint("failed ", err)
			}
		}()
		said <- fmt.Sprint("saw ", body())
	}()
	select {
	case text := <-said:
		fmt.Println(name, strings.ReplaceAll(text, "\n", " "))
	case <-time.After(patience):
		fmt.Println(name, "failed timeout")
	}
}

func Absent(names ...string) {
	for _, name := range names {
		fmt.Println(name, "absent")
	}
}

// Until repeats a question, because another node may not have applied a change yet.
func Until[T comparable](wanted T, question func() T) T {
	for question() != wanted {
		time.Sleep(20 * time.Millisecond)
	}
	return wanted
}

func Words[T any](all ...T) string { return strings.Trim(fmt.Sprint(all), "[]") }

type Record struct {
	Offset             int64
	Key, Value, Header []byte
	Time               time.Time
}

func (r Record) String() string {
	return fmt.Sprintf("%d:%s:%s:%s:%d", r.Offset, r.Key, r.Value, r.Header, r.Time.UnixMilli())
}

func Records() (all []Record) {
	for at := range 10 {
		text := strconv.Itoa(at)
		all = append(all, Record{Key: []byte("k" + text), Value: []byte(strings.Repeat(text, 40)),
			Header: []byte("h" + text), Time: Start.Add(time.Duration(at) * time.Second)})
	}
	return all
}

func Values(records []Record) string {
	var all []string
	for _, each := range records {
		all = append(all, string(each.Value))
	}
	slices.Sort(all)
	return Words(all...)
}
