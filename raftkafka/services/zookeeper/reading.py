"""Serves ZooKeeper reads from this node's image and sets their watches.

Rules and precedence are ZooKeeper's (`FinalRequestProcessor`, `DataTree.setWatches`, 3.8.4). Each request is
answered from one image. It may pause, but the service lets no event come between a read and its watch. A client that may
not read a node learns only that it exists. Its reads of that node fail with NOAUTH, even `exists`, but ADMIN is enough
for `getACL`. It gets no watch events for the node, except for a deletion that it has missed while disconnected.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Final

from raftkafka.metadata.image import Image
from raftkafka.metadata.znodes import permissions, view
from raftkafka.metadata.znodes.quota_statistics import QuotaStatistics
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced
from raftkafka.model.zookeeper import acl as permission
from raftkafka.model.zookeeper import paths
from raftkafka.model.zookeeper.acl import Acl, Identity
from raftkafka.model.zookeeper.errors import ZkError, ZkErrorCode
from raftkafka.model.zookeeper.events import EventType
from raftkafka.model.zookeeper.ops import ErrorResult
from raftkafka.model.zookeeper.requests import (
    Answer,
    Exists,
    ExistsResult,
    GetAcl,
    GetAclResult,
    GetAllChildrenNumber,
    GetAllChildrenNumberResult,
    GetChildren,
    GetChildrenResult,
    GetData,
    GetDataResult,
    GetEphemerals,
    GetEphemeralsResult,
    MultiRead,
    MultiReadResult,
    SetWatches,
)
from raftkafka.services.zookeeper.watches import Watch, WatchTable

MULTI_READ_BYTES_MAX: Final = 4 << 20
"""Maximum size of a multiRead response. The clients' `jute.maxbuffer` allows no more."""
READ_BYTES: Final = 16
"""The overhead counted for each result, and each name in it."""

Read = Exists | GetData | GetChildren | GetAcl | GetAllChildrenNumber | GetEphemerals | MultiRead


@frozen
class Reader[W]:
    """Serves one request from `image`. `watcher` is the requesting connection, authenticated as `identities`."""

    image: Image
    quotas: QuotaStatistics
    watches: WatchTable[W]
    watcher: W
    identities: tuple[Identity, ...]
    session_id: int
    watches_max: int
    may_get_data: Callable[[str], bool]

    def answer(self, request: Read) -> Answer:
        """
        Raises:
            ZkError: it is refused.
        """
        match request:
            case Exists():
                return self._exists(request)
            case GetData():
                return self._get_data(request)
            case GetChildren():
                return self._get_children(request)
            case GetAcl():
                return self._get_acl(request)
            case GetAllChildrenNumber():
                self._readable(request.path)
                return GetAllChildrenNumberResult(count=view.below(self.image, request.path or paths.ROOT) or 0)
            case GetEphemerals():
                return GetEphemeralsResult(paths=tuple(self._ephemerals(request.prefix)))
            case MultiRead():
                return MultiReadResult(results=tuple(self._many(request)))

    def _many(self, request: MultiRead) -> Iterator[GetDataResult | GetChildrenResult | ErrorResult]:
        """Raises ZkError (QUOTAEXCEEDED) at the size limit; otherwise a small request could exhaust memory."""
        left = MULTI_READ_BYTES_MAX
        for each in sliced(request.reads):
            left -= READ_BYTES
            try:
                if isinstance(each, GetData):
                    data = self._get_data(each)
                    left -= len(data.data or b"")
                    yield data
                else:
                    names = self._get_children(each)
                    left -= sum(map(len, names.children)) + READ_BYTES * len(names.children)
                    yield names
            except ZkError as error:
                yield ErrorResult(code=error.code)
            if left < 0:
                raise ZkError(ZkErrorCode.QUOTAEXCEEDED, f"more than {MULTI_READ_BYTES_MAX} bytes in one answer")

    def _exists(self, request: Exists) -> ExistsResult:
        """READ is needed since ZooKeeper 3.8.4 (ZOOKEEPER-2590): the Stat tells when a node was written, how often and how much."""
        if "\0" in request.path:
            raise ZkError(ZkErrorCode.BADARGUMENTS, "a path with a null character")
        found = self._find(request.path)
        if found is not None:
            permissions.check(found.acl, permission.READ, self.identities, request.path)
        if request.watch:
            self._watch(request.path, Watch.DATA)
        if found is None:
            raise ZkError(ZkErrorCode.NONODE, request.path)
        return ExistsResult(stat=found.stat)

    def _get_data(self, request: GetData) -> GetDataResult:
        found = self._readable(request.path)
        if not self.may_get_data(request.path):
            raise ZkError(ZkErrorCode.NOAUTH, request.path)
        if request.watch:
            self._watch(request.path, Watch.DATA)
        return GetDataResult(data=found.data, stat=found.stat)

    def _get_children(self, request: GetChildren) -> GetChildrenResult:
        found = self._readable(request.path)
        if request.watch:
            self._watch(request.path, Watch.CHILDREN)
        names = tuple(view.children(self.image, request.path or paths.ROOT) or ())
        return GetChildrenResult(children=names, stat=found.stat if request.with_stat else None)

    def _get_acl(self, request: GetAcl) -> GetAclResult:
        found = self._readable(request.path, permission.READ | permission.ADMIN)
        acl = found.acl
        if not permissions.allowed(acl, permission.ADMIN, self.identities):
            acl = tuple([_without_hash(each) for each in acl])
        return GetAclResult(acl=acl, stat=found.stat)

    def _ephemerals(self, prefix: str) -> Iterator[str]:
        every = iter(sliced(self.image.znodes.ephemerals_of(self.session_id)))
        return every if prefix.strip() in {"", "/"} else (path for path in every if path.startswith(prefix))

    def _find(self, path: str) -> view.Found | None:
        """Look up a node by its literal path. As in ZooKeeper, "" also names the root."""
        if not path:
            path = paths.ROOT
        if not path.startswith("/") or path.startswith("//"):
            return None
        found = view.find(self.image, path)
        counted = None if found is None else self.quotas.data_of(self.image.znodes, path)
        if found is None or counted is None:
            return found
        return found._replace(data=counted, stat=replace(found.stat, data_length=len(counted)))

    def _may_read(self, found: view.Found) -> bool:
        return permissions.allowed(found.acl, permission.READ, self.identities)

    def _readable(self, path: str, needs: int = permission.READ) -> view.Found:
        found = self._find(path)
        if found is None:
            raise ZkError(ZkErrorCode.NONODE, path)
        permissions.check(found.acl, needs, self.identities, path)
        return found

    def _watch(self, path: str, watch: Watch) -> None:
        self.check_room(1)
        self.watches.add(self.watcher, path, watch)

    def check_room(self, more: int) -> None:
        """Raises:
        ZkError: QUOTAEXCEEDED, the watch limit is reached.
        """
        if self.watches.count + more > self.watches_max:
            raise ZkError(ZkErrorCode.QUOTAEXCEEDED, f"more than {self.watches_max} watches")

    def set_watches(self, request: SetWatches) -> list[tuple[EventType, str]]:
        """Restore the watches of a reconnected client. Missed changes fire at once, unless the client may not read the
        node.

        Raises:
            ZkError: QUOTAEXCEEDED, no watch was restored.
        """
        kinds = (request.data, request.exist, request.child, request.persistent, request.persistent_recursive)
        self.check_room(sum(map(len, kinds)))
        missed: list[tuple[EventType, str]] = []
        since = request.relative_zxid
        for path in sliced(request.data):
            found = self._find(path)
            if found is None:
                missed.append((EventType.NODE_DELETED, path))
            elif found.stat.mzxid > since and self._may_read(found):
                missed.append((EventType.NODE_DATA_CHANGED, path))
            else:
                self.watches.add(self.watcher, path, Watch.DATA)
        for path in sliced(request.exist):
            found = self._find(path)
            if found is not None and self._may_read(found):
                missed.append((EventType.NODE_CREATED, path))
            else:
                self.watches.add(self.watcher, path, Watch.DATA)
        for path in sliced(request.child):
            found = self._find(path)
            if found is None:
                missed.append((EventType.NODE_DELETED, path))
            elif found.stat.pzxid > since and self._may_read(found):
                missed.append((EventType.NODE_CHILDREN_CHANGED, path))
            else:
                self.watches.add(self.watcher, path, Watch.CHILDREN)
        for path in sliced(request.persistent):
            self.watches.add(self.watcher, path, Watch.PERSISTENT)
        for path in sliced(request.persistent_recursive):
            self.watches.add(self.watcher, path, Watch.RECURSIVE)
        return missed


def _without_hash(acl: Acl) -> Acl:
    """Hide the digest hash, for clients without ADMIN permission on the node."""
    if acl.scheme != "digest":
        return acl
    return replace(acl, id=f"{acl.id.partition(':')[0]}:x")
