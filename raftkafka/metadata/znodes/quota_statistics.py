"""The usage of ZooKeeper quotas, which clients read from `zookeeper_stats`.

Pure. ZooKeeper counts with each change (`DataTree.updateQuotaStat`) and leaves version, times and watches of
the node alone. Here the numbers are computed from the tree when a client reads them: nothing is stored, so nodes of all
versions agree on the tree. The limits are not enforced, as in ZooKeeper without `enforceQuota`.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from raftkafka.metadata.znodes.tree import Znode, Znodes, path_of
from raftkafka.model.slices import sliced
from raftkafka.model.zookeeper import paths

QUOTAS: Final = "/zookeeper/quota"
_LIMITS: Final = "/zookeeper_limits"
_STATISTICS: Final = "/zookeeper_stats"


class QuotaStatistics:
    """Caches the results for one tree: a multiRead may ask thousands of times, and an answer takes O(nodes below)."""

    def __init__(self) -> None:
        self._tree: Znodes | None = None
        self._known: dict[str, bytes] = {}

    def data_of(self, tree: Znodes, path: str) -> bytes | None:
        """The data of the existing node `path`; None for a node that holds no statistics of a quota."""
        if not (path.startswith(f"{QUOTAS}/") and path.endswith(_STATISTICS)):
            return None
        limited = path[len(QUOTAS) : -len(_STATISTICS)]
        if not limited:
            return None
        if self._tree is not tree:
            self._tree, self._known = tree, {}
        if limited not in self._known:
            count, size = used(tree, limited)
            self._known[limited] = f"count={count},bytes={size}".encode()
        return self._known[limited]


def used(tree: Znodes, limited: str) -> tuple[int, int]:
    """The number of nodes in the subtree `limited`, and the bytes of their data.

    A node counts for the innermost quota that existed when it was created, and for each quota that was set after that.
    Nodes that are rendered from the image are not counted.
    """
    own = tree.get(QUOTAS + limited + _STATISTICS)
    since = 0 if own is None else own.czxid
    inner = {
        path[len(QUOTAS) : -len(_LIMITS)]: node.czxid
        for path, node in _from(tree, QUOTAS + limited)
        if path.endswith(_LIMITS) and path != QUOTAS + limited + _LIMITS
    }
    count = size = 0
    for path, node in _from(tree, limited):
        if inner and node.czxid > since and _has_inner(inner, limited, path, node.czxid):
            continue
        count += 1
        size += len(node.data or b"")
    return count, size


def _has_inner(inner: Mapping[str, int], limited: str, path: str, created: int) -> bool:
    while path != limited:
        if inner.get(path, created) < created:
            return True
        path = paths.parent(path)
    return False


def _from(tree: Znodes, path: str) -> Iterator[tuple[str, Znode]]:
    """The node at `path`, if there is one, and all below it."""
    top = tree.get(path)
    if top is None:
        return
    yield path, top
    for low, high in ((f"{path}\0", f"{path}\1"), (f"{path}/", f"{path}0")):
        for key, node in sliced(tree.nodes.between(low, high)):
            yield path_of(key), node
