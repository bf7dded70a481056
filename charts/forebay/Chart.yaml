apiVersion: v2
name: forebay
description: A message distribution system for Kubernetes with five gRPC services, configured by CRDs.
type: application
version: 0.13.0
appVersion: "0.13.0"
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
