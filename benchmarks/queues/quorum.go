// A quorum queue of RabbitMQ, with amqp091-go.
package main

import (
	"log"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// As many unacknowledged records as a share group allows for a partition, but for each worker.
const prefetch = 2_000

func connect() (*amqp.Connection, *amqp.Channel) {
	connection := must(amqp.Dial("amqp://guest:guest@" + *address))
	return connection, must(connection.Channel())
}

func fillQuorum() {
	connection, channel := connect()
	defer connection.Close()
	must(channel.QueueDeclare(*name, true, false, false, false, amqp.Table{"x-queue-type": "quorum"}))
	check(channel.Confirm(false))
	confirmations := make([]*amqp.DeferredConfirmation, *records)
	for number := range confirmations {
		message := amqp.Publishing{DeliveryMode: amqp.Persistent, Body: value(number)}
		confirmations[number] = must(channel.PublishWithDeferredConfirm("", *name, false, false, message))
	}
	for number, each := range confirmations {
		if !each.Wait() {
			log.Fatalf("record %d was refused", number)
		}
	}
}

func drainQuorum() {
	connections, channels := make([]*amqp.Connection, *workers), make([]*amqp.Channel, *workers)
	for at := range channels {
		connections[at], channels[at] = connect()
		check(channels[at].Qos(prefetch, 0, false))
	}
	received := newTally(*records)
	var running sync.WaitGroup
	start := func() {
		for _, channel := range channels {
			running.Go(func() {
				for delivery := range must(channel.Consume(*name, "", false, false, false, false, nil)) {
					check(delivery.Ack(false))
					received.add(delivery.Body)
				}
			})
		}
	}
	received.measure(start)
	// A channel that closes drops the acknowledgements that it has not passed on, and AMQP does not tell when it has.
	time.Sleep(time.Second)
	connection, channel := connect()
	defer connection.Close()
	for _, each := range connections {
		check(each.Close())
	}
	running.Wait()
	// A record without an acknowledgement returns to the queue when its worker leaves.
	eventually("the workers have left", func() bool {
		return must(channel.QueueDeclarePassive(*name, true, false, false, false, nil)).Consumers == 0
	})
	if left := must(channel.QueueDelete(*name, false, false, false)); left > 0 {
		log.Fatalf("%d records are still in the queue", left)
	}
}
