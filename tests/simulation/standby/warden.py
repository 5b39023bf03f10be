"""The operator who grants and revokes rights, remembers what each should be, and reads what the links say of them."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator
from random import Random
from typing import Final

from raftkafka.model.errors import RaftKafkaError
from tests.simulation.standby.checks import is_acceptable
from tests.simulation.standby.history import Agreement, Comparison, Loss, Request, Value
from tests.simulation.standby.rights import Right, some_right, value_at
from tests.simulation.standby.sites import Site, Sites

RIGHTS: Final = 12
_CALM: Final = "once everything is calm"


class Warden:
    """It changes a right at its *home*: the active site, or with two-way links the site that has granted it first."""

    def __init__(self, sites: Sites, topics: dict[Site, str], random: Random) -> None:
        self._sites = sites
        self._random = random
        self._homes: dict[Right, Site] = {}
        for number in range(10, 10 + RIGHTS):
            home = random.choice(list(topics))
            self._homes[some_right(random, number, topics[home])] = home
        self.rights = list(self._homes)
        self._wanted: dict[Right, Value] = dict.fromkeys(self.rights)
        self._frozen: set[Right] = set()
        """A request without a response may still arrive, so these keep their values until everything is calm."""
        self._disputed: set[Right] = set()
        self._tolerated: set[Right] = set()
        """A link has named these, and the operator has left them different."""
        self._survived: dict[Right, Value] = {}
        """The values that the active site had when it took over."""
        self._untouched: set[Right] = set()
        """The rights that the operator has not changed since then."""
        self._losses: list[Loss] = []
        self._named: set[str] = set()

    async def change_one(self) -> None:
        random = self._random
        if free := [each for each in self.rights if each not in self._frozen]:
            right = random.choice(free)
            revokes = value_at(self._homes[right], right) is not None and random.random() < 0.7
            await self._request(self._homes[right], right, None if revokes else right.some_value(random))

    async def _request(self, site: Site, right: Right, value: Value) -> None:
        sites, requests = self._sites, self._sites.history.requests
        sites.did("grants" if value else "revocations", f"{right.name} at {site.name}: {value}")
        requests.append(Request(sites.now, site.name, right.name, value))
        self._wanted[right] = value
        self._untouched.discard(right)
        self._losses = [each for each in self._losses if each.right != right.name]
        while True:
            try:
                await right.set(site.admin, value)
                break
            except RaftKafkaError:
                sites.actions["changes of rights without a clear outcome"] += right not in self._frozen
                self._frozen.add(right)
                await asyncio.sleep(0.3)
        requests[-1] = requests[-1]._replace(acknowledged_at=sites.now)

    # What the links say

    def _names(self, text: str) -> list[Right]:
        return [each for each in self.rights if each.name in text]

    def read(self, texts: Iterable[str]) -> None:
        self._named.update([right.name for text in texts for right in self._names(text)])

    def is_about_rights(self, problem: str) -> bool:
        return bool(self._names(problem))

    def is_justified(self, problem: str) -> bool:
        return self.is_about_rights(problem) and self._disputed.issuperset(self._names(problem))

    # Switches

    def switched(self, active: Site, *, by_force: bool) -> None:
        sites = self._sites
        self._untouched = set(self.rights)
        for right in self.rights:
            found = value_at(active, right)
            if not by_force:
                sites.history.comparisons.append(self._compared("after a planned switch", active, right, self._named))
            if right in self._tolerated and found is not None and found != self._wanted[right]:
                # Making this site active grants what the operator has knowingly left here.
                sites.history.requests.append(Request(sites.now, active.name, right.name, found, sites.now))
                self._untouched.remove(right)
            self._homes[right], self._wanted[right] = active, found
        self._survived = dict(self._wanted)
        self._tolerated.clear()
        self._named.clear()

    def returned(self, lost: Site) -> None:
        """The lost site has committed all that it ever will of its last requests."""
        for right, survived in self._survived.items():
            if (value := value_at(lost, right)) != survived:
                self._disputed.add(right)
                self._sites.did(f"{'grants' if value else 'revocations'} lost in a failover", right.name)
                if right in self._untouched:
                    self._losses.append(Loss(right.name, value, survived, is_named=False))

    # Reviews

    def _compared(self, occasion: str, site: Site, right: Right, named: set[str]) -> Comparison:
        is_disputed = right in self._disputed and (site is not self._homes[right] or occasion != _CALM)
        found = value_at(site, right)
        return Comparison(occasion, site.name, right.name, self._wanted[right], found, is_disputed, right.name in named)

    def _comparisons(self, texts: list[str]) -> Iterator[Comparison]:
        named = {right.name for text in texts for right in self._names(text)}
        return (self._compared(_CALM, site, right, named) for site in self._sites.present for right in self.rights)

    def is_content(self, texts: list[str]) -> bool:
        """`texts` are the problems and notes that the links have now."""
        return all(map(is_acceptable, self._comparisons(texts))) and all(
            each.right in self._named for each in self._losses
        )

    def conclude(self, texts: list[str]) -> None:
        """Everything is calm, and the links have had their time."""
        sites, history = self._sites, self._sites.history
        history.comparisons += self._comparisons(texts)
        history.losses += [each._replace(is_named=each.right in self._named) for each in self._losses]
        self._losses = []
        self._frozen.clear()
        for right in self.rights:
            if (value := value_at(sites.east, right)) == value_at(sites.west, right):
                history.agreements.append(Agreement(sites.now, right.name, value))
                self._disputed.discard(right)
        self._tolerated = set(self._disputed)

    async def settle(self, standby: Site) -> None:
        """Make the sites agree on some of the rights that the link has named."""
        for right in [each for each in self.rights if each in self._disputed and self._random.random() < 0.5]:
            self._sites.did("differences settled", right.name)
            if value_at(standby, right) is None and self._random.random() < 0.7:
                # It stays disputed: the link goes on withholding it if it is granted again before the next round.
                await self._request(self._homes[right], right, None)
            else:
                await self._request(standby, right, self._wanted[right])
                self._disputed.remove(right)
            self._tolerated.remove(right)
