# One tracker, reached in five ways.

- uri: udp://weir.example:2710/announce
- uri: https://weir.example/a

- uri: http://weir.example:2710/a
# The last two share a URL and are still separate forwarders.
- ip: 203.0.113.9
  uri: http://weir.example/a
- name: spare
  uri: http://weir.example/a
