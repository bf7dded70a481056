"""A Flask application with a module-level client."""

import os

from flask import Flask

from forebay.client import ClientError
from forebay.client.sync import SyncStore

store = SyncStore(os.environ["STORE"])
app = Flask(__name__)


@app.get("/<body>")
def publish(body):
    try:
        store.publish("jobs", body)
    except ClientError as error:
        return str(error)
    return "stored"
