"""admit.django.limit on a view."""

import threading
from typing import Any

import contract
from django.conf import settings
from django.core.signals import request_finished
from django.core.wsgi import get_wsgi_application
from django.dispatch import receiver
from django.http import Http404, HttpRequest, HttpResponse, HttpResponseRedirect, StreamingHttpResponse
from django.urls import path

import admit
from admit.django import limit

# Without DEBUG, Django only mails an uncaught exception to its admins.
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"errors": {"class": "logging.StreamHandler", "level": "ERROR"}},
    "loggers": {"django.request": {"handlers": ["errors"]}},
}
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["127.0.0.1"], LOGGING=LOGGING)
client = admit.Client()
after_response = threading.local()


@receiver(request_finished)
def run_background_task(**_: object) -> None:
    if headers := vars(after_response).pop("headers", None):
        contract.hold(headers)


@limit(client, tenant=lambda request: request.headers.get("x-quiet-tenant", admit.EXEMPT), **contract.QUIET_OPTIONS)
@limit(client, tenant=lambda request: request.headers.get("x-rate-tenant", admit.EXEMPT), **contract.RATE_OPTIONS)
@limit(
    client,
    tenant=lambda request: contract.tenant(request.headers),
    request_options=lambda request: contract.request_options(request.headers),
    on_refusal=lambda request, refusal: contract.explain(request.headers, refusal, HttpResponse),
    **contract.OPTIONS,
)
@limit(client, tenant=lambda request: request.headers.get("x-route-tenant", admit.EXEMPT), **contract.ROUTE_OPTIONS)
def handle(request: HttpRequest, name: str) -> Any:
    match name:
        case "error":
            raise Http404
        case "crash":
            raise RuntimeError("crash")
        case "redirect":
            return HttpResponseRedirect("/ok")
        case "own":
            return HttpResponse(status=201)
        case "unavailable":
            return HttpResponse(status=503)
        case "large":
            return HttpResponse(contract.LARGE, headers={"content-length": len(contract.LARGE)})
        case "chunks":
            return StreamingHttpResponse(contract.CHUNKS)
        case "empty":
            return HttpResponse(status=204)
        case "echo":
            return HttpResponse(request.body)
        case "hold":
            contract.hold(request.headers)
        case "stream":
            return StreamingHttpResponse(contract.stream(request.headers))
        case "background":
            after_response.headers = request.headers
    return HttpResponse("ok")


urlpatterns = [path("<name>", handle)]
app = get_wsgi_application()
