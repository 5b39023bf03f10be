//go:build transactions

package main

import (
	"errors"

	"github.com/IBM/sarama"

	. "raftkafka/conformance/steps"
)

func transactional() (producer sarama.SyncProducer) {
	config := idempotent()
	config.Producer.Transaction.ID = Transactions
	// Old releases leave it to the caller to retry while the id's previous transaction ends.
	Until(true, func() bool {
		var err error
		producer, err = sarama.NewSyncProducer(Servers, config)
		return !errors.Is(err, sarama.ErrConcurrentTransactions) && Must(true, err)
	})
	return producer
}

func begin(producer sarama.SyncProducer, offset int64, values ...string) {
	Check(producer.BeginTxn())
	for _, value := range values {
		send(producer, Transactions, value)
	}
	Check(producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{Transactions: {{Offset: offset}}}, Transactions))
}

func transactions() {
	Step("transactions", func() any {
		producer := transactional()
		begin(producer, 5, "a", "b")
		Check(producer.CommitTxn())
		begin(producer, 6, "c")
		Check(producer.AbortTxn())
		begin(producer, 7, "d")
		Check(producer.CommitTxn())
		begin(producer, 8, "e")
		Check(producer.AbortTxn())
		return "ended"
	})
	Step("read-committed", func() any {
		config := newConfig()
		config.Consumer.IsolationLevel = sarama.ReadCommitted
		return Values(read(Transactions, 0, 3, config))
	})
	Step("read-uncommitted", func() any { return Values(read(Transactions, 0, 5, newConfig())) })
	Step("transaction-offsets", func() any { return committed(Transactions, Transactions, 0) })
	Step("fencing", func() any {
		old := transactional()
		begin(old, 9, "f")
		transactional()
		err := old.CommitTxn()
		if errors.Is(err, sarama.ErrProducerFenced) || errors.Is(err, sarama.ErrInvalidProducerEpoch) {
			return "fenced"
		}
		return Must("committed", err)
	})
}
