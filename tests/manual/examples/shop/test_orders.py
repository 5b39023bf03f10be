"""The shop's rules, without a cluster or a worker."""

from datetime import datetime, timedelta
from unittest.mock import patch
from zoneinfo import ZoneInfo

import pytest
from django.db import transaction
from shop import orders, tasks

from raftkafka.tasks import InMemoryQueue

ADA = "ada@example.com"
NOON = datetime(2030, 3, 29, 12, tzinfo=ZoneInfo("Europe/Berlin"))


@pytest.fixture
def queue(transactional_db, partner):
    with InMemoryQueue(now=NOON) as queue:
        yield queue


def subjects(mails, to=ADA):
    return [each.subject for each in mails if each.to == [to]]


def test_only_an_unpaid_order_gets_a_reminder_after_three_days(queue, mailoutbox):
    unpaid, paid = orders.place(ADA, 1250), orders.place(ADA, 990)
    queue.run(advance=timedelta(days=2, hours=23))
    assert subjects(mailoutbox) == [f"Thank you for order {each.pk}" for each in (unpaid, paid)]
    orders.pay(paid)
    queue.run(advance=timedelta(hours=1))
    assert subjects(mailoutbox)[2:] == [f"Please pay {unpaid.pk}"]


def test_an_order_that_is_rolled_back_has_no_jobs(queue):
    with transaction.atomic():
        orders.place(ADA, 1250)
        transaction.set_rollback(True)
    assert queue.jobs == []


def test_a_mail_outlasts_an_outage(queue, mailoutbox):
    job = tasks.send_mail.enqueue(ADA, "Hello")
    with patch("django.core.mail.send_mail", side_effect=ConnectionError):
        queue.run(advance=timedelta(minutes=10))
    assert job.state() == "retrying"
    queue.run(advance=timedelta(hours=1))
    assert subjects(mailoutbox) == ["Hello"]


def test_the_report_comes_each_night_also_when_the_clocks_skip_its_time(queue, mailoutbox):
    orders.place(ADA, 1250)
    queue.run(advance=timedelta(days=3))
    assert subjects(mailoutbox, "owner@example.com") == ["Unpaid orders: 1"] * 3


def test_the_partner_gets_ten_parcels_a_second(queue, partner):
    tasks.ship.enqueue_many((number,) for number in range(25))
    queue.run(advance=0.99)
    assert partner.calls.qsize() == 10
    queue.run(advance=2)
    assert partner.calls.qsize() == 25
