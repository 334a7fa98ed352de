"""Prints each text field of the providers' requests whose name suggests that it names an object.

A line has a request's path and a field, such as "/v1/messages thread.previous_message_id". Arrays are not part of a field.
"""

import collections.abc
import importlib
import re
import sys
import types
import typing
from collections.abc import Iterator
from typing import Any

import typing_extensions

REQUESTS = {
    "/v1/responses": "openai.types.responses.response_create_params:ResponseCreateParamsBase"
    " openai.types.beta.response_create_params:ResponseCreateParamsBase",
    "/v1/responses/compact": "openai.types.responses:ResponseCompactParams",
    "/v1/responses/input_tokens": "openai.types.responses:InputTokenCountParams",
    "/v1/conversations": "openai.types.conversations:ConversationCreateParams",
    "/v1/chat/completions": "openai.types.chat.completion_create_params:CompletionCreateParamsBase",
    "/v1/completions": "openai.types.completion_create_params:CompletionCreateParamsBase",
    "/v1/embeddings": "openai.types:EmbeddingCreateParams",
    "/v1/images/edits": "openai.types.image_edit_params:ImageEditParamsBase",
    "/v1/videos": "openai.types:VideoCreateParams",
    "/v1/files": "openai.types:FileCreateParams",
    "/v1/uploads": "openai.types:UploadCreateParams openai.types:UploadCompleteParams",
    "/v1/batches": "openai.types:BatchCreateParams",
    "/v1/vector_stores": "openai.types:VectorStoreCreateParams openai.types.vector_stores:FileBatchCreateParams",
    "/v1/containers": "openai.types:ContainerCreateParams",
    "/v1/fine_tuning/jobs": "openai.types.fine_tuning:JobCreateParams",
    "/v1/evals/e/runs": "openai.types.evals:RunCreateParams",
    "/v1/messages": "anthropic.types.message_create_params:MessageCreateParamsBase"
    " anthropic.types.beta.message_create_params:MessageCreateParamsBase",
    "/v1/messages/count_tokens": "anthropic.types.beta:MessageCountTokensParams",
    "/v1/messages/batches": "anthropic.types.beta.messages:BatchCreateParams",
    "/v1beta/models/m:generateContent": "google.genai.types:_GenerateContentParametersDict",
    "/v1beta/models/m:embedContent": "google.genai.types:_EmbedContentParametersPrivateDict",
    "/v1beta/models/m:countTokens": "google.genai.types:_CountTokensParametersDict",
    "/v1beta/models/m:batchGenerateContent": "google.genai.types:BatchJobSourceDict",
    "/v1beta/fileSearchStores/s:importFile": "google.genai.types:_ImportFileParametersDict",
    "/v1beta/cachedContents": "google.genai.types:_CreateCachedContentParametersDict",
    "/v1beta/interactions": "google.genai._gaos.types.interactions:CreateModelInteractionParam"
    " google.genai._gaos.types.interactions:CreateAgentInteractionParam",
}

# The field in which an SDK sends a type that is not a whole request.
SENT_IN = {"BatchJobSourceDict": ".batch.input_config"}

# An ID, a link or a resource name, or a word for something that a provider stores.
SUSPECT = re.compile(
    r"(^|_)(ids?|uris?|urls?|files?|containers?|threads?|conversations?|batch|stores?|corpus|cached_content|token|handle|agent|environment)$"
    r"|(file|store|resource|document)_names?$|^previous_"
)


def walk(kind: Any, field: str, enclosing: tuple[Any, ...]) -> Iterator[str]:
    origin, args = typing.get_origin(kind), typing.get_args(kind)
    if kind in enclosing:
        return
    if kind is str:
        if SUSPECT.search(field.rpartition(".")[2]):
            yield field[1:]
    elif isinstance(kind, (typing.TypeAliasType, typing_extensions.TypeAliasType)):
        yield from walk(resolve(kind.__value__, kind.__module__), field, (*enclosing, kind))
    elif typing_extensions.is_typeddict(kind):
        for name, inner in typing_extensions.get_type_hints(kind).items():
            yield from walk(inner, f"{field}.{name}", (*enclosing, kind))
    elif origin in (dict, collections.abc.Mapping):
        yield from walk(args[1], field + ".*", enclosing)
    elif origin is not typing.Literal:
        for arg in args:
            yield from walk(arg, field, enclosing)


def resolve(kind: Any, module: str) -> Any:
    """Evaluates the forward references in an alias."""
    holder = types.SimpleNamespace(__annotations__={"value": kind})
    return typing.get_type_hints(holder, vars(sys.modules[module]))["value"]


for path, names in REQUESTS.items():
    for name in names.split():
        module, _, request = name.partition(":")
        for found in sorted(set(walk(getattr(importlib.import_module(module), request), SENT_IN.get(request, ""), ()))):
            print(path, found)
