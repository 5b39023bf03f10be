"""The operator's last step, and the check `restore`: one that exits with 0 has every saved record, or names what it lacks.

A record is *saved* if a restore point of the store has it, with all the objects that lead to it. It is due if it was
acknowledged up to the time asked for, and that restore point is no later. All records of the chosen restore point are due too.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Any, Final

from raftkafka.model.errors import RaftKafkaError
from raftkafka.storage.backup import names
from tests.simulation.backup.clients import Clients
from tests.simulation.backup.copies import Reading
from tests.simulation.backup.truth import Mark, mark_of
from tests.simulation.careless import command_line
from tests.simulation.careless.site import ARCHIVE, ORDERS, Site, Written
from tests.simulation.links.sites import admin_of
from tests.simulation.tiers.store import Bucket
from tests.simulation.world import World

RULE: Final = "restore"
NEW_NAME: Final = "again"
ATTEMPTS: Final = 4
PATIENCE_S: Final = 8.0
ADVICE: Final = {
    "--partial": re.compile(r"--partial"),
    "--at": re.compile(r"--at \d{4}-[\d\-T:.]+Z"),
    "--cluster": re.compile(r"(?<=choose with )--cluster: [0-9a-f]{32}"),
}
"""The options that an error may suggest."""
LACKS_NEWEST: Final = re.compile(r"lack their newest records|has newer records of|may have earlier records of")


class Restore:
    """One restore into `world` from `store`: of everything, or of `topic` under another name."""

    def __init__(self, site: Site, world: World, store: Bucket, given_up: set[Mark], topic: str = "") -> None:
        self._site, self._world, self._store, self._given_up, self._topic = site, world, store, given_up, topic
        self._random = site.new_random()
        self._options = {"--topic": f"--topic {topic} --as {NEW_NAME}"} if topic else {}

    async def run(self) -> None:
        """Repeat the command with the options that its errors suggest."""
        site, random = self._site, self._random
        if random.random() < 0.5:
            self._options["--at"] = f"--at {self._some_time_ms()}"
        for _ in range(ATTEMPTS):
            arguments = " ".join(self._options.values()).split()
            points = site.routes.offered(self._store.objects, site.prefix)
            objects = set(self._store.objects)
            ending = await self._attempt(arguments)
            site.world.tell(f"== rk backup restore {' '.join(arguments)}: {ending}")
            if ending.report is not None:
                site.did("restores of a topic that succeed" if self._topic else "restores of everything that succeed")
                await self._check(ending.report, points, objects & self._store.objects.keys())
                return
            offers = [(name, it) for name, pattern in ADVICE.items() for it in pattern.findall(ending.text)]
            offers = [(name, it.replace(": ", " ")) for name, it in offers if self._options.get(name) != it]
            if "rk backup verify" in ending.text:
                offers += await self._sound_point()
            if not offers:
                break
            name, self._options[name] = random.choice(offers)
            site.did("restores that ask")
            site.did(f"remedy: a restore with {name}")
        site.did("restores that fail")

    async def _sound_point(self) -> list[tuple[str, str]]:
        """The option for the restore point that `rk backup verify` finds."""
        with suppress(RaftKafkaError):
            async with admin_of(self._world, self._site.new_random()) as admin:
                sound_ms = (await admin.verify_backup()).sound_ms
                return [("--at", f"--at {sound_ms}")] * (sound_ms >= 0)
        return []

    def _some_time_ms(self) -> int:
        """A true time, or one from the list of restore points."""
        site, random = self._site, self._random
        points = site.routes.offered(self._store.objects, site.prefix)
        if points and random.random() < 0.3:
            return _time_of(random.choice(points))
        return site.world.client_clock.now_ms() - random.randrange(6_000)

    async def _attempt(self, arguments: Sequence[str]) -> command_line.Ending:
        async with admin_of(self._world, self._site.new_random()) as admin:
            try:
                async with asyncio.timeout(PATIENCE_S):
                    ending = await command_line.restore(admin, arguments)
            except TimeoutError:
                ending = command_line.Ending(report=None, text="it does not end")
            if (running := self._world.newest_image.backup.running) is not None:
                with suppress(RaftKafkaError):
                    await admin.cancel_restore(running.restore_id)
            return ending

    # The check

    async def _check(self, report: dict[str, Any], points: list[str], objects: set[str]) -> None:
        site, image = self._site, self._world.newest_image
        assert image.backup.restore is not None
        chosen = site.routes.reading(image.backup.restore.point)
        if chosen.name.split("/")[1] != site.prefix:
            if "--cluster" not in self._options and any(_lasting(site, each, objects) for each in points):
                site.fail(RULE, f"{chosen.name} of another cluster is restored")
            return
        await asyncio.sleep(1.0)  # Retention has then looked at the new topics.
        due = self._due(chosen, points, objects)
        clients = Clients(self._world, self._random)
        links = clients.links()
        for topic, index in sorted({each[:2] for each in due}):
            name, batches = NEW_NAME if self._topic else topic, []
            if name in image.topic_ids:
                batches = (await clients.read_log(links, name, index)).batches
            restored = set(map(mark_of, batches))
            wanted = [each for each in due if each[:2] == (topic, index)]
            lacking = [each for each in wanted if each.mark not in restored]
            end = _end_in(chosen, topic, index)
            unnamed = [each for each in lacking if not _is_named(each, report["notes"], is_newest=each.offset >= end)]
            site.actions["restored records checked"] += len(wanted)
            site.actions["restores that name what they lack"] += len(lacking) > len(unnamed)
            if unnamed:
                text = f"{unnamed[0]} and {len(unnamed) - 1} more are missing, and the notes are {report['notes']}"
                site.fail(RULE, f"after the restore of {chosen.name.rpartition('/')[2]}, {text}")

    def _due(self, chosen: Reading, points: list[str], objects: set[str]) -> list[Written]:
        site, at_ms = self._site, self._asked_ms()
        saved = set[Mark]()
        for at, name in enumerate(points):
            # A clock was ahead if a later restore point has an earlier time.
            if min(map(_time_of, points[at:])) <= at_ms:
                saved |= _lasting(site, name, objects)
        # A cluster from copies has its own history, which lacks its original's last records.
        is_successor = chosen.point.image.cluster_id == site.world.newest_image.cluster_id
        own = set[Mark]().union(*[each.marks for each in site.routes.of_point(chosen.name)])
        topics = [self._topic] if self._topic else [ARCHIVE, ORDERS]
        excused = self._given_up | {each.mark for each in site.orphans if is_successor}
        return [
            each
            for each in site.records
            if each.topic in topics
            if each.mark in own or (each.mark in saved and each.time_ms <= at_ms and each.mark not in excused)
        ]

    def _asked_ms(self) -> float:
        value = self._options.get("--at", "").partition(" ")[2]
        if not value:
            return float("inf")
        return int(value) if value.isdecimal() else round(datetime.fromisoformat(value).timestamp() * 1000)


def _time_of(point: str) -> int:
    parsed = names.parse_point(point)
    assert parsed is not None
    return parsed[1].time_ms


def _lasting(site: Site, point: str, objects: set[str]) -> set[Mark]:
    """The records of a restore point whose objects are all there."""
    return set[Mark]().union(*[each.marks for each in site.routes.of_point(point) if each.needs <= objects])


def _end_in(point: Reading, topic: str, index: int) -> int:
    return max([0, *[each.end for each in point.copy_of(topic, index).batches]])


def _is_named(record: Written, notes: Sequence[str], *, is_newest: bool) -> bool:
    """A gap needs its partition and offsets. For the records after the restore point, the topic is enough."""
    if is_newest and any(LACKS_NEWEST.search(each) and record.topic in each for each in notes):
        return True
    return any(record.offset in each for each in _gaps(record, notes))


def _gaps(record: Written, notes: Sequence[str]) -> Iterator[range]:
    pattern = rf"(?:{record.topic}|{NEW_NAME})-{record.index} offsets (\d+) to (\d+)"
    for first, last in re.findall(pattern, "\n".join(notes)):
        yield range(int(first), int(last) + 1)
