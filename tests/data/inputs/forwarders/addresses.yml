- {uri: "http://192.0.2.10/announce"}
- uri: http://192.0.2.20:81/announce
- uri: http://192.0.2.20:81/announce
  ip: 198.51.100.7 # reported as the client's address
- uri: http://192.0.2.30/announce
  host: lock.example # a header, not the address to connect to
