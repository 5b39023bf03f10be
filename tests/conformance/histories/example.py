"""The examples of known differences: short histories with both brokers' answers, and wrong answers to the last step.

A file in `examples/` is named after a matcher, and may have a second part: `added_partition_has_a_start.after_a_transaction.jsonl`. It is
a stored history whose lines also have `ours`, the fields in which raftkafka differs. The last line has `wrong`, a list
of changes to our answer. In both, null removes a field. `python -m tests.conformance.histories.example FILE...` records the answers.
If the second part is `idle`, the recording lets the node's housekeeping run before the last step.
"""

from __future__ import annotations

import json
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Self

from raftkafka.coordinators.shares.shares import TIDY_INTERVAL_S
from tests.conformance.histories.client import Answer
from tests.conformance.histories.recording import Recording, changed, recorded
from tests.conformance.histories.step import from_json

EXAMPLES: Final = Path(__file__).parent / "examples"


@dataclass(frozen=True)
class Example:
    recording: Recording
    wrong: list[Answer]

    @classmethod
    def load(cls, path: Path) -> Self:
        rows = [json.loads(line) for line in path.read_text(encoding="utf-8").splitlines()]
        wrong, kafkas = rows[-1].pop("wrong", []), [row.pop("kafka", {}) for row in rows]
        ours = [changed(answer, row.pop("ours", {})) for row, answer in zip(rows, kafkas, strict=True)]
        return cls(Recording([from_json(row) for row in rows], ours, kafkas), wrong)

    def save(self, path: Path) -> None:
        rows = []
        for step, ours, kafkas in zip(*self.recording, strict=True):
            changes = {key: ours.get(key) for key in kafkas | ours if ours.get(key) != kafkas.get(key)}
            rows.append(step.to_json() | {"kafka": kafkas} | ({"ours": changes} if changes else {}))
        rows[-1]["wrong"] = self.wrong
        path.write_text("".join([f"{json.dumps(row)}\n" for row in rows]), encoding="utf-8")


def record(path: Path) -> None:
    old = Example.load(path)
    history = old.recording.history
    with_rights = any(step.api == "CreateAcls" for step in history)
    idle_s = 3 * TIDY_INTERVAL_S if ".idle" in path.suffixes else 0  # markers are passed in the second whole round
    [recording] = recorded(lambda _: [history], with_rights=with_rights, idle_s=idle_s)
    Example(recording, old.wrong).save(path)


if __name__ == "__main__":
    for name in sys.argv[1:]:
        record(Path(name))
