package main

//go:generate buf generate ../../../protos --path ../../../protos/forebay/store/v1/store.proto
