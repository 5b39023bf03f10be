"""The state machine of a login, against a record of what has happened."""

from __future__ import annotations

from math import inf

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule

from raftkafka.model.errors import LoginRefusedError
from raftkafka.security.login import RENEWAL_PAUSE_S, REPORTED_MAX_MS, LoginState, session_of
from tests.support.example_counts import examples

USERS = st.sampled_from(["alice"] * 5 + ["bob"])
MECHANISMS = st.sampled_from(["PLAIN"] * 5 + ["OAUTHBEARER"])
LIFETIMES = st.lists(st.sampled_from([None, -1.0, 0.0, 0.0004, 1.0, 5.0, 1e30]), max_size=2)


class Logins(RuleBasedStateMachine):
    """`steps` are the accepted steps, and `sessions` the user, mechanism and end of each complete login."""

    def __init__(self):
        super().__init__()
        self.now = 0.0
        self.connect()

    def connect(self):
        self.state, self.steps, self.sessions, self.failed = LoginState(), [], [], False

    def tried(self, name, step, *arguments, **options):
        try:
            step(*arguments, **options)
        except LoginRefusedError:
            self.failed = True
            return False
        assert not self.failed
        self.steps.append(name)
        return True

    @precondition(lambda self: self.failed)
    @rule()
    def connect_again(self):
        self.connect()

    @rule(seconds=st.sampled_from([0.0004, 1.0, 4.0, 1e6]))
    def wait(self, seconds):
        self.now += seconds

    @rule(mechanism=MECHANISMS, overlaps=st.booleans())
    def begin(self, mechanism, overlaps):
        if self.tried("begin", self.state.begin, mechanism, self.now, overlaps=overlaps):
            self.mechanism, self.overlaps = mechanism, overlaps

    @rule()
    def check(self):
        self.tried("check", self.state.check)

    @rule()
    def challenge(self):
        self.tried("challenge", self.state.challenge)

    @rule(user=USERS, lifetimes=LIFETIMES)
    def complete(self, user, lifetimes):
        if self.tried("complete", self.state.complete, user, self.now, *lifetimes):
            assert self.steps[-2] == "check"
            ends = [self.now + each for each in lifetimes if each is not None]
            self.sessions.append((user, self.mechanism, min([inf, *ends])))

    @rule(user=USERS, mechanism=MECHANISMS, lifetimes=LIFETIMES)
    def log_in(self, user, mechanism, lifetimes):
        self.begin(mechanism, overlaps=False)
        self.check()
        self.complete(user, lifetimes)

    @rule()
    def fail(self):
        self.state.fail("wrong password")
        self.failed = True

    @invariant()
    def a_client_is_served_exactly_within_a_session(self):
        user = None
        if self.sessions and not self.failed and self.now < self.sessions[-1][2]:
            last = self.steps[-1]
            if last == "complete" or (self.overlaps and last != "check"):
                user = self.sessions[-1][0]
        assert self.state.user_at(self.now) == user
        assert self.state.serves(self.now) == (user is not None)

    @invariant()
    def user_and_mechanism_never_change(self):
        assert len({each[:2] for each in self.sessions}) <= 1

    @invariant()
    def only_a_session_without_an_end_reports_none(self):
        if self.sessions and not self.failed:
            left_ms, ends = self.state.left_ms(self.now), self.sessions[-1][2]
            assert left_ms is None if ends == inf else 1 <= left_ms <= max(1, (ends - self.now) * 1000)


TestLogins = Logins.TestCase
TestLogins.settings = settings(max_examples=examples(300), stateful_step_count=30, deadline=None)


def test_a_session_that_has_ended_is_renewed_after_a_pause():
    def renewed(second_at):
        state = session_of("alice", "OAUTHBEARER", 0.0, 0.0)
        for now in (0.0, second_at):
            state.begin("OAUTHBEARER", now)
            state.check()
            state.complete("alice", now, 0.0 if now == 0 else 5.0)
        return state

    assert renewed(RENEWAL_PAUSE_S).user_at(RENEWAL_PAUSE_S) == "alice"
    with pytest.raises(LoginRefusedError, match="right after"):
        renewed(RENEWAL_PAUSE_S / 2)


def test_an_optional_login_serves_until_one_begins():
    state = LoginState(required=False)
    assert state.serves(0.0)
    state.begin("digest", 0.0)
    assert not state.serves(0.0)


def test_a_reported_lifetime_fits_the_nanoseconds_of_java():
    assert session_of("alice", "OAUTHBEARER", 0.0, 1e30).left_ms(0.0) == REPORTED_MAX_MS < 2**63 / 1e6
