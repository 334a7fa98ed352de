"""admit.asgi.AdmitMiddleware in Starlette."""

import contract
from starlette.applications import Starlette
from starlette.background import BackgroundTask
from starlette.datastructures import Headers
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import RedirectResponse, Response, StreamingResponse
from starlette.routing import Route, WebSocketRoute
from starlette.websockets import WebSocket

import admit
from admit.asgi import AdmitMiddleware


async def handle(request: Request) -> Response:
    match request.url.path:
        case "/error":
            raise HTTPException(404)
        case "/crash":
            raise RuntimeError("crash")
        case "/redirect":
            return RedirectResponse("/ok", 302)
        case "/own":
            return Response(status_code=201)
        case "/unavailable":
            return Response(status_code=503)
        case "/large":
            return Response(contract.LARGE)
        case "/chunks":
            return StreamingResponse(contract.CHUNKS)
        case "/empty":
            return Response(status_code=204)
        case "/echo":
            return Response(await request.body())
        case "/hold":
            await contract.async_hold(request.headers)
        case "/stream":
            return StreamingResponse(contract.async_stream(request.headers))
        case "/background":
            return Response(background=BackgroundTask(contract.async_hold, request.headers))
    return Response("ok")


async def upgrade(socket: WebSocket) -> None:
    await socket.accept()
    await contract.async_hold(socket.headers)


client = admit.AsyncClient()
app = Starlette(routes=[WebSocketRoute("/upgrade", upgrade), Route("/{name}", handle, methods=["GET", "POST"])])
app.add_middleware(
    AdmitMiddleware,
    client=client,
    tenant=lambda scope: Headers(scope=scope).get("x-route-tenant", admit.EXEMPT),
    **contract.ROUTE_OPTIONS,
)
app.add_middleware(
    AdmitMiddleware,
    client=client,
    tenant=lambda scope: contract.tenant(Headers(scope=scope)),
    request_options=lambda scope: contract.request_options(Headers(scope=scope)),
    on_refusal=lambda scope, refusal: contract.explain(Headers(scope=scope), refusal, Response, "status_code"),
    **contract.OPTIONS,
)
app.add_middleware(
    AdmitMiddleware,
    client=client,
    tenant=lambda scope: Headers(scope=scope).get("x-rate-tenant", admit.EXEMPT),
    **contract.RATE_OPTIONS,
)
app.add_middleware(
    AdmitMiddleware,
    client=client,
    tenant=lambda scope: Headers(scope=scope).get("x-quiet-tenant", admit.EXEMPT),
    **contract.QUIET_OPTIONS,
)
