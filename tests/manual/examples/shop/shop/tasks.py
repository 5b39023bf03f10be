"""The shop's background work. `rk worker raftkafka.django.worker --processes 4` runs all of it."""

import json
from datetime import timedelta
from itertools import combinations
from urllib.request import urlopen

from django.conf import settings
from django.core import mail

from raftkafka.tasks import task
from shop.models import Order


@task(retries=8, backoff=30)
def send_mail(to, subject):
    mail.send_mail(subject, "Your shop", "shop@example.com", [to])


@task(queue="urgent", retries=8)
def send_login_code(to, code):
    send_mail(to, f"Your code is {code}")


@task(cron="30 2 * * *", zone="Europe/Berlin")
def nightly_report():
    send_mail.enqueue("owner@example.com", f"Unpaid orders: {Order.objects.filter(is_paid=False).count()}")


@task(queue="customers", serial="customer")
def sync_customer(customer, event):
    tell_partner("customers", [customer, event])


@task(queue="shipping", rate="10/s", retries=8)
def ship(order_id):
    tell_partner("parcels", order_id)


@task(timeout=timedelta(minutes=30))
def export_orders():
    tell_partner("exports", list(Order.objects.values_list("customer", "cents")))


@task(queue="urgent", result=True, timeout=10, retries=0)
def fullest_basket(prices, voucher):
    """Tries every basket, so it needs a core."""
    baskets = (each for size in range(len(prices) + 1) for each in combinations(prices, size))
    return max((each for each in baskets if sum(each) <= voucher), key=sum)


def tell_partner(path, document):
    urlopen(f"{settings.PARTNER_URL}/{path}", json.dumps(document).encode(), timeout=600).close()
