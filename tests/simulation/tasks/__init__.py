"""The scenario `tasks`: the workers, cancellations, redrives and cron of `raftkafka.tasks`."""
