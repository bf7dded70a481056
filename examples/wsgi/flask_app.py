"""The shop with Flask: `gunicorn --preload --workers 2 --threads 4 flask_app:app`."""

import shop
from flask import Flask

app = Flask(__name__)
app.post("/orders/<item>")(shop.place_order)
app.get("/prices/<item>")(shop.get_price)
