"""Names of Kafka's broker settings, versions 0.8 to 4.4, that nothing here depends on. `kafka_keys` has the reasons."""

from __future__ import annotations

from typing import Final

NAMES: Final = """
add.partitions.to.txn.retry.backoff.max.ms add.partitions.to.txn.retry.backoff.ms alter.config.policy.class.name
alter.log.dirs.replication.quota.window.num alter.log.dirs.replication.quota.window.size.seconds auto.include.jmx.reporter
background.threads client.quota.callback.class client.telemetry.max.bytes compression.gzip.level compression.lz4.level
compression.zstd.level controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms controller.message.queue.size
controller.performance.always.log.threshold.ms controller.performance.sample.period.ms controller.quorum.append.linger.ms
controller.quorum.auto.join.enable controller.quorum.election.backoff.max.ms controller.quorum.fetch.max.bytes
controller.quorum.fetch.snapshot.max.bytes controller.quorum.fetch.timeout.ms controller.quorum.retry.backoff.ms
cordoned.log.dirs create.topic.policy.class.name delete.records.purgatory.purge.interval.requests
eligible.leader.replicas.enable fetch.max.bytes fetch.purgatory.purge.interval.requests follower.fetch.last.tiered.offset.enable
group.consumer.assignor.offload.enable group.consumer.regex.refresh.interval.ms group.coordinator.append.linger.ms
group.coordinator.background.threads group.coordinator.cached.buffer.max.bytes group.coordinator.new.enable group.coordinator.threads
group.share.assignment.interval.ms group.share.assignor.offload.enable group.share.assignors group.share.dlq.manager.class.name
group.share.enable group.share.initialize.retry.interval.ms group.share.max.assignment.interval.ms group.share.max.groups
group.share.min.assignment.interval.ms group.share.persister.class.name
group.streams.acceptable.recovery.lag group.streams.assignment.interval.ms group.streams.assignor.offload.enable group.streams.assignors
group.streams.heartbeat.interval.ms group.streams.initial.rebalance.delay.ms group.streams.max.assignment.interval.ms
group.streams.max.heartbeat.interval.ms group.streams.max.session.timeout.ms group.streams.max.size group.streams.max.standby.replicas
group.streams.max.warmup.replicas group.streams.min.assignment.interval.ms group.streams.min.heartbeat.interval.ms
group.streams.min.session.timeout.ms group.streams.min.task.offset.interval.ms group.streams.num.standby.replicas
group.streams.num.warmup.replicas group.streams.rack.aware.assignment.tags group.streams.session.timeout.ms
group.streams.task.offset.interval.ms group.streams.topology.description.plugin.class initial.broker.registration.timeout.ms
inter.broker.protocol.version internal.listener internal.metadata.delete.delay.millis internal.metadata.log.segment.bytes
internal.metadata.max.batch.size.in.bytes internal.metadata.max.fetch.size.in.bytes kafka.metrics.polling.interval.secs
kafka.metrics.reporters log.cleaner.io.buffer.load.factor log.cleaner.io.buffer.size log.cleaner.io.max.bytes.per.second log.cleaner.threads
log.deletion.delay.ms log.dir.failure.timeout.ms log.flush.offset.checkpoint.interval.ms log.flush.start.offset.checkpoint.interval.ms
log.initial.task.delay.ms log.max.id.map.snapshots log.message.downconversion.enable
log.message.format.version log.preallocate log.segment.delete.delay.ms
max.decompressed.message.bytes max.id.map.snapshots max.request.partition.size.limit
metadata.log.max.record.bytes.between.snapshots metadata.log.max.snapshot.interval.ms metadata.log.segment.bytes
metadata.log.segment.min.bytes metadata.log.segment.ms metadata.max.idle.interval.ms metadata.max.retention.bytes metadata.max.retention.ms
metric.reporters metrics.num.samples metrics.recording.level metrics.sample.window.ms num.alter.log.dirs.threads num.quota.samples
num.recovery.threads.per.data.dir num.replica.alter.log.dirs.threads offsets.commit.required.acks offsets.load.buffer.size
offsets.topic.compression.codec password.encoder.cipher.algorithm password.encoder.iterations password.encoder.key.length
password.encoder.keyfactory.algorithm password.encoder.old.secret password.encoder.secret producer.purgatory.purge.interval.requests
queued.max.request.bytes queued.max.requests quota.consumer.default quota.producer.default
remote.log.index.file.cache.total.size.bytes remote.log.index.file.cache.ttl.ms
remote.log.manager.copier.thread.pool.size remote.log.manager.copy.quota.window.num
remote.log.manager.copy.quota.window.size.seconds remote.log.manager.expiration.thread.pool.size
remote.log.manager.fetch.quota.window.num remote.log.manager.fetch.quota.window.size.seconds
remote.log.manager.follower.thread.pool.size remote.log.manager.task.retry.backoff.max.ms
remote.log.manager.task.retry.backoff.ms remote.log.manager.task.retry.jitter remote.log.manager.thread.pool.size
remote.log.metadata.consume.wait.ms remote.log.metadata.custom.metadata.max.bytes remote.log.metadata.initialization.retry.interval.ms
remote.log.metadata.initialization.retry.max.timeout.ms remote.log.metadata.manager.class.name remote.log.metadata.manager.class.path
remote.log.metadata.manager.impl.prefix remote.log.metadata.manager.listener.name remote.log.metadata.topic.num.partitions
remote.log.metadata.topic.replication.factor remote.log.metadata.topic.retention.ms remote.log.reader.max.pending.tasks
remote.log.reader.threads remote.log.storage.manager.class.name remote.log.storage.manager.class.path remote.log.storage.manager.impl.prefix
replica.alter.log.dirs.io.max.bytes.per.second replica.fetch.response.min.bytes replica.lag.max.messages
replica.socket.receive.buffer.bytes replica.socket.timeout.ms replication.quota.window.num replication.quota.window.size.seconds
request.timeout.ms reserved.broker.max.id server.max.startup.time.ms share.coordinator.append.linger.ms
share.coordinator.cached.buffer.max.bytes share.coordinator.cold.partition.snapshot.interval.ms share.coordinator.load.buffer.size
share.coordinator.snapshot.update.records.per.snapshot share.coordinator.state.topic.compression.codec share.coordinator.state.topic.min.isr
share.coordinator.state.topic.num.partitions share.coordinator.state.topic.prune.interval.ms
share.coordinator.state.topic.replication.factor share.coordinator.state.topic.segment.bytes share.coordinator.threads
share.coordinator.write.timeout.ms share.fetch.max.fetch.records share.fetch.purgatory.purge.interval.requests
socket.connection.setup.timeout.max.ms socket.listen.backlog.size socket.receive.buffer.bytes socket.send.buffer.bytes telemetry.max.bytes
transaction.partition.verification.enable transaction.remove.expired.transaction.cleanup.interval.ms transaction.state.log.load.buffer.size
transaction.two.phase.commit.enable unclean.leader.election.interval.ms unstable.api.versions.enable unstable.feature.versions.enable
unstable.metadata.versions.enable
"""
