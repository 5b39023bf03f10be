import os

SECRET_KEY = "for tests only"
INSTALLED_APPS = ["shop"]
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.sqlite3",
        "NAME": os.environ.get("SHOP_DATABASE", "shop.sqlite3"),
        "TEST": {"NAME": "test.sqlite3"},  # a file, so that workers can open it
    }
}
MAILERS = {"default": {"BACKEND": "django.core.mail.backends.console.EmailBackend"}}
PARTNER_URL = os.environ.get("SHOP_PARTNER_URL")
