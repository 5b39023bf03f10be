"""The code that decides about data or rights, by area."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Sequence
from pathlib import Path

AREAS = {
    "authorization": "broker/authorization security/acls.py metadata/rights.py broker/schemas/callers.py "
    "broker/zookeeper/guard.py broker/handlers/envelope.py broker/requests/nodes_only.py",
    "replica": "storage/replica metadata/election.py broker/replication/answers.py broker/replication/isr.py "
    "broker/replication/truncations.py broker/replication/progress.py",
    "partition": "broker/partitions/partition.py broker/partitions/roles.py broker/partitions/fitness.py "
    "broker/partitions/head_rules.py broker/produce/commits.py "
    "storage/append/truncation.py broker/logs/log_remover.py broker/logs/found_logs.py broker/logs/flusher.py",
    "transaction": "transaction storage/producers broker/transactions",
    "group": "group",
    "share": "share broker/shares/acknowledging.py broker/shares/dead_letters.py broker/shares/share_partition.py "
    "broker/groups/share_states.py",
    "coordinators": "broker/coordinators/log.py broker/coordinators/shards.py broker/groups/offset_writer.py "
    "broker/groups/shard.py broker/groups/journal.py broker/shares/stored.py broker/shares/syncing.py "
    "broker/shares/state_exchange.py broker/shares/gaps.py",
    "recovery": "storage/recovery storage/directory/opening.py broker/logs/damaged_copies.py",
    "journal": "storage/journal broker/logs/journal_*.py",
    "cleanup": "storage/cleanup broker/logs/retention.py broker/tiering/*_retention.py broker/tiering/local_removal.py",
    "garbage": "broker/object_store/garbage_*.py broker/object_store/ownership.py broker/object_store/store_clock.py "
    "broker/backup/controller/live_objects.py",
    "points": "storage/backup broker/backup/*/consistent_cut.py broker/backup/controller/point_*.py "
    "broker/backup/controller/expiry.py broker/backup/controller/restore_plan.py metadata/decide/restores.py",
    "restore": "broker/backup/controller/restore.py broker/backup/controller/restore_fill.py "
    "broker/backup/controller/restore_retention.py broker/backup/controller/group_offsets.py "
    "broker/backup/controller/backup_rounds.py broker/object_store/takeover.py metadata/applying/backups.py",
    "links": "broker/links/controller/metadata/group_offsets.py broker/links/controller/metadata/topic_stopper.py "
    "broker/links/leader/copied_offsets.py metadata/decide/link_rights.py",
    "promotions": "broker/links/controller/promotion metadata/decide/promotions.py metadata/applying/mirroring.py "
    "broker/partitions/mirror_rules.py",
    "registry": "registry",
    "commits": "client/losses.py client/outputs.py client/consumer/current.py client/consumer/iteration.py "
    "client/consumer/dispatch.py client/consumer/marking.py client/consumer/group/*commit*.py "
    "client/consumer/group/open_transactions.py client/transaction_outcome.py",
}
"""Patterns below raftkafka/, separated by spaces."""

NO_RULES = ("statistics.py",)
"""Files that only count."""


def sources_of(root: Path, pattern: str) -> list[str]:
    found = list(root.glob(pattern))
    if not found:
        raise ValueError(f"{pattern} is neither an area nor a path. The areas are: {' '.join(AREAS)}")
    files = [file for each in found for file in (each.rglob("*.py") if each.is_dir() else [each])]
    return sorted(str(file.relative_to(root)) for file in files if file.name not in NO_RULES)


def select(root: Path, names: Sequence[str]) -> dict[str, str]:
    """The files of these areas and paths, each with the name that selects it."""
    selected: dict[str, str] = {}
    for name in names:
        patterns = [f"raftkafka/{each}" for each in AREAS[name].split()] if name in AREAS else [name]
        selected |= {source: name for pattern in patterns for source in sources_of(root, pattern)}
    return selected


def changed_lines(root: Path, revision: str) -> dict[str, set[int]]:
    """The lines of the package that differ from a revision, whether or not they are committed."""

    def git(*arguments: str) -> list[str]:
        command = ["git", *arguments, "--", "raftkafka/*.py"]
        return subprocess.run(command, cwd=root, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()

    verify = ["git", "rev-parse", "--verify", "--quiet", revision]
    if subprocess.run(verify, cwd=root, capture_output=True, check=False).returncode:
        raise ValueError(f"git does not know the revision {revision!r}")
    changed: dict[str, set[int]] = {}
    lines: set[int] = set()
    for line in git("diff", "--unified=0", "--no-prefix", "--diff-filter=d", revision):
        if line.startswith("+++ raftkafka/"):
            lines = changed[line.removeprefix("+++ ")] = set()
        elif hunk := re.match(r"@@ \S+ \+(\d+)(?:,(\d+))?", line):
            first = int(hunk[1])
            lines.update(range(first, first + int(hunk[2] or 1)))
    for new in git("ls-files", "--others", "--exclude-standard"):
        changed[new] = set(range(1, (root / new).read_bytes().count(b"\n") + 2))
    return changed
