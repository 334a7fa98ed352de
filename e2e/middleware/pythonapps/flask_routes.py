"""A Flask application without a limit."""

from functools import partial

import contract
from flask import Flask, Response, abort, redirect, request
from flask.typing import ResponseReturnValue

app = Flask(__name__)


@app.route("/<name>", methods=["GET", "POST"])
def handle(name: str) -> ResponseReturnValue:
    match name:
        case "error":
            abort(404)
        case "crash":
            raise RuntimeError("crash")
        case "redirect":
            return redirect("/ok")
        case "own":
            return Response(status=201)
        case "unavailable":
            return Response(status=503)
        case "large":
            return Response(iter([contract.LARGE]), headers={"content-length": len(contract.LARGE)})
        case "chunks":
            return iter(contract.CHUNKS)
        case "empty":
            return Response(status=204)
        case "echo":
            return request.get_data()
        case "hold":
            contract.hold(request.headers)
        case "stream":
            return contract.stream(request.headers)
        case "background":
            response = Response("ok")
            response.call_on_close(partial(contract.hold, request.headers))
            return response
    return "ok"
