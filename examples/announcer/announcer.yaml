# A BitTorrent tracker on port 6969, HTTP and UDP. It returns the peers that it knows and asks the trackers in
# forwarders.yaml for more. Set `address: "::"` to accept clients from other machines.
apiVersion: forebay.dev/v1alpha1
kind: Announcer
metadata:
  name: lan
spec:
  spillRef:
    name: announces
  listeners:
    http:
      address: 127.0.0.1
    udp:
      address: 127.0.0.1
  announces:
    interval: 30m
  forwarding:
    workers: 10
    overflow: spill
---
# Keeps the jobs that wait, so that a restart does not forget them.
apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata:
  name: announces
spec:
  managed:
    memory: 64MiB
