from typing import Annotated

import admit
from admit.fastapi import limit
from fastapi import Depends, FastAPI, Header, HTTPException

CUSTOMERS = {"key-1": "acme", "key-2": "globex"}  # your table of API keys

app = FastAPI()
client = admit.AsyncClient()


async def customer(x_api_key: Annotated[str, Header()] = "") -> str:
    if x_api_key not in CUSTOMERS:
        raise HTTPException(401, "unknown API key")
    return CUSTOMERS[x_api_key]


@app.get("/search", dependencies=[Depends(limit(client, "api", tenant=customer))])
async def search() -> str:
    return "results"


@app.get("/export", dependencies=[Depends(limit(client, "api", tenant=customer, cost=2))])
async def export() -> str:
    return "file"
