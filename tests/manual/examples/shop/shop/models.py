from django.db import models


class Order(models.Model):
    customer = models.EmailField()
    cents = models.PositiveIntegerField()
    is_paid = models.BooleanField(default=False)
    reminder_id = models.TextField()
