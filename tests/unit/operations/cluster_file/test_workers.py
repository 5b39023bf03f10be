"""A file leaves alone what workers have set up, and needs an option to take away dead letters or a hold."""

from __future__ import annotations

import pytest

from raftkafka.operations.cluster_file.connection import Operator
from raftkafka.operations.cluster_file.plan.changes import Guard
from raftkafka.operations.cluster_file.plan.whole import plan_of
from raftkafka.operations.cluster_file.reading import read
from raftkafka.operations.cluster_file.state import State

CLUSTER = """
topics:
  jobs: {configs: {retention.share.groups: "mailer,cashier", tasks.application: shop, cleanup.policy: delete}}
  dlq.mailer:
    configs:
      retention.share.groups: mailer.redrive
      errors.deadletterqueue.group.enable: true
      max.message.bytes: 67108864
      cleanup.policy: delete
  __retry.mailer.jo.0a1b2c3d: {configs: {retention.share.groups: mailer}}
  __schedule.__retry.mailer.jo.0a1b2c3d: {configs: {schedule.target.topic: __retry.mailer.jo.0a1b2c3d}}
groups:
  mailer:
    configs:
      share.auto.offset.reset: earliest
      share.retry.backoff.ms: 1000
      share.delivery.count.limit: 5
      share.isolation.level: read_committed
      errors.deadletterqueue.topic.name: dlq.mailer
      errors.deadletterqueue.copy.record.enable: true
"""


def planned(text, *, cluster=CLUSTER, **options):
    existing, wanted = [read(f"{each}\nversion: 1".encode()) for each in (cluster, text)]
    plan = plan_of(
        wanted, State(contents=existing, held={}), {1: {}}, Operator(user="root"), password_of=None, **options
    )
    assert not plan.mistakes
    return plan


def topics(jobs="", letters=""):
    return f"topics: {{jobs: {{configs: {{{jobs}}}}}, dlq.mailer: {{configs: {{{letters}}}}}}}"


def group(configs):
    return f"groups: {{mailer: {{configs: {{{configs}}}}}}}"


@pytest.mark.parametrize("keeps_unlisted", [False, True])
@pytest.mark.parametrize("text", [topics(), "groups: {}", group("")])
def test_what_workers_have_set_up_is_no_drift(text, keeps_unlisted):
    plan = planned(text, keeps_unlisted=keeps_unlisted)
    assert (plan.changes, plan.kept, plan.notes) == ([], 0, [])


@pytest.mark.parametrize(
    ("text", "loss"),
    [
        (group("share.delivery.count.limit: 8"), None),
        (group("errors.deadletterqueue.topic.name: dlq.all"), None),
        (group("errors.deadletterqueue.topic.name: ''"), "no more dead letters"),
        (group("errors.deadletterqueue.copy.record.enable: false"), "a copy"),
        (topics("retention.share.groups: 'cashier,mailer,auditor'"), None),
        (topics("retention.share.groups: mailer"), "unfinished records of cashier"),
        (topics("retention.share.groups: ''"), "unfinished records of mailer, cashier"),
        (topics("tasks.application: forum"), None),
        (topics(letters="max.message.bytes: 2000000"), None),
        (topics(letters="errors.deadletterqueue.group.enable: false"), "takes no more dead letters"),
    ],
)
def test_only_the_named_config_changes_and_a_loss_needs_its_option(text, loss):
    (change,) = planned(text).changes
    assert len(change.details) == 1
    assert list(change.needs) == ([] if loss is None else [Guard.SHORTER_RETENTION])
    assert loss is None or loss in change.needs[Guard.SHORTER_RETENTION]


@pytest.mark.parametrize("text", ["groups: {}", group("")])
def test_the_other_configs_of_a_workers_group_are_deleted_with_the_option(text):
    (change,) = planned(text, cluster=f"{CLUSTER}      share.record.lock.duration.ms: 20000").changes
    assert (change.details, list(change.needs)) == (("- share.record.lock.duration.ms: 20000",), [Guard.DELETION])


@pytest.mark.parametrize("config", ["max.message.bytes: 67108864", "cleanup.policy: delete"])
def test_an_ordinary_topic_loses_a_config_that_workers_set_too(config):
    (change,) = planned("topics: {jobs: {}}", cluster=f"topics: {{jobs: {{configs: {{{config}}}}}}}").changes
    assert change.details == (f"- {config}",)


def test_no_file_deletes_the_topics_of_retries():
    assert [each.text for each in planned("topics: {}").changes] == ["- topic dlq.mailer", "- topic jobs"]


@pytest.mark.parametrize(("listed", "deleted"), [("{tasks.mail: {}}", 0), ("{}", 4)])
def test_the_marks_results_and_ticks_of_a_queue_stay_as_long_as_the_queue(listed, deleted):
    cluster = "topics: {tasks.mail: {}, tasks-marks.mail: {}, tasks-results.mail: {}, tasks-cron.mail: {}}"
    assert len(planned(f"topics: {listed}", cluster=cluster).changes) == deleted
