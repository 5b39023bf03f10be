"""Serves Produce, Fetch and OffsetCommit: decode into a table, admit, check, act, encode. See docs/design/request-path.md.

A request waits in one of three ways:

- In the receive buffer, without any effect, for the node's readiness or the end of a throttle. The connection serves no
  later request.
- With a copy of its records, before the append, for a thread that decompresses or for a transaction's coordinator. The
  connection serves no later request.
- As a table, in its place among the responses, for the commit of its records, new records, memory, or a read from a
  disk or a tier. Later requests go on, but a Kafka client's request of another API waits for a commit.

A response that has waited for an fsync leaves in a round too. If the turn ends first, the remaining connections stay in
the round as long as one more turn can serve them. A longer queue goes to the jobs, where a new request can pass it.

Invariants:

- Each row reads the role and the epoch from the partition's append state, after the last pause (I2, I7).
- A write needs the lease before the append, and again when it is committed.
- A round limits the rows of a frame and the cost of a step, and uses the turn's budget. It takes an OffsetCommit of up
  to 128 rows and topics and 12 KiB.
- A frame counts from its arrival. A login that expires during its wait does not end it.
- The driver charges the time to the quotas, and the API's rules charge the bytes. The response carries the throttle
  time.
"""
