"""Transaction panels for the consumer dashboard. An open transaction blocks read_committed consumers."""

from __future__ import annotations

from typing import Final

from ops.grafana.generator.model import Panel, Row, bad_from, stat

_RUNBOOK: Final = "hanging-transaction"
TRANSACTIONS: Final = Row(
    title="Transactions",
    panels=(
        stat(
            "Partitions with a hanging transaction",
            'sum(raftkafka_partitions_with_hanging_transaction{cluster="$cluster"})',
            "Consumers with read_committed are blocked until you run `rk transaction abort`.",
            _RUNBOOK,
            steps=bad_from(1),
        ),
        stat(
            "Open transactions",
            'sum(raftkafka_open_transactions{cluster="$cluster"})',
            "Steady growth suggests that producers die mid-transaction, leaving transactions to time out.",
            _RUNBOOK,
        ),
        Panel(
            title="Age of the oldest open transaction",
            unit="s",
            queries={
                "{{instance}}": 'raftkafka_oldest_open_transaction_seconds{cluster="$cluster"}',
            },
            description="This transaction delays read_committed consumers. Find it with `rk transaction list "
            "--open-for PT1M`. The producer's transaction.timeout.ms limits the delay.",
            runbook=_RUNBOOK,
        ),
        Panel(
            title="Transactions, by outcome",
            unit="cps",
            queries={
                "{{outcome}}": "sum by (outcome) (rate(raftkafka_transactions_ended_total"
                '{cluster="$cluster"}[$__rate_interval]))',
            },
            description="timed_out means that a producer died or exceeded transaction.timeout.ms. For aborted "
            "transactions, check the application's log.",
            runbook=_RUNBOOK,
            stacked=True,
        ),
    ),
)
