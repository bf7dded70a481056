"""The shop with Django, in one file: `gunicorn --preload --workers 2 --threads 4 django_app:app`."""

import shop
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import JsonResponse
from django.urls import path
from django.views.decorators.http import require_GET, require_POST

settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["localhost", "127.0.0.1"])
urlpatterns = [
    path("orders/<item>", require_POST(lambda _request, item: JsonResponse(shop.place_order(item)))),
    path("prices/<item>", require_GET(lambda _request, item: JsonResponse(shop.get_price(item)))),
]
app = get_wsgi_application()
