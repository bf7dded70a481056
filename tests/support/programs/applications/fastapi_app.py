"""A FastAPI application with a module-level client, and a worker for the time that it runs."""

import os
from contextlib import asynccontextmanager

from fastapi import FastAPI

from forebay.client import Store

store = Store.connect(os.environ["STORE"])


async def forward(job):
    await store.publish("failed", job.body)


@asynccontextmanager
async def lifespan(_app):
    async with store, store.worker("jobs", forward):
        yield


app = FastAPI(lifespan=lifespan)


@app.get("/{body}")
async def publish(body: str):
    await store.publish("jobs", body)
    return "stored"
