"""What the start line, the metrics and `rk cluster status` say about compiled code."""

from typing import Final

from raftkafka.model.compiled.sources import SOURCES

MODULES: Final = tuple([name.removeprefix("raftkafka.") for name in SOURCES])
"""The names by which a node reports its compiled modules."""


def summary(obstacle: str | None) -> str:
    """Completes the words "the node runs", for a result of `loader.obstacle`."""
    if obstacle is None:
        return "with compiled code"
    return f"without compiled code, and needs much more processor time: {obstacle}"
