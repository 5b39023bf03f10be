"""The scenario `tasks`: the workers, cancellations, redrives and cron of `raftkafka.tasks`.

Two or three workers run jobs that return, fail, are rejected or raise `RetryLater`. A program cancels jobs in any
state, and an operator redrives, retries and discards dead ones. Meanwhile, cron runs through a night in which Berlin's
clocks change. In every third seed, one task is serial and the queue has a rate.

Not simulated: threads, child processes, timeouts, results and the fault `clock_jump`.
"""
