"""Which ACLs and quotas do not follow, and which users need a new password here. Layer 3."""

from __future__ import annotations

from raftkafka.broker.links.controller.link_controller import LinkController
from raftkafka.broker.links.controller.survey.findings import Findings
from raftkafka.model.errors import ApiError
from raftkafka.model.slices import sliced


async def read_users(controller: LinkController) -> list[str]:
    """Raises ApiError."""
    return await controller.remote.source.scram_users()


def examine(
    found: Findings,
    controller: LinkController,
    rights: tuple[list[tuple[str, str]], list[str]] | ApiError,
    users: list[str] | ApiError,
) -> None:
    """`rights` is the result of `Rights.findings`. May pause."""
    settings = controller.link.settings
    if isinstance(rights, ApiError):
        wanted = ["ACLs"] * settings.copies_acls + ["quotas"] * settings.copies_quotas
        text = f"{' and '.join(wanted)} cannot be examined, and may not follow: {rights.message}"
        rights = [(wanted[0].lower(), text)] if wanted else [], []
    warnings, named_in_acls = rights
    for kind, message in warnings:
        found.note(kind, message)
    text = "needs a new SCRAM password here (rk user set), because Kafka exports no credentials"
    if isinstance(users, ApiError):
        found.note(
            "users", f"the source does not list its SCRAM users ({users.code.name}); each needs a new password here"
        )
        users, text = named_in_acls, "is named in an ACL, and needs a new password here if it logs in with SCRAM"
    here = {each.user for each in sliced(controller.context.store.image.credentials)}
    for user in sliced(users):
        if user not in here:
            found.note("users", text, user=user)
