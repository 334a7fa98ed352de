from pathlib import Path

from aiohttp import web


async def receive(request: web.Request) -> web.Response:
    if Path(request.match_info["endpoint"] + ".down").exists():
        return web.Response(status=503)
    too_large = len(await request.read()) > 20 and not Path("fixed").exists()
    return web.Response(status=413 if too_large else 204)


app = web.Application()
app.router.add_post("/{endpoint}", receive)
web.run_app(app, host="127.0.0.1", port=8000)
