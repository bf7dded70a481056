"""The shop with Django, in one file: `gunicorn --preload --workers 2 --threads 4 django_app:app`."""

import shop
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, JsonResponse
from django.urls import path
from django.views.decorators.http import require_http_methods


@require_http_methods(["PUT"])
def place_order(_request: HttpRequest, order: str, item: str) -> JsonResponse:
    body, status = shop.place_order(order, item)
    return JsonResponse(body, status=status)


settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["localhost", "127.0.0.1"])
urlpatterns = [path("orders/<order>/<item>", place_order)]
app = get_wsgi_application()
