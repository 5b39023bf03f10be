"""Tells the operator why the object `owner` has no token of this cluster, and what to do about it.

Layer 3. A token that was once this cluster's proves that the store has gone back in time, because no token is used twice.
Only memory has the earlier tokens. Without that proof, the advice names each possible cause.
"""

from __future__ import annotations

from collections import deque
from typing import Final

from raftkafka.model.tiers import Claim

MISSING: Final = "none"
"""Stands for the token in `object.store.takeover` if there is no object `owner`."""
CHECKSUM_DIGITS: Final = 8
NO_TOKEN: Final = "0" * 32
"""Stands for a missing token in a *waiver*: the token and a checksum of the gaps, with which the operator accepts those."""
TOKENS_KEPT: Final = 4096
"""With a renewal every 30 s, these cover 34 hours."""


class ClaimAdvice:
    """One node's advice. An empty token means that the object `owner` is missing."""

    def __init__(self, takeover: str) -> None:
        """`takeover` is the node's value of `object.store.takeover`."""
        self._takeover = takeover
        self._own_tokens: deque[str] = deque(maxlen=TOKENS_KEPT)

    def note(self, claim: Claim) -> None:
        """Remember the token that the metadata has now."""
        if claim.token and (not self._own_tokens or self._own_tokens[-1] != claim.token):
            self._own_tokens.append(claim.token)

    def awaits_order(self, token: str) -> bool:
        """Whether the token proves an outdated copy, for which the operator has ordered no takeover yet."""
        return token in self._own_tokens and not names_token(self._takeover, token)

    def text(self, url: str, token: str) -> str:
        """The cause and the remedy. `url` is that of the object `owner`."""
        if names_token(self._takeover, token):
            return (
                f"{url} {'has no current token of this cluster' if token else 'is missing'}; all nodes need the same "
                "object.store.url; this node's object.store.takeover waits for the controller, and `rk cluster status` "
                "shows why"
            )
        if not token:
            return (
                f"{url} is missing; all nodes need the same object.store.url, and it must have the cluster's objects; "
                f"if only that object is lost, set object.store.takeover=keep:{MISSING}"
            )
        if token in self._own_tokens:
            return outdated_copy(url, "`rk cluster status` has the controller's remedy")
        return (
            f"{url} names another cluster with the same origin, or is an outdated copy; after a move, set "
            "object.store.url back and follow the runbook move-to-another-bucket; if this cluster is a rehearsal, it "
            "needs no change; if it is the original, stop the copy now, which can delete its history; only if "
            f"no other cluster will run again, set object.store.takeover: to keep:{token} if this cluster is the "
            f"original or the store came back from an older copy, or to adopt:{token} if this cluster was started from "
            "copies of the disks; first read in the runbook object-store what each deletes"
        )


def outdated_copy(url: str, remedy: str) -> str:
    """The advice for a store that has an earlier token of this cluster."""
    return (
        f"{url} has an earlier claim of this cluster, so the store is an outdated copy; set object.store.url back if "
        f"the newer store still exists; otherwise {remedy}; see the runbook object-store"
    )


def names_token(order: str, token: str) -> bool:
    """Whether a value of `object.store.takeover` is meant for this token, with or without a waiver."""
    _, _, ordered = order.partition(":")
    return ordered == (token or MISSING) or ordered[:-CHECKSUM_DIGITS] == (token or NO_TOKEN)
