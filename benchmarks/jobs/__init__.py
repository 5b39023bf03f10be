"""Slow jobs in a share group, beside a quorum queue of RabbitMQ."""
