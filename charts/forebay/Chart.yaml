apiVersion: v2
name: forebay
description: The operator and CRDs of Forebay, a message distribution system for Kubernetes.
type: application
version: 0.4.0
appVersion: "0.4.0"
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
