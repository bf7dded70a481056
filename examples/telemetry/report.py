"""Summarize the archived readings of each device. Usage: `report.py TABLE [READINGS]`. It needs the spark extra.

It waits until the table has that many readings, or any.
"""

import sys
import time

from deltalake import DeltaTable

TIMEOUT = 300
KEY = ["device", "number", "time"]
table, expected = sys.argv[1], int(sys.argv[2]) if sys.argv[2:] else 1

deadline, version = time.monotonic() + TIMEOUT, None
while True:
    snapshot = DeltaTable(table) if DeltaTable.is_deltatable(table) else None
    if snapshot and snapshot.file_uris() and snapshot.version() != version:
        version, samples = snapshot.version(), snapshot.to_pandas(columns=[*KEY, "celsius"], engine="datafusion")
        # After a restart of the gateway, a device repeats its unconfirmed batch, which may have arrived already.
        samples["repeated"] = samples.duplicated(KEY)
        if (~samples["repeated"]).sum() >= expected:
            break
    if time.monotonic() > deadline:
        sys.exit(f"{table} has fewer than {expected} readings after {TIMEOUT} s; see the log of `forebay up`")
    time.sleep(1)

readings = samples[~samples["repeated"]].groupby("device")
report = readings.agg(readings=("number", "size"), last=("number", "max"), celsius=("celsius", "mean"))
print(report.join(samples.groupby("device")["repeated"].sum()).round(1).reset_index().to_string(index=False))
