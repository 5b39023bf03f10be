//go:build !transactions

package main

import . "raftkafka/conformance/steps"

// sarama has transactions from 1.37 on.
func transactions() {
	Absent("transactions", "read-committed", "read-uncommitted", "transaction-offsets", "fencing")
}
