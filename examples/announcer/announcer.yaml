# A BitTorrent tracker on port 6969, HTTP and UDP. It returns the peers that it knows and asks the trackers in
# forwarders.yaml for more. It listens on loopback under `forebay up`, and on all addresses in a cluster.
apiVersion: forebay.dev/v1alpha1
kind: Announcer
metadata:
  name: lan
spec:
  spillRef:
    name: announces
  announces:
    interval: 30m
  forwarding:
    # A worker sends one request at a time. The default of 10 is too few for a client with thousands of torrents.
    workers: 200
    overflow: spill
---
# Stores pending forwarding jobs in Redis, so that they survive a restart.
apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata:
  name: announces
spec:
  managed:
    memory: 64MiB
