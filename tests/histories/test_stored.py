"""A node answers the stored histories as Apache Kafka did. Each of them once showed a difference."""

from __future__ import annotations

from tests.histories.brokers import THIS_CHECKOUT, Node, connected
from tests.histories.judging import replayed
from tests.histories.storing import STORED


async def test_the_stored_histories_get_kafkas_answers(tmp_path):
    paths = sorted(STORED.glob("*.jsonl"))
    assert paths
    node = Node(tmp_path / "node", THIS_CHECKOUT)
    try:
        async with connected(node.address, is_kafka=False) as broker:
            differences = await replayed(paths, broker)
        assert node.trouble() is None
    finally:
        node.close()
    report = [f"{path.name}: {each.kind}\n{each}" for path, each in zip(paths, differences, strict=True) if each]
    assert not report, "\n".join(report)
