"""Follows the configs of a source's topics, as far as it tells them.

Invariant: what the source does not tell changes no config here, and never makes a new mirror delete records.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from functools import partial
from typing import Final, NamedTuple

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import AlterTopicConfigs, level_of_config
from raftkafka.metadata.decide import links as decide
from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.links import follows
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import SUPPORTED, needs_level
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.model.queues import GROUPS_CONFIG, QUEUE_CONFIGS
from raftkafka.model.slices import sliced
from raftkafka.ports.source import SourceCluster, SourceConfig
from raftkafka.services.links.controller.metadata import tiering
from raftkafka.services.links.controller.metadata.config_translation import mirrored_configs
from raftkafka.services.links.controller.status.lag import Progress, partition_keys
from raftkafka.services.links.source_cluster import Remote, is_unsupported
from raftkafka.settings.topics import TOPIC_CONFIGS
from raftkafka.settings.values import LogSettings

TOPICS_PER_DECISION: Final = 100

KEEPS_ALL: Final = {"cleanup.policy": "delete", "retention.bytes": "-1", "retention.ms": "-1"}
"""These stand in for values of the source that are unknown. Our defaults could delete records after a promotion."""

WITHOUT_CONFIGS: Final = "to promote without them, add the topic to rk link alter --exclude-topics; it stays mirrored"

_FOR_WRITERS: Final = ("max.message.bytes", "min.insync.replicas")
_WORD: Final = re.compile(r"\w+(?:\.\w+)+")

Told = Mapping[str, SourceConfig] | ApiError
"""What the source says about one topic."""


class Translation(NamedTuple):
    """The configs for a mirror. `problems` are values that cannot be set here, and `notes` the harmless omissions."""

    configs: dict[str, str]
    problems: list[str]
    notes: list[str]


def holds_up_mirror(error: ApiError) -> bool:
    """Whether a new mirror waits for its configs. Otherwise it begins with KEEPS_ALL, and only a promotion waits."""
    if error.code is ErrorCode.REQUEST_TIMED_OUT:
        return False  # The source may never answer this request.
    return error.code.retriable or error.code.name.endswith(("AUTHORIZATION_FAILED", "AUTHENTICATION_FAILED"))


def translated(
    told: Told, settings: LogSettings, held: Mapping[str, str], *, is_new: bool, level: int = SUPPORTED.highest
) -> Translation:
    """The configs that a mirror should have.

    `held` are the configs of the topic here, and `is_new` is true if it becomes a mirror. `level` is this cluster's.

    Raises:
        ApiError: `told` is a failure that waiting or an ACL can end.
    """
    if isinstance(told, ApiError) and holds_up_mirror(told):
        raise told
    theirs = {} if isinstance(told, ApiError) else told
    configs, refusals = mirrored_configs(theirs, settings)
    untold = [each for each in KEEPS_ALL if each not in theirs]
    result = Translation(configs={}, problems=[], notes=[])
    refused: set[str] = set()
    for refusal in refusals:
        # Only a config that has an effect here can make the copy behave differently.
        names = TOPIC_CONFIGS.keys() & set(_WORD.findall(refusal))
        sentence = f"a config of the source is left out: {refusal}"
        if names:
            result.problems.append(sentence)
        else:
            result.notes.append(sentence)
        refused |= names

    # Each of these steps overrides the earlier ones.
    result.configs.update({name: value for name, value in KEEPS_ALL.items() if name in refused})
    if is_new:
        result.configs.update({name: KEEPS_ALL[name] for name in untold})
    if untold or not is_new:
        # A source that tells its configs leaves out those of a queue only if the topic does not have them.
        told_names = theirs.keys() | (() if untold else QUEUE_CONFIGS)
        result.configs.update({name: value for name, value in held.items() if follows(name) and name not in told_names})
    result.configs.update(configs)
    _fit_to_level(result, level)

    untold_for_writers = [each for each in _FOR_WRITERS if each not in theirs]
    if untold:
        result.notes.append(_untold(told, untold, result.configs))
    elif untold_for_writers:
        result.notes.append(
            f"the source does not tell {' and '.join(untold_for_writers)}, so the values here may differ"
        )
    return result


def _fit_to_level(translation: Translation, level: int) -> None:
    """Leave out the configs that this cluster cannot store yet. Without its groups, a queue must keep everything."""
    for name in list(translation.configs):
        if (needed := level_of_config(name)) > level:
            del translation.configs[name]
            translation.problems.append(needs_level(f"the source's config {name}", needed, level))
            if name == GROUPS_CONFIG:
                translation.configs.update(KEEPS_ALL)


def _untold(told: Told, names: Collection[str], configs: Mapping[str, str]) -> str:
    """The note on configs that decide which records are kept, and that the source does not tell."""
    if isinstance(told, ApiError):
        what = f"the source does not tell the configs ({told.code.name})"
    elif told:
        what = f"the source does not tell {', '.join(names)}"
    else:
        what = "the source hides the configs"
    if all(configs.get(each) == KEEPS_ALL[each] for each in names):
        values = ", ".join([f"{each}={KEEPS_ALL[each]}" for each in names])
        verb = "stands" if len(names) == 1 else "stand"
        return (
            f"{what}, so {values} {verb} in, to lose no record; after the promotion, set the "
            f"source's values, also of {' and '.join(_FOR_WRITERS)} (rk config set)"
        )
    return f"{what}, so those here may be outdated; compare them with the source's"


async def doubted(progress: Progress, topics: Sequence[Topic]) -> dict[str, ApiError]:
    """The topics that the source may have created again. Without an id, only their leaders here can tell."""
    without_id = [each for each in topics if each.mirror and each.mirror.source_topic_id == NO_TOPIC_ID]
    led = await progress.ask_leaders(without_id) if without_id else {}
    keys = await in_slices(partition_keys, without_id)
    return {
        name: ApiError(ErrorCode.LEADER_NOT_AVAILABLE, f"topic {name!r} is being compared with the source's")
        for (name, _), key in keys.items()
        if key not in led or not led[key].is_verified
    }


class TopicConfigs:
    """Keeps the configs of one link's mirrors in line with the source."""

    def __init__(self, context: ControllerContext, remote: Remote, progress: Progress) -> None:
        self.problems: dict[str, str] = {}
        """By topic, why its configs differ from the source's."""
        self.notes: dict[str, list[str]] = {}
        """By topic, what is left out harmlessly."""
        self._context = context
        self._remote = remote
        self._progress = progress
        self._waiting: set[str] = set()
        """The topics whose configs were held up in the last round. Only a second round makes that a problem."""

    async def read(self, names: Sequence[str]) -> Mapping[str, Told]:
        """Raises ApiError if the failure holds up a new mirror."""
        source = await self._remote.open()
        try:
            return await source.configs(ResourceType.TOPIC, names)
        except ApiError as error:
            if holds_up_mirror(error):
                raise
            return dict.fromkeys(names, error)

    def for_new(self, name: str, told: Told, held: Mapping[str, str]) -> dict[str, str]:
        """The configs of a topic that becomes a mirror. Raises ApiError."""
        return self._noted(name, self._translated(name, told, held, is_new=True))

    def _translated(self, name: str, told: Told, held: Mapping[str, str], *, is_new: bool) -> Translation:
        """As `translated`, with the configs of tiered storage."""
        context = self._context
        others = {key: value for key, value in held.items() if key not in tiering.DEFAULTS}
        result = translated(told, context.live.log, others, is_new=is_new, level=context.store.image.feature_level)
        theirs = {} if isinstance(told, ApiError) else told
        of_tiering, why = tiering.tiering_of(context, name, theirs, held, result.configs)
        result.configs.update(of_tiering)
        if why and of_tiering:
            # The mirror stays tiered, but the source's retention does not go with that.
            result.configs.update(KEEPS_ALL)
            result.problems.append(why)
        elif why:
            result.notes.append(why)
        return result

    def _noted(self, name: str, translation: Translation) -> dict[str, str]:
        self.forget([name])
        if translation.problems:
            self.problems[name] = "; ".join(translation.problems)
        if translation.notes:
            self.notes[name] = translation.notes
        return translation.configs

    def forget(self, names: Collection[str]) -> None:
        for name in names:
            self.problems.pop(name, None)
            self.notes.pop(name, None)

    async def finish(self, topics: Sequence[Topic], *, may_go_without: Callable[[str], bool]) -> None:
        """For a promotion: follow once more. Raises ApiError if configs stay behind that a topic must not go without."""
        for name, error in (await self.follow(topics)).items():
            if not may_go_without(name):
                raise ApiError(error.code, f"the configs of topic {name!r} do not follow: {error}; {WITHOUT_CONFIGS}")

    async def follow(self, topics: Sequence[Topic]) -> dict[str, ApiError]:
        """Return why the configs of some topics may be outdated, unless the source lacks the request. Raises ApiError."""
        unread: dict[str, ApiError] = {}
        for at in range(0, len(topics), TOPICS_PER_DECISION):
            some = topics[at : at + TOPICS_PER_DECISION]
            names = [each.name for each in some]
            told = await self.read(names)
            # Afterwards, so that the configs of a topic that was created again do not pass for those of the old one.
            cluster = await self._remote.metadata(names)
            commands = await in_slices(list, self._reconfigured(some, cluster, told, unread, self._context.store.image))
            ids = {each.topic_id for each in commands}
            changed = [each for each in some if each.topic_id in ids]
            waiting = await doubted(self._progress, changed)
            unread |= waiting
            self.problems |= {
                name: f"its configs do not follow: {waiting[name].message}" for name in waiting.keys() & self._waiting
            }
            self._waiting = self._waiting.difference(names) | waiting.keys()
            changed = [each for each in changed if each.name not in waiting]
            if changed:
                await self._context.commit(partial(self._reconfigured, changed, cluster, told, unread))
        return unread

    def _reconfigured(
        self,
        topics: Sequence[Topic],
        cluster: SourceCluster,
        told: Mapping[str, Told],
        unread: dict[str, ApiError],
        image: Image,
    ) -> Iterator[AlterTopicConfigs]:
        """The commands for these topics. Those whose configs cannot be used enter `unread`."""
        for topic in sliced(topics):
            name = topic.name
            ours = image.topics.get(topic.topic_id)
            theirs = cluster.topics[name]
            answer = told[name]
            if isinstance(answer, ApiError) and not is_unsupported(answer):
                unread[name] = answer
            try:
                translation = self._translated(name, answer, (ours or topic).configs, is_new=False)
            except ApiError as error:
                unread[name] = error
                self.problems[name] = str(error)
                continue
            if ours is not None and ours.mirror == topic.mirror and decide.is_of(ours, theirs.topic_id):
                yield from decide.reconfigure(ours, self._noted(name, translation))
            else:
                text = f"topic {name!r} has changed while its configs were read"
                unread[name] = ApiError(ErrorCode.LEADER_NOT_AVAILABLE, text)
