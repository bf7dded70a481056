"""The shop with Flask: `gunicorn --preload --workers 2 --threads 4 flask_app:app`."""

import shop
from flask import Flask

app = Flask(__name__)
app.put("/orders/<order>/<item>")(shop.place_order)
