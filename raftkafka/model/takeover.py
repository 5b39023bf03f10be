"""What a controller and `rk cluster take-over-store` tell each other about a takeover of the object store.

The command gives its *order* as a cluster-wide config, which survives a change of the controller. The controller
answers with a *standing* at the end of its problem with the claim, and deletes the config once it has carried it out.
"""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from raftkafka.model.api.configs import AlterableConfig, AlterConfigsResource, ResourceType
from raftkafka.model.slices import sliced_rows

CONFIG: Final = "object.store.takeover"
COMMAND: Final = "rk cluster take-over-store"
MISSING: Final = "none"
"""Stands for the token in an order if there is no object `owner`."""
CHECKSUM_DIGITS: Final = 8
NO_TOKEN: Final = "0" * 32
"""Stands for a missing token in a *waiver*: the token and a checksum of the gaps, with which the operator accepts those."""

_STANDING: Final = re.compile(r" \[token ([0-9a-f]+|none)(, its cluster is running)?(?:, refused (\w+) (\w+))?\]$")


def names_token(order: str, token: str) -> bool:
    """Whether an order is meant for this token, with or without a waiver. An empty token stands for a missing one."""
    _, _, ordered = order.partition(":")
    return ordered == (token or MISSING) or ordered[:-CHECKSUM_DIGITS] == (token or NO_TOKEN)


def change_of_order(resource: AlterConfigsResource) -> AlterableConfig | None:
    """The change that gives or withdraws an order, if the resource has one. May pause."""
    if resource.resource_type != ResourceType.BROKER:
        return None
    return next((each for each in sliced_rows(resource.configs) if each.name == CONFIG), None)


class Standing(NamedTuple):
    """What the controller of a cluster that does not own its objects has found."""

    token: str
    """The token in the object `owner`. It is empty if that is missing."""
    is_running: bool = False
    """Whether the owner was seen to replace its token."""
    refused: str = ""
    """The order that the controller has refused, if any."""

    def after(self, cause: str) -> str:
        """The text of the controller's problem."""
        parts = [f"token {self.token or MISSING}"]
        if self.is_running:
            parts.append("its cluster is running")
        if self.refused:
            parts.append(f"refused {self.refused.replace(':', ' ')}")
        return f"{cause} [{', '.join(parts)}]"


def split_standing(text: str) -> tuple[str, Standing | None]:
    """The cause in a problem's text, and its standing. A problem that no takeover solves has none."""
    found = _STANDING.search(text)
    if found is None:
        return text, None
    token, running, mode, ordered = found.groups()
    standing = Standing(
        token="" if token == MISSING else token, is_running=bool(running), refused=f"{mode}:{ordered}" if mode else ""
    )
    return text[: found.start()], standing
