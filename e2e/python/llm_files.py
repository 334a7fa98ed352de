"""Uploads a file with a provider's own SDK, asks a model about it and deletes it. Another tenant can do neither.

Usage: llm_files.py BASE_URL openai|anthropic|gemini
"""

import io
import secrets
import sys
from collections.abc import Callable
from typing import Any

url, provider = sys.argv[1:]
NOTE = secrets.token_hex(8)


class OpenAI:
    def __init__(self, tenant: str) -> None:
        import openai

        self.api: Any = openai.OpenAI(base_url=url + "/v1", api_key="unused", default_headers={"X-Tenant": tenant})

    def upload(self) -> Any:
        return self.api.files.create(file=("note.txt", NOTE.encode()), purpose="user_data")

    def ask(self, file: Any) -> Any:
        message = {"role": "user", "content": [{"type": "input_file", "file_id": file.id}]}
        return self.api.responses.create(model="gpt-4o", input=[message]).output_text

    def delete(self, file: Any) -> None:
        self.api.files.delete(file.id)


class Anthropic:
    def __init__(self, tenant: str) -> None:
        import anthropic

        self.api: Any = anthropic.Anthropic(base_url=url, api_key="unused", default_headers={"X-Tenant": tenant})

    def upload(self) -> Any:
        return self.api.files.upload(file=("note.txt", NOTE.encode()))

    def ask(self, file: Any) -> Any:
        """Streams the first turn of a thread, and returns the second."""
        request = {"model": "claude-sonnet-4", "max_tokens": 1024}
        document = {"type": "document", "source": {"type": "file", "file_id": file.id}}
        messages = self.api.beta.messages
        first, again = [{"role": "user", "content": [document]}], [{"role": "user", "content": "Again"}]
        with messages.stream(messages=first, thread={"type": "create"}, **request) as s:
            thread = {"type": "continue", "previous_message_id": s.get_final_message().id}
        return messages.create(messages=again, thread=thread, **request).content[0].text

    def delete(self, file: Any) -> None:
        self.api.files.delete(file.id)


class Gemini:
    def __init__(self, tenant: str) -> None:
        from google import genai

        self.api: Any = genai.Client(api_key="unused", http_options={"base_url": url, "headers": {"X-Tenant": tenant}})

    def upload(self) -> Any:
        return self.api.files.upload(file=io.BytesIO(NOTE.encode()), config={"mime_type": "text/plain"})

    def ask(self, file: Any) -> Any:
        return self.api.models.generate_content(model="gemini-2.5-flash", contents=[file]).text

    def delete(self, file: Any) -> None:
        self.api.files.delete(name=file.name)


def refusal(call: Callable[[Any], Any], file: Any) -> str:
    try:
        call(file)
    except Exception as e:  # each SDK has its own classes
        return str(e)
    return "no error"


clients: dict[str, Any] = {"openai": OpenAI, "anthropic": Anthropic, "gemini": Gemini}
acme, globex = clients[provider]("acme"), clients[provider]("globex")
uploaded = acme.upload()
for attempt in (globex.ask, globex.delete):
    error = refusal(attempt, uploaded)
    assert "use an ID that this proxy returned to your tenant" in error, f"{attempt.__name__}: {error}"
text = acme.ask(uploaded)
assert NOTE in text, f"want {NOTE} in {text!r}"
acme.delete(uploaded)
