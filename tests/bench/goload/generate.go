package main

//go:generate buf generate ../../../protos --path ../../../protos/forebay/store/v1/store.proto

// The benchmark measures the publisher that users copy from the examples.
//go:generate sh -c "mkdir -p gen/sharing && sed s,example/gen,goload/gen, ../../../examples/clients/go/publisher/publisher.go > gen/sharing/publisher.go"
