"""After a kill at any step of its migration, frozen data holds what it holds after a migration without a kill.

The files test_frozen*.py show with real nodes that the latter is whole.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import pytest

from raftkafka.model.features import LOWEST_SERVED
from tests.compatibility import raw_batches
from tests.compatibility.simulated_archives import LEADER, Contents, Migrating, Nodes, clusters_in
from tests.support.archives import ARCHIVES, FROZEN, Archive
from tests.support.release import FIRST_RELEASE, RELEASE_0_4_0, RELEASE_0_5_0

OLD_FOLDERS = {each.path.parent for each in ARCHIVES if each.manifest["feature_level"] < LOWEST_SERVED}
ALL = sorted([Archive(each) for folder in OLD_FOLDERS for each in folder.glob("*.tar.xz")], key=str)
STOPPED = [Archive(FROZEN / each[:7] / "stopped.tar.xz") for each in (FIRST_RELEASE, RELEASE_0_4_0, RELEASE_0_5_0)]
IN_CI = {"9ab90b8-stopped", "74cd462-write_journal", "461d662-transactions"}


def marked(archive: Archive) -> pytest.ParameterSet:
    return pytest.param(archive, marks=() if str(archive) in IN_CI else pytest.mark.release, id=str(archive))


def assert_same(found: Contents, expected: Contents, nodes: Nodes) -> None:
    assert found.metadata == expected.metadata
    assert found.metadata["feature_level"] == LOWEST_SERVED
    for (node_id, partition), batches in expected.batches.items():
        if node_id == LEADER:
            continue  # another node may lead, and replicas are compacted at their own pace
        # Which unacknowledged batches survive depends on the election.
        end = _common_end(nodes, partition) if len(nodes) > 1 else float("inf")
        if len(nodes) > 1 and _is_copied_anew(nodes[node_id], partition, batches):
            batches = found.batches[LEADER, partition]
        kept = [each for each in batches if raw_batches.header(each).next_offset <= end]
        # The controller of the archive `upkeep` goes on moving replicas.
        key = (node_id, partition) if (node_id, partition) in found.batches else (LEADER, partition)
        assert found.starts[key] == expected.starts[node_id, partition], key
        assert found.batches[key][: len(kept)] == kept, key


def _is_copied_anew(paths: Sequence[Path], partition: str, batches: list[bytes]) -> bool:
    """A follower of a compacted topic that has missed too much takes the log of whichever node leads."""
    stored = [each for path in paths if (path / partition).exists() for each in raw_batches.batches(path / partition)]
    ends = [raw_batches.header(each).next_offset for each in batches]
    if not stored or not ends or raw_batches.header(stored[-1]).next_offset >= ends[-1]:
        return False
    offsets = [raw_batches.header(each).next_offset for each in stored]
    return any(ends[0] < each and each not in ends for each in offsets)


def _common_end(nodes: Nodes, partition: str) -> int:
    folders = [path / partition for paths in nodes.values() for path in paths if (path / partition).exists()]
    ends = [
        max((raw_batches.header(each).next_offset for each in raw_batches.batches(it)), default=0) for it in folders
    ]
    return min(ends, default=0)


@pytest.mark.parametrize("archive", [marked(each) for each in ALL])
def test_one_migration_outlasts_a_kill_at_each_of_its_steps(archive: Archive, tmp_path: Path) -> None:
    archive.unpack(tmp_path)
    for nodes in clusters_in(tmp_path):
        expected = Migrating(nodes).migrate()
        assert any(expected.batches.values())
        killed = Migrating(nodes, lambda _: True)
        assert_same(killed.migrate(), expected, nodes)
        assert {"starting", "migrated"} <= {each.phase for each in killed.steps}


@pytest.mark.release
@pytest.mark.timeout(600)
@pytest.mark.parametrize("archive", STOPPED, ids=str)
def test_a_fresh_copy_outlasts_a_single_kill_at_any_step(archive: Archive, tmp_path: Path) -> None:
    """The first kill of the other test uses up the marks of a clean stop."""
    archive.unpack(tmp_path)
    [nodes] = clusters_in(tmp_path)
    undisturbed = Migrating(nodes)
    expected = undisturbed.migrate()
    for step in undisturbed.steps:
        killed = Migrating(nodes, step.__eq__)
        assert_same(killed.migrate(), expected, nodes)
        assert killed.kills == 1, step
