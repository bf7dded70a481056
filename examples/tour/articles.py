"""Writes 20,000 news articles to standard output as an rnews batch, in five bursts with a pause after each."""

import time
from email.utils import formatdate
from uuid import uuid4

ARTICLE = """\
Path: example.org!not-for-mail
From: alice@example.org
Newsgroups: misc.test
Subject: Hello
Date: {date}
Message-ID: <{id}@example.org>

Hello, world.
"""

for _ in range(5):
    for _ in range(4000):
        article = ARTICLE.format(date=formatdate(), id=uuid4().hex)
        print(f"#! rnews {len(article)}\n{article}", end="")
    print(end="", flush=True)
    time.sleep(1)
