# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: storequeues.forebay.dev
  labels:
    app.kubernetes.io/part-of: forebay
  annotations:
    forebay.dev/checksum: sha256:490d2e279d4b9516a500c8b850ba11ccc6ed6ad80f77e68800cbe115136271de
    helm.sh/resource-policy: keep
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: StoreQueue
    listKind: StoreQueueList
    plural: storequeues
    singular: storequeue
    shortNames:
    - sq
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
    - name: Messages
      type: integer
      description: Number of messages ready for delivery
      jsonPath: .status.ready
    - name: Unacked
      type: integer
      description: Number of delivered, unacknowledged messages
      jsonPath: .status.unacknowledged
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    - name: Total
      type: integer
      description: Number of messages in all states
      jsonPath: .status.messages
      priority: 1
    - name: Store
      type: string
      description: Name of the Store
      jsonPath: .spec.storeRef.name
    - name: Degraded
      type: string
      jsonPath: .status.conditions[?(@.type=="Degraded")].status
    - name: Failed
      type: integer
      description: Number of failed jobs that the queue keeps
      jsonPath: .status.failed
    schema:
      openAPIV3Schema:
        description: A queue of a Store, with the routing keys that it receives, its limits and its handling of failed messages.
          This schema is from Forebay 0.13.0.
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
            description: Desired state of a StoreQueue.
            type: object
            properties:
              storeRef:
                description: Store that hosts the queue.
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
              queueName:
                description: 'Name that clients use. Default: `metadata.name`.'
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$") && !self.startsWith("amq.")
                  message: expected a name without control characters that does not start with 'amq.'
              virtualHost:
                description: 'Virtual host of the queue: `/`, or one of the Store''s `virtualHosts`.'
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x1f\\x7f:]+$")
                  message: expected a name without ':', e.g. / or billing
                default: /
              durable:
                description: Whether messages survive a restart.
                type: boolean
                default: true
              alwaysPersistent:
                description: 'Whether every message is stored durably, whatever its delivery mode, as in a quorum queue of
                  RabbitMQ. Default: the value of `durable`. With `false`, a restart loses transient messages, unless a client
                  has declared the queue with `x-queue-type: quorum`. Only an explicit `true` makes the queue a quorum queue
                  for policies.'
                type: boolean
              bindings:
                description: Routing key patterns whose messages the queue receives, e.g. `orders.#`. Each is a binding to
                  the exchange `amq.topic` of the queue's virtual host. `*` matches one word and `#` any number of words.
                  Without `bindings`, `mqttTopics`, `exchangeBindings` and `queueName`, the queue is bound to its own name.
                type: array
                items:
                  type: string
                  maxLength: 253
                  x-kubernetes-validations:
                  - rule: self.matches("^([^\\x00-\\x20\\x7f.*#]+|\\*|#)(\\.([^\\x00-\\x20\\x7f.*#]+|\\*|#))*$")
                    message: expected dot-separated words, e.g. orders.eu.new, orders.*.new or orders.# ('*' matches one word,
                      '#' any number). An MQTT filter belongs in mqttTopics
                maxItems: 1000
                x-kubernetes-list-type: set
              mqttTopics:
                description: MQTT topics and filters whose messages the queue receives, as devices write them, e.g. `plant/+/temp`.
                  Each is converted to a binding to `amq.topic`, here `plant.*.temp`.
                type: array
                items:
                  type: string
                  maxLength: 255
                  x-kubernetes-validations:
                  - rule: self.matches("^((([^/+#*\\x00-\\x1f]*|\\+)/)+(([^/+#*\\x00-\\x1f]*|\\+)|#)|[^/+#*\\x00-\\x1f]+|\\+|#)$")
                    message: expected an MQTT topic or filter without '*', e.g. plant/oven-1/temp, plant/+/temp or spBv1.0/#
                maxItems: 1000
                x-kubernetes-list-type: atomic
              exchangeBindings:
                description: Bindings through which the queue receives messages from exchanges that you name, such as `amq.direct`.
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
              ttl:
                description: Time to live of a message in the queue. If the message has its own TTL, the shorter one applies.
                  With `0s`, a message expires unless it can be delivered immediately. No limit if omitted.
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
                description: Time without a consumer or a Get call after which the queue's messages are deleted. No limit
                  if omitted.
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
                description: Maximum number of messages. No limit if omitted; 0 allows no backlog at all.
                type: integer
                minimum: 0
                maximum: 1000000000000
              maxLengthBytes:
                description: Maximum total size of all messages. No limit if omitted.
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
                description: 'Action when the queue is full. Default: a policy''s value, or else `RejectPublish`. `RejectPublish`
                  refuses the new message. `RejectPublishDeadLetter` refuses and dead-letters it. `DropHead` drops the oldest
                  message of the lowest priority, and dead-letters it if `deadLetter` is set. A policy that refuses overrides
                  `DropHead`.'
                type: string
                enum:
                - DropHead
                - RejectPublish
                - RejectPublishDeadLetter
              countUnacknowledged:
                description: Whether unacknowledged messages count towards the length limits, in addition to ready ones.
                type: boolean
                default: false
              maxPriority:
                description: Highest priority level. Higher message priorities are treated as this value. 0 disables priorities.
                type: integer
                minimum: 0
                maximum: 255
                default: 0
              deadLetter:
                description: Destination of messages that expire, are rejected, overflow or exceed `deliveryLimit`. If omitted,
                  a durable queue keeps the rejected messages and those that exceed `deliveryLimit` as its failed jobs, and
                  the others are discarded.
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
              deadLetterStrategy:
                description: What happens to a dead letter whose target is missing or full. If omitted, `AtLeastOnce`. With
                  `AtLeastOnce`, the dead letter waits until all targets take it. With `AtMostOnce`, it is moved to the queue
                  `amq.set-aside`, from which an administrator can resend it.
                type: string
                enum:
                - AtLeastOnce
                - AtMostOnce
              deliveryLimit:
                description: Maximum number of deliveries of a message, after which it is dead-lettered instead of redelivered.
                  No limit if omitted.
                type: integer
                minimum: 1
                maximum: 65535
              ackTimeout:
                description: 'Time that a consumer has to acknowledge, requeue or reject its oldest delivery. After that time,
                  the consumer is disconnected and its messages return to the queue. A Python worker instead ends only the
                  late job. Default: no timeout.'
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
                  If omitted, the message is redelivered immediately, unless its consumer asks for a back-off, as Python workers
                  do.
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
                  it replaces the delay in `redelivery`. The delay continues across a restart.
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 315360000000
                  message: expected 0s to 3650d, as a number with a unit, e.g. 500ms, 5m or 10d
              singleActiveConsumer:
                description: Whether one consumer at a time receives all messages, in order. Another takes over when it disconnects.
                type: boolean
                default: false
              orderingKey:
                description: 'Source of each message''s ordering key: `address` for its routing key, or `header:NAME` for
                  a header. If omitted, messages have no ordering key. Messages with the same key are handled one after another,
                  and different keys in parallel.'
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^(address|header:[!-~]+)$")
                  message: 'expected address, or header: and a name in ASCII without spaces, e.g. header:account'
              deduplicationWindow:
                description: 'Time for which a queue remembers message IDs. A second message with the same ID is confirmed,
                  but not stored. Default: IDs are not compared.'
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
                description: Whether to stop delivering messages, while still accepting them. A policy can pause the queue
                  too.
                type: boolean
              implementation:
                description: 'Storage backend of the queue: the name of an entry point in the group `forebay.backing_queues`.'
                type: string
                maxLength: 63
                x-kubernetes-validations:
                - rule: self.matches("^[a-z]([-a-z0-9]*[a-z0-9])?$")
                  message: expected lower-case letters, digits and '-', starting with a letter
                default: variable
            required:
            - storeRef
            x-kubernetes-validations:
            - rule: '!has(self.alwaysPersistent) || !self.alwaysPersistent || self.durable'
              message: cannot be true while durable is false; change one of them
              reason: FieldValueForbidden
              fieldPath: .alwaysPersistent
            - rule: '!(has(self.overflow) && self.overflow in ["RejectPublishDeadLetter"]) || has(self.deadLetter)'
              message: is required when overflow is RejectPublishDeadLetter; set it or change overflow
              reason: FieldValueRequired
              fieldPath: .deadLetter
            - rule: '!has(self.orderingKey) || self.maxPriority == 0'
              message: requires maxPriority to be 0, because a higher priority would overtake messages of its key; remove
                one of them
              reason: FieldValueForbidden
              fieldPath: .orderingKey
            - rule: '!has(self.orderingKey) || self.implementation == "variable"'
              message: requires implementation to be variable, because only that keeps waiting messages on disk; remove one
                of them
              reason: FieldValueForbidden
              fieldPath: .orderingKey
            - rule: self.storeRef == oldSelf.storeRef
              message: is immutable because its messages are stored in that Store; revert it or create a new resource
              reason: FieldValueForbidden
              fieldPath: .storeRef
            - rule: 'has(self.queueName) ? has(oldSelf.queueName) && self.queueName == oldSelf.queueName : !has(oldSelf.queueName)'
              message: is immutable because its messages are stored under that name; revert it or create a new resource
              reason: FieldValueForbidden
              fieldPath: .queueName
            - rule: self.virtualHost == oldSelf.virtualHost
              message: is immutable because its messages are stored in that virtual host; revert it or create a new resource
              reason: FieldValueForbidden
              fieldPath: .virtualHost
            - rule: self.durable == oldSelf.durable
              message: is immutable because durable and transient queues are stored differently; revert it or create a new
                resource
              reason: FieldValueForbidden
              fieldPath: .durable
            - rule: self.maxPriority == oldSelf.maxPriority
              message: is immutable because each priority is stored separately; revert it or create a new resource
              reason: FieldValueForbidden
              fieldPath: .maxPriority
            - rule: self.implementation == oldSelf.implementation
              message: is immutable because each implementation has its own storage format; revert it or create a new resource
              reason: FieldValueForbidden
              fieldPath: .implementation
          status:
            description: Observed state of a StoreQueue.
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
              messages:
                description: Number of messages, including delayed ones and waiting dead letters. Rounded to two significant
                  digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              ready:
                description: Number of messages ready for delivery. Rounded to two significant digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              unacknowledged:
                description: Number of messages delivered but not yet acknowledged. Rounded to two significant digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              failed:
                description: Number of failed jobs that the queue keeps, apart from its messages. Rounded to two significant
                  digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              consumers:
                description: Number of consumers.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              settings:
                description: Values of the queue's settings after policies are applied. Only settings that policies can change
                  are listed. Absent if the spec alone determines them.
                type: array
                items:
                  type: object
                  properties:
                    name:
                      description: Name of the queue setting, as in a StoreQueue's spec.
                      type: string
                      maxLength: 64
                    value:
                      description: Value of the setting.
                      type: string
                      maxLength: 300
                    source:
                      description: Where the value comes from, e.g. `resource`, `Store default`, `policy NAME` or `operator
                        policy NAME`. It is `claim` if the value applies because the queue is claimed for exclusive use, as
                        by a Compaction.
                      type: string
                      maxLength: 600
                  required:
                  - name
                  - value
                  - source
                maxItems: 32
                x-kubernetes-list-type: atomic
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
