# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: storepolicies.forebay.dev
  labels:
    app.kubernetes.io/part-of: forebay
  annotations:
    forebay.dev/checksum: sha256:07b6eb1a45fa4b5ba46e62c2a61ac9d28803263b87eb5e5c4e3037eec2fa30d0
    helm.sh/resource-policy: keep
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: StorePolicy
    listKind: StorePolicyList
    plural: storepolicies
    singular: storepolicy
    shortNames:
    - spo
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
    - name: Pattern
      type: string
      description: Names to which it applies
      jsonPath: .spec.pattern
      priority: 1
    - name: Queues
      type: integer
      description: Number of queues to which it applies
      jsonPath: .status.queues
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    schema:
      openAPIV3Schema:
        description: Settings for the present and future queues and exchanges of a Store whose names match a pattern. This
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
            description: Desired state of a StorePolicy.
            type: object
            properties:
              storeRef:
                description: Store to which the policy applies.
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
              policyName:
                description: 'Name of the policy, as shown in resource statuses and in the management API. Default: `metadata.name`.'
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                  message: expected a name without control characters
              virtualHost:
                description: 'Virtual host of the queues and exchanges: `/`, or one of the Store''s `virtualHosts`.'
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x1f\\x7f:]+$")
                  message: expected a name without ':', e.g. / or billing
                default: /
              pattern:
                description: Regular expression for the names to which the policy applies. It matches anywhere in a name unless
                  it is anchored with `^` and `$`.
                type: string
                maxLength: 1024
                x-kubernetes-validations:
                - rule: '''''.find(self) == '''''
                  message: expected a regular expression in RE2 syntax (no lookaround or backreferences), e.g. .* or ^orders
              exclude:
                description: Regular expression for the names that the policy skips although they match `pattern`. If empty,
                  none.
                type: string
                maxLength: 1024
                x-kubernetes-validations:
                - rule: '''''.find(self) == '''''
                  message: expected a regular expression in RE2 syntax (no lookaround or backreferences), e.g. .* or ^orders
              applyTo:
                description: 'Kinds of objects to which the policy applies, such as queues or exchanges. A StoreQueue counts
                  as a quorum queue only if it states `alwaysPersistent: true`.'
                type: string
                enum:
                - All
                - Queues
                - ClassicQueues
                - QuorumQueues
                - Exchanges
                default: All
              priority:
                description: If several policies match, only the one with the highest priority applies. In a tie, the first
                  by name applies.
                type: integer
                minimum: -2147483648
                maximum: 2147483647
                default: 0
              operator:
                description: Whether this is what RabbitMQ calls an operator policy, which sets upper bounds on queue limits.
                  It applies in addition to the ordinary policy that matches a queue.
                type: boolean
                default: false
              ttl:
                description: Time to live of a message in the queue. A change applies only to the messages that arrive afterward.
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 315360000000
                  message: expected 0s to 3650d, as a number with a unit, e.g. 500ms, 5m or 10d
              expires:
                description: Time after which an unused queue expires. A queue that a client declared is deleted, and a StoreQueue
                  is emptied.
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 315360000000
                  message: expected 1ms to 3650d, as a number with a unit, e.g. 500ms, 5m or 10d
              maxLength:
                description: Maximum number of messages in each queue.
                type: integer
                minimum: 0
                maximum: 1000000000000
              maxLengthBytes:
                description: Maximum total size of the messages in each queue.
                anyOf:
                - type: integer
                - type: string
                x-kubernetes-int-or-string: true
                maxLength: 40
                pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                x-kubernetes-validations:
                - rule: 'type(self) == int ? self >= 0 && self <= 70368744177664 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                    ''''))].all(size, !size.isLessThan(quantity(''0'')) && !size.isGreaterThan(quantity(''70368744177664'')))'
                  message: expected 0B to 64TiB, as a number with a unit, e.g. 10MB or 16MiB
              overflow:
                description: Action when a queue is full, as in a StoreQueue. `DropHead` applies only if neither the queue
                  nor its other policy refuses. If nothing sets the action, it is `RejectPublish`, or `DropHead` for a queue
                  that a client has declared with a length limit.
                type: string
                enum:
                - DropHead
                - RejectPublish
                - RejectPublishDeadLetter
              deadLetter:
                description: Destination of messages that expire, are rejected, overflow or exceed the delivery limit.
                type: object
                properties:
                  address:
                    description: Routing key with which dead letters are published. The Store's queues that are bound to this
                      key receive them. If you set `exchange` and omit this field, each dead letter keeps its own routing
                      key.
                    type: string
                    maxLength: 255
                    x-kubernetes-validations:
                    - rule: self.matches("^[^\\x00-\\x1f\\x7f]*$")
                      message: expected text without control characters
                  exchange:
                    description: 'Exchange of the same virtual host for dead letters. `""` is the default exchange. Default:
                      `amq.topic`.'
                    type: string
                    maxLength: 255
                    x-kubernetes-validations:
                    - rule: self.matches("^[^\\x00-\\x1f\\x7f]*$")
                      message: expected text without control characters
                x-kubernetes-validations:
                - rule: has(self.address) || has(self.exchange)
                  message: is required; set one of address or exchange
                  reason: FieldValueRequired
                  fieldPath: .address
                - rule: '!has(self.address) || has(self.exchange) || self.address.matches("^[^\\x00-\\x20\\x7f.*#]+(\\.[^\\x00-\\x20\\x7f.*#]+)*$")'
                  message: must be dot-separated words without '*' or '#', e.g. orders.eu.new; correct it or set exchange
                  reason: FieldValueForbidden
                  fieldPath: .address
              deadLetterKey:
                description: Routing key of dead letters. It applies only to queues whose dead-letter exchange is set outside
                  this policy.
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x1f\\x7f]*$")
                  message: expected text without control characters
              deadLetterStrategy:
                description: What happens to a dead letter whose target is missing or full, as in a StoreQueue.
                type: string
                enum:
                - AtLeastOnce
                - AtMostOnce
              deliveryLimit:
                description: Maximum number of deliveries of a message. 0 turns off the default limit that the Store's `queueDefaults.quorumDeliveryLimit`
                  sets.
                type: integer
                minimum: 0
                maximum: 65535
              ackTimeout:
                description: Time that a consumer has to acknowledge, requeue or reject its oldest delivery.
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 315360000000
                  message: expected 1ms to 3650d, as a number with a unit, e.g. 500ms, 5m or 10d
              redelivery:
                description: Growing delay before a message is delivered again, after it was requeued or its consumer failed.
                type: object
                properties:
                  delay:
                    description: Delay after the first failed delivery. It doubles with each further failure.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 10 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
                      message: expected 10ms to 1d, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 1s
                  maxDelay:
                    description: Maximum delay. Set it to `delay` for a constant delay.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 10 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
                      message: expected 10ms to 1d, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 1h
                x-kubernetes-validations:
                - rule: '!(has(self.delay) && has(self.maxDelay) && self.delay.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                    && self.maxDelay.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"))
                    || (int(''0'' + self.delay.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000 + duration(self.delay.find(''([0-9]+[hms]+)*$'')
                    + ''0s'').getMilliseconds()) <= (int(''0'' + self.maxDelay.find(''^[0-9]+d'').replace(''d'', '''')) *
                    86400000 + duration(self.maxDelay.find(''([0-9]+[hms]+)*$'') + ''0s'').getMilliseconds())'
                  message: must not exceed maxDelay; lower it or raise maxDelay
                  fieldPath: .delay
              requeueDelay:
                description: Fixed delay before a message that a consumer requeues is delivered again. For such messages,
                  it replaces the delay in `redelivery`.
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 315360000000
                  message: expected 0s to 3650d, as a number with a unit, e.g. 500ms, 5m or 10d
              orderingKey:
                description: 'Source of each message''s ordering key: `address` for its routing key, or `header:NAME` for
                  a header.'
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^(address|header:[!-~]+)$")
                  message: 'expected address, or header: and a name in ASCII without spaces, e.g. header:account'
              deduplicationWindow:
                description: Time for which a queue remembers message IDs. A second message with the same ID is confirmed,
                  but not stored.
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 2592000000
                  message: expected 1ms to 30d, as a number with a unit, e.g. 500ms, 5m or 10d
              pause:
                description: Whether to stop delivering messages, while still accepting them. A queue cannot override `true`.
                type: boolean
              alternateExchange:
                description: Exchange that receives the messages that match no binding of an exchange.
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x1f\\x7f]*$")
                  message: expected text without control characters
            required:
            - storeRef
            - pattern
            x-kubernetes-validations:
            - rule: '!(has(self.deadLetter) && has(self.deadLetterKey))'
              message: cannot be set together with deadLetter; remove one of them
              reason: FieldValueForbidden
              fieldPath: .deadLetterKey
            - rule: '!(has(self.alternateExchange)) || has(self.applyTo) && self.applyTo in ["All", "Exchanges"]'
              message: is only allowed when applyTo is All or Exchanges; remove it
              reason: FieldValueForbidden
              fieldPath: .alternateExchange
            - rule: '!(has(self.ttl)) || has(self.applyTo) && self.applyTo in ["All", "Queues", "ClassicQueues", "QuorumQueues"]'
              message: is only allowed when applyTo is All, Queues, ClassicQueues or QuorumQueues; remove it
              reason: FieldValueForbidden
              fieldPath: .ttl
            - rule: '!(has(self.expires)) || has(self.applyTo) && self.applyTo in ["All", "Queues", "ClassicQueues", "QuorumQueues"]'
              message: is only allowed when applyTo is All, Queues, ClassicQueues or QuorumQueues; remove it
              reason: FieldValueForbidden
              fieldPath: .expires
            - rule: '!(has(self.maxLength)) || has(self.applyTo) && self.applyTo in ["All", "Queues", "ClassicQueues", "QuorumQueues"]'
              message: is only allowed when applyTo is All, Queues, ClassicQueues or QuorumQueues; remove it
              reason: FieldValueForbidden
              fieldPath: .maxLength
            - rule: '!(has(self.maxLengthBytes)) || has(self.applyTo) && self.applyTo in ["All", "Queues", "ClassicQueues",
                "QuorumQueues"]'
              message: is only allowed when applyTo is All, Queues, ClassicQueues or QuorumQueues; remove it
              reason: FieldValueForbidden
              fieldPath: .maxLengthBytes
            - rule: '!(has(self.overflow)) || has(self.applyTo) && self.applyTo in ["All", "Queues", "ClassicQueues", "QuorumQueues"]'
              message: is only allowed when applyTo is All, Queues, ClassicQueues or QuorumQueues; remove it
              reason: FieldValueForbidden
              fieldPath: .overflow
            - rule: '!(has(self.deadLetter)) || has(self.applyTo) && self.applyTo in ["All", "Queues", "ClassicQueues", "QuorumQueues"]'
              message: is only allowed when applyTo is All, Queues, ClassicQueues or QuorumQueues; remove it
              reason: FieldValueForbidden
              fieldPath: .deadLetter
            - rule: '!(has(self.deadLetterStrategy)) || has(self.applyTo) && self.applyTo in ["All", "Queues", "ClassicQueues",
                "QuorumQueues"]'
              message: is only allowed when applyTo is All, Queues, ClassicQueues or QuorumQueues; remove it
              reason: FieldValueForbidden
              fieldPath: .deadLetterStrategy
            - rule: '!(has(self.deliveryLimit)) || has(self.applyTo) && self.applyTo in ["All", "Queues", "ClassicQueues",
                "QuorumQueues"]'
              message: is only allowed when applyTo is All, Queues, ClassicQueues or QuorumQueues; remove it
              reason: FieldValueForbidden
              fieldPath: .deliveryLimit
            - rule: '!(has(self.ackTimeout)) || has(self.applyTo) && self.applyTo in ["All", "Queues", "ClassicQueues", "QuorumQueues"]'
              message: is only allowed when applyTo is All, Queues, ClassicQueues or QuorumQueues; remove it
              reason: FieldValueForbidden
              fieldPath: .ackTimeout
            - rule: '!(has(self.requeueDelay)) || has(self.applyTo) && self.applyTo in ["All", "Queues", "ClassicQueues",
                "QuorumQueues"]'
              message: is only allowed when applyTo is All, Queues, ClassicQueues or QuorumQueues; remove it
              reason: FieldValueForbidden
              fieldPath: .requeueDelay
            - rule: '!(has(self.redelivery)) || has(self.applyTo) && self.applyTo in ["All", "Queues", "ClassicQueues", "QuorumQueues"]'
              message: is only allowed when applyTo is All, Queues, ClassicQueues or QuorumQueues; remove it
              reason: FieldValueForbidden
              fieldPath: .redelivery
            - rule: '!(has(self.orderingKey)) || has(self.applyTo) && self.applyTo in ["All", "Queues", "ClassicQueues", "QuorumQueues"]'
              message: is only allowed when applyTo is All, Queues, ClassicQueues or QuorumQueues; remove it
              reason: FieldValueForbidden
              fieldPath: .orderingKey
            - rule: '!(has(self.deduplicationWindow)) || has(self.applyTo) && self.applyTo in ["All", "Queues", "ClassicQueues",
                "QuorumQueues"]'
              message: is only allowed when applyTo is All, Queues, ClassicQueues or QuorumQueues; remove it
              reason: FieldValueForbidden
              fieldPath: .deduplicationWindow
            - rule: '!(has(self.pause)) || has(self.applyTo) && self.applyTo in ["All", "Queues", "ClassicQueues", "QuorumQueues"]'
              message: is only allowed when applyTo is All, Queues, ClassicQueues or QuorumQueues; remove it
              reason: FieldValueForbidden
              fieldPath: .pause
            - rule: '!(has(self.deadLetterKey)) || has(self.applyTo) && self.applyTo in ["All", "Queues", "ClassicQueues",
                "QuorumQueues"]'
              message: is only allowed when applyTo is All, Queues, ClassicQueues or QuorumQueues; remove it
              reason: FieldValueForbidden
              fieldPath: .deadLetterKey
            - rule: self.storeRef == oldSelf.storeRef
              message: is immutable because its pattern refers to the names in that Store; revert it or create a new resource
              reason: FieldValueForbidden
              fieldPath: .storeRef
            - rule: '!has(self.pattern) || ''''.find(self.pattern) == '''''
              message: must be in RE2 syntax
              fieldPath: .pattern
            - rule: '!has(self.exclude) || ''''.find(self.exclude) == '''''
              message: must be in RE2 syntax
              fieldPath: .exclude
          status:
            description: Observed state of a StorePolicy.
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
              queues:
                description: Number of queues to which the policy applies. Rounded to two significant digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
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
