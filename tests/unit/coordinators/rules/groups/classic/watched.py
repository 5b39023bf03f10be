"""A classic group whose deadlines are checked against its timer."""

from __future__ import annotations

from raftkafka.coordinators.rules.groups.classic import joining
from raftkafka.model.api.group_members import JoinGroup
from tests.unit.coordinators.rules.groups.driver import SESSION_MS, Driver, protocols


class Watched(Driver):
    """The coordinator looks at a group only at `due_s`, so no step may leave a deadline before that time."""

    def take(self, effects) -> None:
        super().take(effects)
        assert self.group.due_s <= self.group.next_deadline_s
        self.group.deadlines.due_s = self.group.next_deadline_s  # as after a scan

    @property
    def ids_of_members(self) -> list[str]:
        return [each.member_id for each in self.group.members]

    def code(self, ticket):
        """None while the request waits."""
        return self.answers[ticket].error_code if ticket in self.answers else None

    def join_as(self, client, instance=None):
        """Join without a member id."""
        request = JoinGroup(
            group_id="g",
            session_timeout_ms=SESSION_MS,
            group_instance_id=instance,
            protocol_type="consumer",
            protocols=protocols(),
        )
        ticket = self.ticket()
        self.ids += 1
        self.take(joining.join(self.group, request, ticket, client=client, new_member_id=f"m{self.ids}", now=self.now))
        return ticket

    def joined(self, *instances: str | None, **changes) -> list[str]:
        """A first generation without an assignment, decided at this very moment. None is a dynamic member."""
        for instance in instances:
            if instance is None:
                self.enter(**changes)
            else:
                self.join(instance=instance, **changes)
        while not self.group.generation:
            self.advance(1)
        return self.ids_of_members

    def stable(self, *instances: str | None, **changes) -> list[str]:
        return self.assigned(self.joined(*instances, **changes))
