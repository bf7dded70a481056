"""A web shop that queues orders, asks another program for prices, and shows shipments live."""

import asyncio
import json
import logging
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from uuid import uuid4

from fastapi import FastAPI, Request, Response
from fastapi.responses import JSONResponse, StreamingResponse

from forebay.client import ALL_ERRORS, TIMEOUT_ERRORS, Delivery, Store
from forebay.client.conduitservice import Attachment, ConduitClient, Slow
from forebay.client.router import Process

TIMEOUT = 5.0


def secret(service: str) -> str:
    return os.environ.get(f"{service.upper()}_SECRET", f"local/{service}")


@asynccontextmanager
async def lifespan(_app: FastAPI) -> AsyncIterator[dict[str, object]]:
    async with (
        Store.from_secret(secret("store")) as store,
        Process.from_secret(secret("router"), name="web") as process,
        ConduitClient.from_secret(secret("conduit")) as conduit,
        conduit.attach("web") as attachment,
    ):
        thread = await process.thread(f"web-{uuid4().hex}")
        shipments = await attachment.publisher("/shipments")

        async def ship(job: Delivery) -> None:
            order = json.loads(job.body)
            try:
                async with asyncio.timeout(TIMEOUT):
                    await shipments.publish([json.dumps({"shipped": order["item"]}).encode()])
            except TimeoutError:  # An outage of the live feed must not delay the orders for long.
                logging.getLogger("shop").warning("the live feed may have missed a shipment of %r", order["item"])

        async with store.worker("orders", ship, concurrency=4, shutdown_timeout=2 * TIMEOUT) as worker:
            yield {"store": store, "process": process, "thread": thread, "attachment": attachment, "worker": worker}


app = FastAPI(lifespan=lifespan)


@app.post("/orders/{item}", status_code=202)
async def place_order(item: str, request: Request) -> dict[str, str]:
    await request.state.store.publish("orders", json.dumps({"item": item}), timeout=TIMEOUT)
    return {"queued": item}


@app.get("/prices/{item}")
async def get_price(item: str, request: Request) -> dict[str, int]:
    reply = await request.state.thread.request("prices", "quote", item.encode(), timeout=TIMEOUT)
    return {"cents": int(reply.body)}


async def shipment_events(attachment: Attachment) -> AsyncIterator[bytes]:
    subscription = await attachment.subscribe("/shipments", slow=Slow.SLOW_DROP, queued_samples=100)
    try:
        yield b": subscribed\n\n"
        async for delivery in subscription:
            for sample in delivery.samples:
                yield b"data: " + sample + b"\n\n"
    finally:
        await subscription.close()


@app.get("/shipments")
async def watch_shipments(request: Request) -> StreamingResponse:
    return StreamingResponse(shipment_events(request.state.attachment), media_type="text/event-stream")


@app.get("/healthz")
async def check_health(request: Request, response: Response) -> dict[str, bool]:
    state = request.state
    is_alive = not any(part.ended.done() for part in (state.worker, state.thread, state.attachment))
    response.status_code = 200 if is_alive else 503
    return {"alive": is_alive, "connected": state.process.attached and state.attachment.attached}


async def report_failure(_request: Request, error: Exception) -> JSONResponse:
    logging.getLogger("shop").warning("a call failed: %s", error)
    return JSONResponse({"detail": "try again later"}, 504 if isinstance(error, TIMEOUT_ERRORS) else 503)


for kind in (*TIMEOUT_ERRORS, *ALL_ERRORS):
    app.add_exception_handler(kind, report_failure)
