"""Tells the operator why the object `owner` has no token of this cluster, and what to do about it.

A token that was once this cluster's proves that the store has gone back in time, because no token is used twice.
Only memory has the earlier tokens. Without that proof, the advice names each possible cause.
"""

from __future__ import annotations

from collections import deque
from typing import Final

from raftkafka.model.takeover import COMMAND, MISSING, names_token
from raftkafka.model.tiers import Claim

TOKENS_KEPT: Final = 4096
"""With a renewal every 30 s, these cover 34 hours."""
MOVED: Final = "moved-"
"""Begins the token with which a controller that may be a copy has replaced its original's."""


class ClaimAdvice:
    """One node's advice. An empty token means that the object `owner` is missing."""

    def __init__(self, takeover: str) -> None:
        """`takeover` is the node's value of `object.store.takeover`."""
        self.takeover = takeover
        self._own_tokens: deque[str] = deque(maxlen=TOKENS_KEPT)
        self._has_moved = False

    def note(self, claim: Claim) -> None:
        """Remember the token that the metadata has now."""
        self._has_moved = claim.token.startswith(MOVED)
        if self._has_moved:
            self._own_tokens.clear()  # They may be those of an original that still runs.
        elif claim.token and (not self._own_tokens or self._own_tokens[-1] != claim.token):
            self._own_tokens.append(claim.token)

    def is_own(self, token: str) -> bool:
        """Whether this cluster is known to have had the token."""
        return token in self._own_tokens

    def awaits_order(self, token: str) -> bool:
        """Whether the token proves an outdated copy, for which the operator has ordered no takeover yet."""
        return self.is_own(token) and not names_token(self.takeover, token)

    def text(self, url: str, token: str) -> str:
        """The cause and the remedy. `url` is that of the object `owner`."""
        if names_token(self.takeover, token):
            return (
                f"{url} {'has no current token of this cluster' if token else 'is missing'}; all nodes need the same "
                "object.store.url; object.store.takeover waits for the controller, which first makes sure that no "
                "other cluster is running; `rk cluster status` shows a refusal"
            )
        if not token:
            return (
                f"{url} is missing; all nodes need the same object.store.url, and it must have the cluster's objects; "
                f"if only that object is lost, run `{COMMAND} --keep`, or set object.store.takeover=keep:{MISSING}"
            )
        if self._has_moved:
            return (
                f"this cluster only reads its object store, because its controller has started in another directory or at "
                f"another address, and may be a copy; a rehearsal needs no change; only if no original will run again, run "
                f"`{COMMAND} --keep`, or set object.store.takeover=keep:{token}; if the original has run since the copy "
                f"was made, choose --adopt, or adopt:{token}; first read in the runbook object-store what each deletes"
            )
        if self.is_own(token):
            return outdated_copy(url, "`rk cluster status` has the controller's remedy")
        return (
            f"{url} names another cluster with the same origin, or is an outdated copy; after a move, set "
            "object.store.url back and follow the runbook move-to-another-bucket; if this cluster is a rehearsal, it "
            "needs no change; if it is the original, stop the copy now, which can delete its history; only if "
            f"no other cluster will run again, run `{COMMAND}`, or set object.store.takeover: to keep:{token} if "
            f"this cluster is the original or the object store came back from an older copy, or to adopt:{token} if this "
            "cluster was started from copies of the disks; first read in the runbook object-store what each deletes"
        )


def outdated_copy(url: str, remedy: str) -> str:
    """The advice for a store that has an earlier token of this cluster."""
    return (
        f"{url} has an earlier claim of this cluster, so the object store is an outdated copy; set object.store.url back if "
        f"the newer object store still exists; otherwise {remedy}; see the runbook object-store"
    )
