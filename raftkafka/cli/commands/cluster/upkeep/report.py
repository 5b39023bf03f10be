"""Plans, goals and progress as text and as JSON."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from raftkafka.model.disk_room import size_text
from raftkafka.operations.terminal.output import counted, line, printable, table

if TYPE_CHECKING:
    from raftkafka.model.api.upkeep import AlterUpkeepResponse, BrokerLoad, DescribeUpkeepResponse, LeavingBroker


def show_plan(plan: AlterUpkeepResponse, lost_voters: Sequence[int]) -> None:
    if plan.brokers:
        table(
            ("BROKER", "RACK", "REPLICAS", "LEADERS", "SIZE"),
            [
                (
                    each.node_id,
                    each.rack or "-",
                    _change(each.before.replicas, each.after.replicas),
                    _change(each.before.leaders, each.after.leaders),
                    _change(size_text(each.before.size_bytes), size_text(each.after.size_bytes)),
                )
                for each in plan.brokers
            ],
        )
        line("")
    if not plan.move_count:
        line("No partition can move." if plan.warning else "No partition needs to move.")
    elif not plan.copy_count:
        line(f"The plan changes {counted(plan.move_count, 'partition')} and copies nothing.")
    else:
        line(
            f"The plan changes {counted(plan.move_count, 'partition')} and copies {counted(plan.copy_count, 'replica')} "
            f"with {size_text(plan.copy_bytes)}{_rate(plan.throttled_rate)}."
        )
    if plan.warning:
        line(printable(plan.warning))
    if lost_voters:
        left = sum(each.is_voter for each in plan.brokers) - len(lost_voters)
        tolerated = max(0, (left - 1) // 2)
        line(
            f"The Raft quorum loses {named(lost_voters, 'voter')}. With {counted(left, 'voter')}, it tolerates "
            f"{counted(tolerated, 'failure') if tolerated else 'no failure'}."
        )
        line("Afterwards, take removed voters out of controller.quorum.voters, or they could start a second cluster.")


def progress_text(upkeep: DescribeUpkeepResponse) -> str:
    return (
        f"{counted(upkeep.moving, 'partition')} moving, {upkeep.queued} queued, "
        f"{size_text(upkeep.bytes_left)} to copy{_rate(upkeep.throttled_rate)}"
    )


def goal_lines(upkeep: DescribeUpkeepResponse) -> list[str]:
    """The lines of `rk cluster status`; none if the controller has nothing to do and does nothing unasked."""
    lines = ["automatic balancing is on"] if upkeep.automatic else []
    if upkeep.balancing:
        lines.append("balancing")
    for verb, brokers in (
        ("draining", upkeep.draining),
        ("removing", upkeep.removing),
        ("replacing the replicas of absent", upkeep.absent),
    ):
        lines += [f"{verb} broker {each.node_id}: {counted(each.replicas, 'replica')} left" for each in brokers]
    if upkeep.moving or upkeep.queued:
        lines.append(progress_text(upkeep))
    if upkeep.waiting_for:
        lines.append(f"waiting for {printable(upkeep.waiting_for)}")
    if upkeep.warning:
        lines.append(f"at the end of the last balance: {printable(upkeep.warning)}")
    return lines


def plan_document(plan: AlterUpkeepResponse) -> dict[str, object]:
    return {
        "brokers": [
            {
                "node_id": each.node_id,
                "rack": each.rack,
                "machine": each.machine,
                "is_voter": each.is_voter,
                "before": _load_document(each.before),
                "after": _load_document(each.after),
            }
            for each in plan.brokers
        ],
        "moves": [
            {
                "topic": each.topic,
                "partition": each.partition,
                "before": list(each.before),
                "after": list(each.after),
                "size_bytes": each.size_bytes,
            }
            for each in plan.moves
        ],
        "move_count": plan.move_count,
        "copy_count": plan.copy_count,
        "copy_bytes": plan.copy_bytes,
        "throttled_rate": plan.throttled_rate,
        "warning": plan.warning,
    }


def upkeep_document(upkeep: DescribeUpkeepResponse) -> dict[str, object]:
    return {
        "automatic": upkeep.automatic,
        "balancing": upkeep.balancing,
        "draining": _leaving_document(upkeep.draining),
        "removing": _leaving_document(upkeep.removing),
        "absent": _leaving_document(upkeep.absent),
        "moving": upkeep.moving,
        "queued": upkeep.queued,
        "bytes_left": upkeep.bytes_left,
        "throttled_rate": upkeep.throttled_rate,
        "waiting_for": upkeep.waiting_for,
        "warning": upkeep.warning,
    }


def named(node_ids: Sequence[int], noun: str = "broker") -> str:
    """Such as "broker 4" or "brokers 4, 5"."""
    return f"{noun}{'' if len(node_ids) == 1 else 's'} {', '.join(map(str, node_ids))}"


def _rate(bytes_per_s: int) -> str:
    return f", at up to {size_text(bytes_per_s)}/s per broker" if bytes_per_s else ""


def _change(before: object, after: object) -> str:
    return str(before) if before == after else f"{before} -> {after}"


def _load_document(load: BrokerLoad) -> dict[str, int]:
    return {"replicas": load.replicas, "leaders": load.leaders, "size_bytes": load.size_bytes}


def _leaving_document(brokers: Sequence[LeavingBroker]) -> list[dict[str, int]]:
    return [{"node_id": each.node_id, "replicas": each.replicas} for each in brokers]
