"""The Django project around a recipe."""

import os

import django
import zkcoord
from django.conf import settings
from django.db import models
from django.http import HttpRequest, JsonResponse

settings.configure(
    SECRET_KEY="test",
    ALLOWED_HOSTS=["127.0.0.1"],
    DATABASES={
        "default": {"ENGINE": "django.db.backends.postgresql", "NAME": "postgres", "ATOMIC_REQUESTS": True}
    },
    INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"],
    REST_FRAMEWORK={"NUM_PROXIES": 1, "DEFAULT_THROTTLE_CLASSES": ["bank.Throttle"]},
    ROOT_URLCONF="bank",
    ZKCOORD_HOSTS=os.environ["ZKCOORD_HOSTS"],
)
django.setup()
# Forked workers inherit a connected client.
zkcoord.shared_client(settings.ZKCOORD_HOSTS).counter("/starts").increment()


class Account(models.Model):
    balance = models.BigIntegerField()

    class Meta:
        app_label, db_table = "bank", "accounts"


def deposit_without_lock(_request: HttpRequest, number: int) -> JsonResponse:
    return JsonResponse(
        {"accounts": Account.objects.filter(pk=number).update(balance=models.F("balance") + 1)}
    )
