"""What `rk cluster status` says about compiled code."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from raftkafka.model.compiled.status import summary
from raftkafka.operations.terminal.output import line

if TYPE_CHECKING:
    from raftkafka.model.api.compiled_code import CompiledCode
    from raftkafka.model.ids import NodeId


def show_compiled_code(nodes: Mapping[NodeId, CompiledCode | None]) -> None:
    """None stands for a node that has not answered. Nodes with the same gap share a line."""
    by_text: dict[str, list[str]] = {}
    for node_id, code in nodes.items():
        if code is not None and code.missing:
            by_text.setdefault(_gap(code), []).append(str(node_id))
    for text, ids in by_text.items():
        line(f"slow: {'Each of the nodes' if ids[1:] else 'Node'} {', '.join(ids)} runs {text}")


def _gap(code: CompiledCode) -> str:
    if not code.loaded:
        return summary("; ".join([each.reason for each in code.missing]))
    # Only a node of release 0.6.0 can lack some of its modules.
    gaps = [f"{', '.join(each.modules)}: {each.reason}" for each in code.missing]
    return f"without some compiled code, and is slower there: {'; '.join(gaps)}"


def compiled_code_document(node_id: NodeId, code: CompiledCode | None) -> dict[str, object]:
    if code is None:
        return {"node_id": node_id, "state": "unknown", "missing": []}
    return {
        "node_id": node_id,
        "state": "complete" if not code.missing else "partial" if code.loaded else "none",
        "missing": [{"modules": list(each.modules), "reason": each.reason} for each in code.missing],
    }
