"""Names the share group `GROUP.redrive`, whose start offsets are the progress of the redrives of `GROUP`."""

from typing import Final

_PROGRESS_SUFFIX: Final = ".redrive"


def progress_group(group_id: str) -> str:
    return group_id + _PROGRESS_SUFFIX


def redriven_group(group_id: str) -> str | None:
    """The group whose progress a share group of this name keeps."""
    return (group_id.removesuffix(_PROGRESS_SUFFIX) or None) if group_id.endswith(_PROGRESS_SUFFIX) else None


def why_progress_stays(group_id: str) -> str:
    owner = redriven_group(group_id)
    return (
        f"group {group_id!r} records which dead letters of group {owner!r} were sent back. Without it, the next redrive "
        f"would run finished jobs again. Delete {owner!r} first, or reset the offsets to send the letters again"
    )
