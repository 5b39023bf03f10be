"""The code that decides about data or rights, by area."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Sequence
from pathlib import Path

AREAS = {
    "authorization": "handlers/authorization security/acls.py metadata/rights.py services/schema_log/callers.py "
    "services/zookeeper/guard.py handlers/apis/envelope.py handlers/requests/nodes_only.py",
    "replica": "storage/replica metadata/election.py broker/replication/answers.py broker/replication/isr.py "
    "broker/replication/truncations.py broker/replication/progress.py",
    "partition": "broker/partitions/partition.py broker/partitions/roles.py broker/partitions/fitness.py "
    "broker/partitions/head_rules.py broker/produce/commits.py "
    "storage/append/truncation.py broker/logs/log_remover.py broker/logs/found_logs.py broker/logs/flusher.py",
    "transaction": "coordinators/rules/transactions storage/producers coordinators/transactions",
    "group": "coordinators/rules/groups",
    "share": "coordinators/rules/shares coordinators/shares/acknowledging.py coordinators/shares/dead_letters.py "
    "coordinators/shares/share_partition.py "
    "coordinators/groups/share_states.py",
    "coordinators": "coordinators/common/log.py coordinators/common/shards.py coordinators/groups/offset_writer.py "
    "coordinators/groups/shard.py coordinators/groups/journal.py coordinators/shares/stored.py "
    "coordinators/shares/syncing.py "
    "coordinators/shares/state_exchange.py coordinators/shares/gaps.py",
    "recovery": "storage/recovery storage/directory/opening.py broker/logs/damaged_copies.py",
    "journal": "storage/journal broker/logs/journal_*.py",
    "cleanup": "storage/cleanup broker/logs/retention.py services/tiering/*_retention.py "
    "services/tiering/local_removal.py",
    "garbage": "services/object_store/garbage_*.py services/object_store/ownership.py "
    "services/object_store/store_clock.py "
    "services/backup/controller/live_objects.py",
    "points": "storage/backup services/backup/*/consistent_cut.py services/backup/controller/point_*.py "
    "services/backup/controller/expiry.py services/backup/controller/restore_plan.py metadata/decide/restores.py",
    "restore": "services/backup/controller/restore.py services/backup/controller/restore_fill.py "
    "services/backup/controller/restore_retention.py services/backup/controller/group_offsets.py "
    "services/backup/controller/backup_rounds.py services/object_store/takeover.py metadata/applying/backups.py",
    "links": "services/links/controller/metadata/group_offsets.py services/links/controller/metadata/topic_stopper.py "
    "services/links/leader/copied_offsets.py metadata/decide/link_rights.py",
    "promotions": "services/links/controller/promotion metadata/decide/promotions.py metadata/applying/mirroring.py "
    "broker/partitions/mirror_rules.py",
    "registry": "services/registry",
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
