"""What the shop's views call. A job is enqueued only once the database has committed its reason."""

from datetime import timedelta

from django.db import transaction

from shop.models import Order
from shop.tasks import fullest_basket, send_mail, ship, sync_customer


def place(customer, cents):
    order = Order.objects.create(customer=customer, cents=cents)

    @transaction.on_commit
    def follow_up():
        send_mail.enqueue(customer, f"Thank you for order {order.pk}")
        sync_customer.enqueue(customer, "ordered")
        order.reminder_id = send_mail.using(delay=timedelta(days=3)).enqueue(customer, f"Please pay {order.pk}").id
        order.save(update_fields=["reminder_id"])

    return order


def pay(order):
    order.is_paid = True
    order.save(update_fields=["is_paid"])

    @transaction.on_commit
    def follow_up():
        ship.enqueue(order.pk)
        sync_customer.enqueue(order.customer, "paid")
        send_mail.job(order.reminder_id).cancel()


def suggest_basket(prices, voucher):
    return fullest_basket.enqueue(prices, voucher).result(timeout=60)


def announce(customers, subject):
    return send_mail.enqueue_many((each, subject) for each in customers)
