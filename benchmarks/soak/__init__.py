"""Checks that nodes give back what clients, groups and topics have used, and that idle connections are cheap.

The churn runs on three nodes with default settings and a second listener with TLS. For 20 minutes, *tenants* come and
go, six at a time and at most one a second. A tenant creates a topic, runs an application and 24 visitors, and deletes
its topic and its group. Half of all clients use TLS.

- An *application* is a process with librdkafka or the Python client. Its producer is plain, idempotent, transactional
  or compressed, or sends 900 kB records. Its consumer assigns its own partitions, or joins a classic, consumer or share
  group. Every second application crashes, which resets its connections.
- A *visitor* is one connection that ends by a close, a half-close or a reset. It does so before a request, in the
  handshake, in a frame, before an acknowledgement, after its writes, in a long poll or in a response of 6 MB.

The figures at the start are read after eight tenants and a rest of 15 s, when the internal topics exist. A run also
fails if a client fails or hangs, or if more than 5% of the visitors get an error code.

In idle and idle-tls, 10,000 connections to one node each write a record of 1 MB and stay open. After 15 s, the node may
have grown by 40 kB for each. That includes its one-time costs, so a run with few `--connections` may miss the target.
These parts raise the limits on connections and their idle time, and need `ulimit -Hn` of 20,000. They write 10 GB each,
and keep at most 500 MB on disk.
"""
