"""What `rk link promote` says while it waits, and when it ends."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from raftkafka.cli.commands.link import documents, report
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.escaping import shell_command
from raftkafka.operations.terminal.output import as_json, say

if TYPE_CHECKING:
    from raftkafka.model.api.links import PromoteLinkResponse

_OUTCOME_UNKNOWN: Final = (ErrorCode.BROKER_NOT_AVAILABLE, ErrorCode.NETWORK_EXCEPTION, ErrorCode.NOT_CONTROLLER)


def promote(
    name: str, call: Callable[[Callable[[str], None]], PromoteLinkResponse], *, is_forced: bool, json: bool
) -> None:
    """`call` takes the function that gets the reasons for a delay. Raises ApiError unless all topics are open."""
    from raftkafka.client.admin.link_admin import PartialPromotionError

    status = shell_command("rk link status", name)
    hint = f"the promotion may still complete: see `{status}`"
    last = None

    def tell(reason: str) -> None:
        nonlocal last
        if reason != last:
            say(f"waiting: {reason}")
        last = reason

    def show(promotion: PromoteLinkResponse) -> None:
        if json:
            as_json({"link": name, "forced": is_forced, **documents.promoted(promotion)})
        else:
            report.show_promotion(name, promotion, is_forced=is_forced)

    try:
        show(call(tell))
    except KeyboardInterrupt:
        say(hint)
        raise
    except PartialPromotionError as error:
        show(error.promotion)
        say(f"only the topics in the report are open; `{status}` lists the others as forcing")
        say("repeat this command when their nodes are back, or after you have deleted these topics here")
        say("keep this report: a later one lacks MISSING and ABORTED-TRANSACTIONS of the topics that are open")
        raise
    except ApiError as error:
        if error.code in _OUTCOME_UNKNOWN:
            raise ApiError(error.code, f"{error.message.rstrip('.')}; {hint}") from error
        raise
