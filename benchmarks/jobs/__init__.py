"""Slow jobs in a share group, beside a quorum queue of RabbitMQ.

16 worker processes do 1,000 jobs from a share group, and the same jobs from a quorum queue of RabbitMQ. Each broker has
three nodes with default settings, three replicas and dead letters, and delivers a job at most five times. A job sleeps
for 10 ms to 5 s, and the logarithm of that time is uniform. The benchmark needs Debian's package `rabbitmq-server`, and
installs pika into `build/` on first use.

- `calm`: nothing else.
- `troubled`: After 20% of the jobs, all workers finish their job and leave. After 40% and 70%, a busy worker gets
  SIGKILL. One *poison job* kills each worker that starts it. A worker is replaced as soon as it has exited.

| `--client` | worker | needs |
|---|---|---|
| `python` | `ShareConsumer.run` with default settings | |
| `confluent-kafka` | `max.poll.records=1` | confluent-kafka |
| `franz-go` | `ShareMaxRecords(1)` and `ShareMaxRecordsStrict` | Go |
| `java` | `share.acquire.mode=record_limit` and `max.poll.records=1` | a JDK and `make jars-kafka-4.4` |
| RabbitMQ's rows | pika with a prefetch of 1 | |

- The time starts when all workers wait and the producer begins to send. It ends when each job is finished or has a dead
  letter. With `--backlog`, the jobs are sent first, and the time starts before the workers connect. All processes are
  loaded beforehand, also the replacements, so only their connecting and joining count.
- The producer is the Python client's, with default settings and without keys. It fills one batch at a time, so most
  partitions may stay empty.
- The verdict. A row misses if it takes over 1.1 times RabbitMQ's time. It fails if a job is missing, a healthy job has
  a dead letter, or the broker still has a job at the end. *Repeated runs* count the healthy jobs that ran again; each
  kill causes one. *Jobs per worker* include those of its replacements.
- Side by side. Rows have their own queues and workers, and share the clusters. A calm row has 16 processes and a
  troubled one 39. Standard error shows the cores and the load in each phase, and the last jobs of a row that misses.
  Distrust the ratios of a machine that has no idle core.
"""
