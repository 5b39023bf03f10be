"""What the operator of two sites asked for and was told, and what was true. Times are seconds of the simulated clock."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import NamedTuple

from tests.simulation.links.history import Place

Value = float | None
"""A quota's rate, 1 for an ACL that exists, and None for either if it does not."""


class Request(NamedTuple):
    """The operator asked a site to give a right this value. If the site was lost first, there is no acknowledgement."""

    at: float
    site: str
    right: str
    value: Value
    acknowledged_at: float | None = None


class Change(NamedTuple):
    """A site has committed a new value of a right."""

    at: float
    site: str
    right: str
    value: Value


class Agreement(NamedTuple):
    """Both sites had this value, and no request was under way."""

    at: float
    right: str
    value: Value


class Comparison(NamedTuple):
    """A right of a site after a planned switch, or once everything was calm. It is *disputed* from a forced failover
    that left the sites with different values, until they agree again.
    """

    occasion: str
    site: str
    right: str
    wanted: Value
    found: Value
    is_disputed: bool = False
    is_named: bool = False


class Loss(NamedTuple):
    """A forced failover left the sites with different values of a right, and the operator has not changed it since."""

    right: str
    at_lost_site: Value
    at_survivor: Value
    is_named: bool


class Sight(NamedTuple):
    """A partition in a link's status. The copy has lacked some record for `missing_s`, and has also not grown for
    `still_s`. `lag` and `reason` are what the status says.
    """

    at: float
    link: str
    place: Place
    missing_s: float
    still_s: float
    lag: int
    reason: str | None


class Alarm(NamedTuple):
    """A problem in a status, after `calm_s` without a fault, a change of rights or a lasting lag."""

    at: float
    link: str
    calm_s: float
    problem: str


@dataclass(kw_only=True)
class StandbyHistory:
    requests: list[Request] = field(default_factory=list)
    changes: list[Change] = field(default_factory=list)
    agreements: list[Agreement] = field(default_factory=list)
    comparisons: list[Comparison] = field(default_factory=list)
    losses: list[Loss] = field(default_factory=list)
    sights: list[Sight] = field(default_factory=list)
    alarms: list[Alarm] = field(default_factory=list)
    retaken: list[str] = field(default_factory=list)
    """The topics that a link mirrored again after it had handed them over."""
    behind: list[str] = field(default_factory=list)
    """The steps that did not end in time without faults."""
