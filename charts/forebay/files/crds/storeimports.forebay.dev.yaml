# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: storeimports.forebay.dev
  labels:
    app.kubernetes.io/part-of: forebay
  annotations:
    forebay.dev/checksum: sha256:c83bc99f60ed438411355c384c66b5a42d1abe1029e50f8d243edbbe217f5460
    helm.sh/resource-policy: keep
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: StoreImport
    listKind: StoreImportList
    plural: storeimports
    singular: storeimport
    shortNames:
    - sim
    categories:
    - forebay
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources:
      status: {}
    additionalPrinterColumns:
    - name: Ready
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].status
    - name: Reason
      type: string
      jsonPath: .status.conditions[?(@.type=="Ready")].reason
    - name: Store
      type: string
      description: Name of the Store
      jsonPath: .spec.storeRef.name
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    schema:
      openAPIV3Schema:
        description: Queues, exchanges and bindings that a Store declares once. Clients can then change or delete them. This
          schema is from Forebay 0.13.0.
        type: object
        required:
        - spec
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
            properties:
              name:
                type: string
          spec:
            description: Desired state of a StoreImport.
            type: object
            properties:
              storeRef:
                description: Store in which to declare the objects.
                type: object
                properties:
                  name:
                    description: Name of the referenced resource.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                      message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit
                required:
                - name
              virtualHost:
                description: 'Virtual host of the objects: `/`, or one of the Store''s `virtualHosts`.'
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x1f\\x7f:]+$")
                  message: expected a name without ':', e.g. / or billing
                default: /
              exchanges:
                description: Exchanges to declare.
                type: array
                items:
                  type: object
                  properties:
                    name:
                      description: Name that clients use.
                      type: string
                      maxLength: 255
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$") && !self.startsWith("amq.")
                        message: expected a name without control characters that does not start with 'amq.'
                    type:
                      description: '`direct`, `fanout`, `topic`, `headers`, `x-consistent-hash` or `x-delayed-message`.'
                      type: string
                      maxLength: 255
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                        message: expected a name without control characters
                      default: direct
                    durable:
                      description: Whether the exchange always survives a restart. If false, it survives only if it has a
                        binding to a durable queue or another exchange.
                      type: boolean
                      default: true
                    autoDelete:
                      description: Whether the exchange is deleted when its last binding is removed.
                      type: boolean
                      default: false
                    internal:
                      description: Whether the exchange receives messages only from other exchanges.
                      type: boolean
                      default: false
                    arguments:
                      description: 'Arguments of the declaration: a JSON object, as text.'
                      type: string
                      maxLength: 8192
                      default: '{}'
                  required:
                  - name
                maxItems: 1000
                x-kubernetes-list-type: atomic
              queues:
                description: Queues to declare.
                type: array
                items:
                  type: object
                  properties:
                    name:
                      description: Name that clients use.
                      type: string
                      maxLength: 255
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$") && !self.startsWith("amq.")
                        message: expected a name without control characters that does not start with 'amq.'
                    durable:
                      description: Whether the queue survives a restart.
                      type: boolean
                      default: true
                    autoDelete:
                      description: Whether the queue is deleted when its last consumer leaves.
                      type: boolean
                      default: false
                    arguments:
                      description: 'Arguments of the declaration: a JSON object, as text.'
                      type: string
                      maxLength: 8192
                      default: '{}'
                  required:
                  - name
                maxItems: 1000
                x-kubernetes-list-type: atomic
              bindings:
                description: Bindings to declare. Each is declared once its source and its destination exist.
                type: array
                items:
                  type: object
                  properties:
                    source:
                      description: Name of the exchange from which the binding routes messages.
                      type: string
                      maxLength: 255
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                        message: expected a name without control characters
                    destination:
                      description: Name of the queue or exchange to which the binding routes messages.
                      type: string
                      maxLength: 255
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                        message: expected a name without control characters
                    destinationType:
                      description: Kind of the destination.
                      type: string
                      enum:
                      - queue
                      - exchange
                      default: queue
                    routingKey:
                      description: Routing key of the binding. It is a pattern for a `topic` exchange, and a weight for `x-consistent-hash`.
                      type: string
                      maxLength: 255
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x1f\\x7f]*$")
                        message: expected text without control characters
                      default: ''
                    arguments:
                      description: 'Arguments of the declaration: a JSON object, as text.'
                      type: string
                      maxLength: 8192
                      default: '{}'
                  required:
                  - source
                  - destination
                maxItems: 1000
                x-kubernetes-list-type: atomic
            required:
            - storeRef
            x-kubernetes-validations:
            - rule: self.storeRef == oldSelf.storeRef
              message: is immutable because its objects are declared in that Store; revert it or create a new resource
              reason: FieldValueForbidden
              fieldPath: .storeRef
          status:
            description: Observed state of a StoreImport.
            default:
              observedGeneration: 0
            type: object
            properties:
              observedGeneration:
                description: Generation of the resource that this status is based on.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              conditions:
                description: 'Current conditions of the resource: Ready, Paused, and others specific to the kind.'
                type: array
                items:
                  type: object
                  properties:
                    type:
                      description: Type of the condition.
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches("^[A-Z][A-Za-z]*$")
                        message: expected a word that starts with a capital letter
                    status:
                      description: 'Status of the condition: True, False or Unknown.'
                      type: string
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                    observedGeneration:
                      description: Generation of the resource that the condition is based on.
                      type: integer
                      minimum: 0
                      maximum: 9007199254740992
                    lastTransitionTime:
                      description: Time at which the status last changed.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                        message: expected a UTC timestamp, e.g. 2026-01-31T12:00:00Z
                    reason:
                      description: Machine-readable reason for the status, in CamelCase.
                      type: string
                      maxLength: 256
                      x-kubernetes-validations:
                      - rule: self.matches("^[A-Z][A-Za-z0-9]*$")
                        message: expected a word that starts with a capital letter
                    message:
                      description: Human-readable explanation, with a remedy if there is one.
                      type: string
                      maxLength: 4096
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00]*$")
                        message: expected text
                  required:
                  - type
                  - status
                  - lastTransitionTime
                  - reason
                  - message
                maxItems: 16
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - type
        x-kubernetes-validations:
        - rule: self.metadata.name.size() <= 253 && self.metadata.name.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
          message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit, at most 253
            characters
          fieldPath: .metadata.name
    selectableFields:
    - jsonPath: .spec.storeRef.name
