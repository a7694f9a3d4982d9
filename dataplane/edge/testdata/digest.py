"""A Django application that responds with the Content-Length and the hash of a request's body."""
import hashlib

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import re_path

settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], DATA_UPLOAD_MAX_MEMORY_SIZE=None)


def digest(request):
    return HttpResponse(f"{request.headers.get('Content-Length')} {hashlib.sha256(request.body).hexdigest()}")


urlpatterns = [re_path("", digest)]
application = get_wsgi_application()
