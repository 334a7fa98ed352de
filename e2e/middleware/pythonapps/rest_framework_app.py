"""admit.django.limit below Django REST framework's api_view."""

from django.conf import settings
from django.urls import path
from django_app import app as app
from django_app import handle

settings.ROOT_URLCONF = __name__
settings.REST_FRAMEWORK = {
    "DEFAULT_AUTHENTICATION_CLASSES": [],
    "DEFAULT_RENDERER_CLASSES": ["rest_framework.renderers.JSONRenderer"],
    "UNAUTHENTICATED_USER": None,
}

from rest_framework.decorators import api_view  # noqa: E402  # it reads the settings

urlpatterns = [path("<name>", api_view(["GET", "POST"])(handle))]
