# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: storeexchanges.forebay.dev
  labels:
    app.kubernetes.io/part-of: forebay
  annotations:
    forebay.dev/checksum: sha256:182c476ef59d0efeb368347e0f2dbd1c6a53aa2ff21c80857c84a4f574345b7d
    helm.sh/resource-policy: keep
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: StoreExchange
    listKind: StoreExchangeList
    plural: storeexchanges
    singular: storeexchange
    shortNames:
    - sx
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
    - name: Type
      type: string
      description: Exchange type
      jsonPath: .spec.type
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    schema:
      openAPIV3Schema:
        description: An exchange of a Store, which routes published messages to queues. This schema is from Forebay 0.13.0.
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
            description: Desired state of a StoreExchange.
            type: object
            properties:
              storeRef:
                description: Store that hosts the exchange.
                type: object
                properties:
                  name:
                    description: Name of the referenced resource.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                      message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit
                  namespace:
                    description: 'Namespace of the Store, whose `spec.grants` must admit this resource''s namespace. Requires
                      Kubernetes. Default: this namespace.'
                    type: string
                    maxLength: 63
                    x-kubernetes-validations:
                    - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
                      message: expected an RFC 1123 label, e.g. default
                required:
                - name
              exchangeName:
                description: 'Name that clients use. Default: `metadata.name`.'
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$") && !self.startsWith("amq.")
                  message: expected a name without control characters that does not start with 'amq.'
              virtualHost:
                description: 'Virtual host of the exchange: `/`, or one of the Store''s `virtualHosts`.'
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x1f\\x7f:]+$")
                  message: expected a name without ':', e.g. / or billing
                default: /
              type:
                description: '`direct` routes by routing key, `topic` by pattern, `headers` by headers, and `fanout` to all
                  bindings. `x-consistent-hash` selects one binding by a hash of the routing key.'
                type: string
                enum:
                - direct
                - fanout
                - topic
                - headers
                - x-consistent-hash
                default: direct
              hashHeader:
                description: Header to hash instead of the routing key.
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                  message: expected a name without control characters
              hashProperty:
                description: Message property that an `x-consistent-hash` exchange hashes instead of the routing key.
                type: string
                enum:
                - correlation_id
                - message_id
                - timestamp
              delayed:
                description: Whether the exchange delays each message by the number of milliseconds in its `x-delay` header.
                  This corresponds to RabbitMQ's exchange type `x-delayed-message`.
                type: boolean
                default: false
              internal:
                description: Whether the exchange refuses publishers, and only receives messages from other exchanges.
                type: boolean
                default: false
              alternateExchange:
                description: Exchange that receives the messages that match no binding.
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                  message: expected a name without control characters
              exchangeBindings:
                description: Bindings through which this exchange receives messages from other exchanges.
                type: array
                items:
                  type: object
                  properties:
                    exchange:
                      description: Name of the source exchange, e.g. `amq.direct`.
                      type: string
                      maxLength: 255
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                        message: expected a name without control characters
                    routingKey:
                      description: Routing key for a `direct` exchange, a pattern for `topic`, or a weight (default 1) for
                        `x-consistent-hash`.
                      type: string
                      maxLength: 255
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x1f\\x7f]*$")
                        message: expected text without control characters
                      default: ''
                    headers:
                      description: Header values that a message must have to match this binding. Used by a `headers` exchange.
                      type: object
                      maxProperties: 32
                      additionalProperties:
                        type: string
                        maxLength: 255
                      default: {}
                    match:
                      description: Whether a message must have `all` of `headers`, or `any` of them.
                      type: string
                      enum:
                      - all
                      - any
                      default: all
                  required:
                  - exchange
                maxItems: 1000
                x-kubernetes-list-type: atomic
            required:
            - storeRef
            x-kubernetes-validations:
            - rule: '!(has(self.hashHeader) && has(self.hashProperty))'
              message: cannot be set together with hashHeader; remove one of them
              reason: FieldValueForbidden
              fieldPath: .hashProperty
            - rule: '!(has(self.hashHeader)) || has(self.type) && self.type in ["x-consistent-hash"]'
              message: is only allowed when type is x-consistent-hash; remove it
              reason: FieldValueForbidden
              fieldPath: .hashHeader
            - rule: '!(has(self.hashProperty)) || has(self.type) && self.type in ["x-consistent-hash"]'
              message: is only allowed when type is x-consistent-hash; remove it
              reason: FieldValueForbidden
              fieldPath: .hashProperty
            - rule: self.storeRef == oldSelf.storeRef
              message: is immutable because its bindings are stored in that Store; revert it or create a new resource
              reason: FieldValueForbidden
              fieldPath: .storeRef
          status:
            description: Observed state of a StoreExchange.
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
        - rule: oldSelf.hasValue() || !self.metadata.name.endsWith(".forebay-team")
          message: must not end in .forebay-team, which is reserved
          fieldPath: .metadata.name
          optionalOldSelf: true
    selectableFields:
    - jsonPath: .spec.storeRef.name
