from django.apps import AppConfig


class AssentConfig(AppConfig):
    name = "assent.django_app"
    label = "assent"
