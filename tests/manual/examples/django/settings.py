import os

SECRET_KEY = "for tests only"
USE_TZ = True
INSTALLED_APPS = ["shop", "stock"]
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": os.environ["SHOP_DATABASE"]}}
TASKS = {"default": {"BACKEND": "raftkafka.django.Backend", "QUEUES": ["default", "urgent"]}}
