"""Which ACLs and quotas do not follow, and which users need a new password here."""

from __future__ import annotations

from raftkafka.model.api.links import LinkSettings
from raftkafka.model.errors import ApiError
from raftkafka.model.slices import sliced
from raftkafka.services.links.controller.link_controller import LinkController
from raftkafka.services.links.controller.survey.findings import Findings


async def read_users(controller: LinkController) -> list[str]:
    """Raises ApiError."""
    return await controller.remote.source.scram_users()


def examine(
    found: Findings,
    controller: LinkController,
    findings: tuple[list[tuple[str, str]], list[str]] | ApiError,
    users: list[str] | ApiError,
) -> None:
    """`findings` is the result of `AclsAndQuotas.findings`, and `users` that of `read_users`. May pause."""
    named_in_acls: list[str] = []
    if isinstance(findings, ApiError):
        _note_unread(found, controller.link.settings, findings)
    else:
        warnings, named_in_acls = findings
        for kind, message in warnings:
            found.note(kind, message)

    text = "needs a new SCRAM password here (rk user set), because Kafka exports no credentials"
    if isinstance(users, ApiError):
        unlisted = f"the source does not list its SCRAM users ({users.code.name}); each needs a new password here"
        found.note("users", unlisted)
        users = named_in_acls
        text = "is named in an ACL, and needs a new password here if it logs in with SCRAM"
    here = {each.user for each in sliced(controller.context.store.image.credentials)}
    for user in sliced(users):
        if user not in here:
            found.note("users", text, user=user)


def _note_unread(found: Findings, settings: LinkSettings, error: ApiError) -> None:
    wanted = []
    if settings.copies_acls:
        wanted.append("ACLs")
    if settings.copies_quotas:
        wanted.append("quotas")
    if wanted:
        text = f"{' and '.join(wanted)} cannot be examined, and a promotion waits for them: {error.message}"
        found.note(wanted[0].lower(), text)
