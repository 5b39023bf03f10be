"""Examines a source before or while it is linked, and says what cannot move. Layer 3. It changes nothing."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Collection, Sequence
from contextlib import asynccontextmanager
from typing import Final

from raftkafka.broker.links.configs import mirrored_configs
from raftkafka.broker.links.follower import Follower
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide import copied_rights
from raftkafka.metadata.decide import links as decide
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.api.links import CheckLinkResponse, LinkFinding
from raftkafka.model.api.offsets import EARLIEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.ports.source import SourceCluster, SourceTopic

NAMES_SHOWN: Final = 20
SAMPLE_BYTES: Final = 32 << 10
SAMPLES_AT_ONCE: Final = 32
FORMATS_S: Final = 3.0
GROUPS_S: Final = 6.0
_NOWHERE: Final = 1 << 62
_NONE: Final = ErrorCode.NONE
_OLD_FORMAT: Final = (
    "records in a format before Kafka 0.11 cannot be kept byte for byte; they are converted, with the same offsets"
)


class Survey:
    """One examination, with a follower that is not running."""

    def __init__(self, follower: Follower) -> None:
        self._follower = follower
        self._found: dict[tuple[str, str, ErrorCode, str], dict[str, None]] = {}
        """The names that each kind, sentence, code and noun concerns."""

    async def reach(self) -> SourceCluster:
        """The metadata of the source. Raises ApiError if that is unusable or this cluster itself."""
        cluster = await self._follower.remote.metadata(None)
        image = self._follower.site.store.image
        own = {(one.host, one.port) for each in image.brokers.values() for one in each.listeners}
        # Clusters from one container image may have the same id.
        if cluster.cluster_id == image.cluster_id and own & set(cluster.brokers.values()):
            servers = self._follower.link.settings.bootstrap_servers
            raise ApiError(ErrorCode.INVALID_REQUEST, f"{servers} is this cluster, and a cluster cannot follow itself")
        return cluster

    async def run(self, existing: list[str] | None = None) -> CheckLinkResponse:
        """`existing` receives the selected topics that this cluster has too. Raises ApiError."""
        cluster = await self.reach()
        topics = await in_slices(self._follower.topics.selected, cluster)
        if existing is not None:
            existing += [each.name for each in topics if each.name in self._follower.site.store.image.topic_ids]
        group_count = 0
        await asyncio.gather(*[self._broker(cluster, each) for each in sorted(cluster.brokers)])
        if not self._found:
            await self._topics(cluster, topics)
            await self._reading_rights(cluster, topics)
            async with self._in_time(FORMATS_S, "format", "not all logs could be searched for old formats in time"):
                await self._formats(cluster, topics)
            async with self._in_time(GROUPS_S, "group", "not all groups could be examined in time"):
                group_count = await self._groups(cluster, {each.name for each in topics})
            await self._users(await self._acls())
            await self._quotas()
        findings = [
            LinkFinding(kind=kind, error_code=code, message=f"{_listed(noun, names)}: {text}" if noun else text)
            for (kind, text, code, noun), names in self._found.items()
        ]
        return CheckLinkResponse(
            source_cluster_id=cluster.cluster_id,
            topic_count=len(topics),
            partition_count=sum([len(each.leaders) for each in topics]),
            group_count=group_count,
            findings=tuple(sorted(findings, key=lambda each: not each.error_code)),
        )

    def _note(self, kind: str, text: str, code: ErrorCode = _NONE, **subject: str) -> None:
        noun, name = next(iter(subject.items()), ("", ""))
        self._found.setdefault((kind, text, code, noun), {})[name] = None

    @asynccontextmanager
    async def _in_time(self, seconds: float, kind: str, text: str) -> AsyncIterator[None]:
        """A large or distant source must not prevent its link by a search that only informs."""
        try:
            async with asyncio.timeout(seconds):
                yield
        except TimeoutError:
            self._note(kind, text)

    def _refused(self, topic: str, error: ApiError, right: str) -> None:
        if error.code is ErrorCode.TOPIC_AUTHORIZATION_FAILED:
            self._note("rights", f"the link's user lacks the right {right} at the source", error.code, topic=topic)
        else:
            self._note("topic", f"cannot be examined now ({error.code.name})", topic=topic)

    async def _broker(self, cluster: SourceCluster, node_id: int) -> None:
        try:
            await self._follower.remote.metadata([], node_id=node_id)
        except ApiError as error:
            host, port = cluster.brokers[node_id]
            text = f"broker {node_id} of the source advertises {host}:{port}, which this cluster cannot use: {error.message}"
            self._note("connection", text, error.code)

    async def _topics(self, cluster: SourceCluster, topics: Sequence[SourceTopic]) -> None:
        follower, site = self._follower, self._follower.site
        absent = [each for each in follower.selection.named_topics if each not in cluster.topics]
        for each in (await follower.remote.metadata(absent)).topics.values():
            if each.error_code is ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                self._refused(each.name, ApiError(each.error_code), "Read")  # it implies Describe
            elif "." not in each.name or not topics:
                self._note("topic", "does not exist at the source, and follows once it does", topic=each.name)
        if not topics and not absent:
            self._note("topic", "no topic that the link's user may describe matches the patterns")
        image = site.store.image
        new = [each for each in topics if not decide.has_mirror(image, follower.link.name, each.name)]
        for refusal in (await follower.topics.conflicts(cluster, new, continues_logs=True)).values():
            self._note("topic", refusal.message, refusal.code)
        for theirs in new:
            if (
                why := decide.why_not_created(image, theirs.name, site.live.file.default_replication_factor)
            ) is not None:
                self._note("topic", why.message, why.code, topic=theirs.name)
        found = await self._follower.remote.source.configs(ResourceType.TOPIC, [each.name for each in topics])

        def examine() -> None:
            for name, configs in sliced(found.items()):
                if isinstance(configs, ApiError):
                    self._refused(name, configs, "DescribeConfigs")
                    continue
                for refusal in mirrored_configs(configs, site.live.log)[1]:
                    self._note("config", f"a config is left out: {refusal}", topic=name)
                if configs.get("remote.storage.enable", ("",))[0] == "true":
                    self._note(
                        "config", "has tiered storage; its whole history is copied to the disks here", topic=name
                    )
                version = configs.get("message.format.version")
                if version is not None and version.value.startswith(("0.8", "0.9", "0.10")):
                    self._note("format", _OLD_FORMAT, topic=name)

        await in_slices(examine)

    async def _reading_rights(self, cluster: SourceCluster, topics: Sequence[SourceTopic]) -> None:
        """A fetch beyond the end of a log shows the right to read, and returns no records."""
        wanted = {(each.name, 0): (_NOWHERE, 1) for each in topics}
        for (name, _), found in (await self._follower.remote.source.first_batches(cluster, wanted)).items():
            if isinstance(found, ApiError) and found.code is not ErrorCode.OFFSET_OUT_OF_RANGE:
                self._refused(name, found, "Read")

    async def _formats(self, cluster: SourceCluster, topics: Sequence[SourceTopic]) -> None:
        """Formats only rise, so the oldest batch of a log has its oldest format."""
        places = [(each.name, index) for each in topics for index in range(len(each.leaders))]
        starts = await self._follower.remote.source.offsets(cluster, places, EARLIEST)
        places.sort(key=lambda each: each[1])  # one partition of each topic first
        for at in range(0, len(places), SAMPLES_AT_ONCE):
            some = places[at : at + SAMPLES_AT_ONCE]
            wanted = {each: (start, SAMPLE_BYTES) for each in some if isinstance(start := starts[each], int)}
            for (name, _), first in (await self._follower.remote.source.first_batches(cluster, wanted)).items():
                if isinstance(first, tuple) and first.is_converted:
                    self._note("format", _OLD_FORMAT, topic=name)

    async def _groups(self, cluster: SourceCluster, topics: Collection[str]) -> int:
        follower = self._follower
        reading = await follower.groups.read(cluster)
        for gap in reading.gaps:
            self._note("group", f"the list of groups may be incomplete: {gap}")
        for name, refusal in reading.refusals.items():
            if refusal.code is ErrorCode.GROUP_AUTHORIZATION_FAILED:
                self._note("rights", "the link's user lacks the right Describe, so no offsets follow", group=name)
            else:
                self._note("group", f"cannot be examined now ({refusal.code.name})", group=name)
        for name in follower.selection.named_groups:
            if name not in reading.groups and "." not in name:
                self._note("group", "does not exist at the source, or the link's user may not describe it", group=name)
        for name, group in reading.groups.items():
            if group.kind == "share" and name in reading.offsets:
                text = "only the start offsets of a share group move; unless its lag is 0, it may get finished records again"
                self._note("group", text, group=name)
        with_configs = [name for name in reading.offsets if reading.groups[name].kind != "classic"]
        for name, configs in (await self._follower.remote.source.configs(ResourceType.GROUP, with_configs)).items():
            if isinstance(configs, ApiError) and configs.code is ErrorCode.GROUP_AUTHORIZATION_FAILED:
                text = "the link's user lacks the right DescribeConfigs, so no group configs follow"
                self._note("rights", text, group=name)
        return sum(any(topic in topics for topic, _ in each) for each in reading.offsets.values())

    async def _acls(self) -> list[str]:
        """Returns the users that the ACLs name."""
        follower = self._follower
        try:
            acls = await follower.rights.read_acls() or []
        except ApiError as error:
            if error.code is not ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                raise
            lost = "no ACLs follow, and " if follower.link.settings.copies_acls else ""
            text = f"the link's user lacks the right Describe on the cluster, so {lost}groups that it may not describe go unnoticed"
            self._note("rights", text)
            return []
        if follower.link.settings.copies_acls:
            refusals: list[str] = []
            await in_slices(list, copied_rights.follow_acls(follower.site.store.image, "", acls, refusals))
            for refusal in refusals[:NAMES_SHOWN]:
                self._note("acls", refusal)
            if acls and not follower.site.live.file.authorizer.class_name:
                self._note("acls", "this cluster has no authorizer, so it stores the ACLs without enforcing them")
        return sorted({each.principal[5:] for each in acls if each.principal.startswith("User:")} - {"*", "ANONYMOUS"})

    async def _users(self, named_in_acls: list[str]) -> None:
        image = self._follower.site.store.image
        here = {each.user for each in image.credentials}
        try:
            users = await self._follower.remote.source.scram_users()
            text = "needs a new SCRAM password here (rk user set), because Kafka exports no credentials"
        except ApiError as error:
            if error.code.retriable:
                raise
            why = (
                "is older than Kafka 2.7"
                if error.code is ErrorCode.UNSUPPORTED_VERSION
                else f"answers {error.code.name}"
            )
            self._note(
                "users", f"SCRAM users cannot be listed, because the source {why}; each needs a new password here"
            )
            users, text = named_in_acls, "is named in an ACL, and needs a new password here if it logs in with SCRAM"
        for user in sorted(set(users) - here):
            self._note("users", text, user=user)

    async def _quotas(self) -> None:
        follower = self._follower
        if not follower.link.settings.copies_quotas:
            return
        try:
            quotas = await follower.rights.read_quotas()
        except ApiError as error:
            if error.code is not ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                raise
            self._note("rights", "the link's user lacks the right DescribeConfigs on the cluster, so no quotas follow")
            return
        if quotas is None:
            self._note("quotas", "quotas do not follow, because a source older than Kafka 2.6 cannot list them")
        refusals: list[str] = []
        await in_slices(list, copied_rights.follow_quotas(follower.site.store.image, "", quotas or [], refusals))
        for refusal in refusals[:NAMES_SHOWN]:
            self._note("quotas", refusal)


def _listed(noun: str, names: Collection[str]) -> str:
    # Each user needs an action of the operator, so far more of them are shown.
    limit = NAMES_SHOWN * (25 if noun == "user" else 1)
    shown = ", ".join([repr(each[:100]) for each in sorted(names)[:limit]])[:30_000]
    more = f" and {len(names) - limit} more" if len(names) > limit else ""
    return f"{noun}{'s' * (len(names) > 1)} {shown}{more}"
