"""Lists the Redis streams that hold the Outfeed's backlog.

Run it inside the pod of the Spill, or give it the Spill's directory under `forebay up`: `streams.py DIRECTORY`.
"""

import re
import sys
from pathlib import Path

from redis import Redis

from forebay.cli.spill.location import embedded_url

if sys.argv[1:]:
    redis = Redis.from_url(embedded_url(Path(sys.argv[1])))
else:
    # This file has only the server's password, in hexadecimal escapes.
    digits = re.findall(r"\\x(..)", Path("/etc/forebay/valkey/valkey.conf").read_text())
    redis = Redis(password=bytes.fromhex("".join(digits)))

streams = {key: redis.xlen(key) for key in sorted(redis.scan_iter("forebay:{outfeed/*", _type="stream"))}
for key, entries in streams.items():
    print(f"{key.decode()} {entries:6} entries")
print(f"streams: {len(streams)}, entries: {sum(streams.values())}")
