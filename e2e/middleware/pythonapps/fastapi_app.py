"""admit.fastapi.limit, on a router and behind a BaseHTTPMiddleware. The routes that hold run in threads."""

from typing import Any

import contract
from fastapi import APIRouter, BackgroundTasks, Depends, FastAPI, HTTPException, Request, Response, WebSocket
from fastapi.requests import HTTPConnection
from fastapi.responses import PlainTextResponse, RedirectResponse, StreamingResponse

import admit
from admit.fastapi import limit


async def tenant(connection: HTTPConnection) -> Any:
    return contract.tenant(connection.headers)


async def request_options(connection: HTTPConnection) -> Any:
    return contract.request_options(connection.headers)


async def rate_tenant(connection: HTTPConnection) -> str | admit.Exempt:
    return connection.headers.get("x-rate-tenant", admit.EXEMPT)


async def quiet_tenant(connection: HTTPConnection) -> str | admit.Exempt:
    return connection.headers.get("x-quiet-tenant", admit.EXEMPT)


async def route_tenant(connection: HTTPConnection) -> str | admit.Exempt:
    return connection.headers.get("x-route-tenant", admit.EXEMPT)


async def explain(request: Request, refusal: admit.Refusal) -> Any:
    return contract.explain(request.headers, refusal, Response, "status_code")


client = admit.AsyncClient()
quiet = limit(client, tenant=quiet_tenant, **contract.QUIET_OPTIONS)
rate = limit(client, tenant=rate_tenant, **contract.RATE_OPTIONS)
limited = limit(client, tenant=tenant, request_options=request_options, on_refusal=explain, **contract.OPTIONS)
route = limit(client, tenant=route_tenant, **contract.ROUTE_OPTIONS)
router = APIRouter(dependencies=[Depends(quiet), Depends(rate), Depends(limited), Depends(route)])


@router.get("/ok", response_class=PlainTextResponse)
async def ok() -> str:
    return "ok"


@router.get("/error")
async def error() -> None:
    raise HTTPException(404)


@router.get("/crash")
async def crash() -> None:
    raise RuntimeError("crash")


@router.get("/redirect")
async def redirect() -> Response:
    return RedirectResponse("/ok", 302)


@router.get("/own")
async def own() -> Response:
    return Response(status_code=201)


@router.get("/unavailable")
async def unavailable() -> Response:
    return Response(status_code=503)


@router.get("/large")
async def large() -> Response:
    return Response(contract.LARGE)


@router.get("/chunks")
async def chunks() -> Response:
    return StreamingResponse(contract.CHUNKS)


@router.get("/empty")
async def empty() -> Response:
    return Response(status_code=204)


@router.post("/echo")
async def echo(request: Request) -> Response:
    return Response(await request.body())


@router.api_route("/hold", methods=["GET", "POST"])
def hold(request: Request) -> None:
    contract.hold(request.headers)


@router.get("/stream")
def stream(request: Request) -> Response:
    return StreamingResponse(contract.stream(request.headers))


@router.get("/background")
async def background(request: Request, tasks: BackgroundTasks) -> None:
    tasks.add_task(contract.hold, request.headers)


@router.websocket("/upgrade")
async def upgrade(socket: WebSocket) -> None:
    await socket.accept()
    await contract.async_hold(socket.headers)


app = FastAPI()
app.include_router(router)


@app.middleware("http")
async def pass_through(request: Request, call_next: Any) -> Any:
    return await call_next(request)
