apiVersion: v2
name: forebay
description: A message broker for Kubernetes that takes gRPC, AMQP and MQTT messages to workers and Delta Lake tables.
type: application
version: 0.6.0
appVersion: "0.6.0"
kubeVersion: ">=1.30.0-0"
home: https://forebay.dev
sources:
  - https://forebay.dev
maintainers:
  - name: Forebay
keywords:
  - netnews
  - nntp
  - usenet
  - redis
  - valkey
  - operator
annotations:
  artifacthub.io/license: Apache-2.0
