"""The MODULE for `rk worker`: importing it loads the project that DJANGO_SETTINGS_MODULE names."""

from raftkafka.django.jobs import register_project

register_project()
