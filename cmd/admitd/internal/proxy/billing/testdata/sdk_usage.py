"""Prints a response for each usage field and each tool call in the providers' SDK types, by the field's path."""

import json
from collections.abc import Iterator
from typing import Any, Literal, get_args, get_origin

from anthropic.types import Message, RawMessageDeltaEvent
from anthropic.types.beta import BetaMessage, BetaRawMessageDeltaEvent
from openai.types import CreateEmbeddingResponse, ImagesResponse
from openai.types.audio import Transcription
from openai.types.chat import ChatCompletion
from openai.types.responses import Response
from pydantic import BaseModel

RESPONSES: list[type[BaseModel]] = [
    Message,
    RawMessageDeltaEvent,
    BetaMessage,
    BetaRawMessageDeltaEvent,
    ChatCompletion,
    Response,
    CreateEmbeddingResponse,
    ImagesResponse,
    Transcription,
]


def leaves(
    kind: Any, path: tuple[str, ...], depth: int
) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Yields the path and the type of each scalar, at most depth objects down."""
    if get_origin(kind) is Literal or kind in (int, float, str, bool, object):
        yield path, kind
    elif get_args(kind):
        for inner in get_args(kind):
            yield from leaves(inner, path, depth)
    elif depth > 0:
        for name, field in getattr(kind, "model_fields", {}).items():
            yield from leaves(field.annotation, (*path, name), depth - 1)


def nested(path: tuple[str, ...]) -> object:
    return {path[0]: nested(path[1:])} if path else 7


def samples() -> Iterator[tuple[str, object]]:
    for response in RESPONSES:
        for name, field in response.model_fields.items():
            if "usage" in name:
                for path, _ in leaves(field.annotation, (name,), 8):
                    yield ".".join(path), nested(path)
    for path, kind in leaves(Response.model_fields["output"].annotation, (), 1):
        if path == ("type",):
            for name in get_args(kind):
                yield f"output={name}", {"output": [{"type": name}]}


print(json.dumps(dict(samples())))
