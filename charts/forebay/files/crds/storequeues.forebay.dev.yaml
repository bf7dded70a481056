# Made by charts/forebay/generate_crds.py from services/forebay/api; change those, then run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: storequeues.forebay.dev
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
      description: Messages that may be delivered
      jsonPath: .status.ready
    - name: Unacked
      type: integer
      description: Messages that consumers hold
      jsonPath: .status.unacknowledged
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    schema:
      openAPIV3Schema:
        description: One queue of a Store.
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
            description: 'A queue: what it takes, how long it keeps it, and what becomes of what nobody takes.'
            type: object
            properties:
              storeRef:
                description: The Store that keeps its messages.
                type: object
                properties:
                  name:
                    description: Its name.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                      message: does not fit; give lower-case letters, digits, '-' and '.', with a letter or digit at both
                        ends
                required:
                - name
              durable:
                description: It keeps its messages over a restart, but for those that were published as transient.
                type: boolean
                default: true
              bindings:
                description: 'Addresses whose messages it gets, as patterns: `*` stands for one word, `#` for any number of
                  words. Empty: the address that is its name.'
                type: array
                items:
                  type: string
                  maxLength: 253
                  x-kubernetes-validations:
                  - rule: self.matches("^([^\\x00-\\x20\\x7f.*#]+|\\*|#)(\\.([^\\x00-\\x20\\x7f.*#]+|\\*|#))*$")
                    message: 'does not fit; give words separated by dots, as orders.eu.new, orders.*.new or orders.#: ''*''
                      for one word, ''#'' for any number'
                maxItems: 1000
                x-kubernetes-list-type: set
              ttl:
                description: 'How long a message may wait; then it expires. The shorter of this and the message''s own counts.
                  `0s`: delivered at once or never. Left out: no limit.'
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 315360000000
                  message: does not fit; give 0s to 3650d, as a number with its unit, such as 500ms, 5m or 10d
              expires:
                description: 'How long it may be unused, without a consumer or a call of Get, before it is emptied. Left out:
                  for ever.'
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 315360000000
                  message: does not fit; give 1s to 3650d, as a number with its unit, such as 500ms, 5m or 10d
              maxLength:
                description: 'Most messages. Left out: no limit.'
                type: integer
                minimum: 1
                maximum: 1000000000000
              maxLengthBytes:
                description: 'Most octets of all messages. Left out: no limit.'
                anyOf:
                - type: integer
                - type: string
                x-kubernetes-int-or-string: true
                maxLength: 40
                x-kubernetes-validations:
                - rule: 'type(self) == int ? self >= 1000 && self <= 70368744177664 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                    && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''1000''))
                    && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''70368744177664''))'
                  message: does not fit; give 1KB to 64TiB, as a number with its unit, such as 10MB or 16MiB
              overflow:
                description: 'What happens when it is full. `DropHead`: the oldest message of the lowest priority makes room,
                  and is dead-lettered where there are dead letters. `RejectPublish`: the new message is refused. `RejectPublishDeadLetter`:
                  it is refused and dead-lettered.'
                type: string
                enum:
                - DropHead
                - RejectPublish
                - RejectPublishDeadLetter
                default: DropHead
              countUnacknowledged:
                description: The limits count the messages that consumers hold too, not only those that are ready.
                type: boolean
                default: false
              maxPriority:
                description: 'Highest priority that it tells apart; a message above it counts as that. 0: all messages are
                  alike.'
                type: integer
                minimum: 0
                maximum: 255
                default: 0
              deadLetter:
                description: 'Where messages go that expire, are rejected, make room or were delivered too often. Left out:
                  nowhere.'
                type: object
                properties:
                  address:
                    description: The address that they are published to; queues of the same Store that are bound to it get
                      them.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[^\\x00-\\x20\\x7f.*#]+(\\.[^\\x00-\\x20\\x7f.*#]+)*$")
                      message: does not fit; give words separated by dots, as orders.eu.new, without '*' and '#'
                required:
                - address
              deliveryLimit:
                description: 'Deliveries of a message after which it is dead-lettered in place of another. Left out: no limit.'
                type: integer
                minimum: 1
                maximum: 65535
              ackTimeout:
                description: 'Time that a consumer has to settle its oldest delivery. After that it is disconnected and its
                  messages return to the queue. Default: no timeout.'
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 604800000
                  message: does not fit; give 1s to 7d, as a number with its unit, such as 500ms, 5m or 10d
              redelivery:
                description: 'Delays a message that was requeued or whose consumer failed. Default: it is redelivered immediately.'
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
                      message: does not fit; give 10ms to 1d, as a number with its unit, such as 500ms, 5m or 10d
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
                      message: does not fit; give 10ms to 1d, as a number with its unit, such as 500ms, 5m or 10d
                    default: 1h
                x-kubernetes-validations:
                - rule: '!(has(self.delay) && has(self.maxDelay) && self.delay.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                    && self.maxDelay.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"))
                    || (int(''0'' + self.delay.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000 + duration(self.delay.find(''([0-9]+[hms]+)*$'')
                    + ''0s'').getMilliseconds()) <= (int(''0'' + self.maxDelay.find(''^[0-9]+d'').replace(''d'', '''')) *
                    86400000 + duration(self.maxDelay.find(''([0-9]+[hms]+)*$'') + ''0s'').getMilliseconds())'
                  message: is above maxDelay; lower it, or raise maxDelay
                  fieldPath: .delay
              singleActiveConsumer:
                description: One consumer gets all messages, in order; another takes over when it is gone.
                type: boolean
                default: false
              implementation:
                description: 'How its messages are kept: the name of an entry point in the group `forebay.backing_queues`.'
                type: string
                maxLength: 63
                x-kubernetes-validations:
                - rule: self.matches("^[a-z]([-a-z0-9]*[a-z0-9])?$")
                  message: does not fit; give lower-case letters, digits and '-', beginning with a letter
                default: variable
            required:
            - storeRef
            x-kubernetes-validations:
            - rule: '!(self.overflow in ["RejectPublishDeadLetter"]) || has(self.deadLetter)'
              message: is missing for overflow RejectPublishDeadLetter; add it, or give another overflow
              reason: FieldValueRequired
              fieldPath: .deadLetter
            - rule: self.storeRef == oldSelf.storeRef
              message: can't be changed, since its messages lie there; keep it, or create another resource with it
              reason: FieldValueForbidden
              fieldPath: .storeRef
            - rule: self.durable == oldSelf.durable
              message: can't be changed, since its messages are kept in one way or the other; keep it, or create another resource
                with it
              reason: FieldValueForbidden
              fieldPath: .durable
            - rule: self.maxPriority == oldSelf.maxPriority
              message: can't be changed, since its messages lie in a place for each priority; keep it, or create another resource
                with it
              reason: FieldValueForbidden
              fieldPath: .maxPriority
            - rule: self.implementation == oldSelf.implementation
              message: can't be changed, since its messages are kept in its way; keep it, or create another resource with
                it
              reason: FieldValueForbidden
              fieldPath: .implementation
          status:
            description: How a StoreQueue is.
            type: object
            properties:
              observedGeneration:
                description: Generation of the resource that the rest is about.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              conditions:
                description: 'What is so and what is not: Ready, Paused, and others of the kind.'
                type: array
                items:
                  type: object
                  properties:
                    type:
                      description: What may be so.
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches("^[A-Z][A-Za-z]*$")
                        message: does not fit; give a word that begins with a capital
                    status:
                      description: Whether it is.
                      type: string
                      enum:
                      - 'True'
                      - 'False'
                      - Unknown
                    observedGeneration:
                      description: Generation of the resource that this was seen of.
                      type: integer
                      minimum: 0
                      maximum: 9007199254740992
                    lastTransitionTime:
                      description: Since when the status is so.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                        message: does not fit; give a time as 2026-01-31T12:00:00Z
                    reason:
                      description: Why, in a word.
                      type: string
                      maxLength: 256
                      x-kubernetes-validations:
                      - rule: self.matches("^[A-Z][A-Za-z0-9]*$")
                        message: does not fit; give a word that begins with a capital
                    message:
                      description: Why, and what to do.
                      type: string
                      maxLength: 4096
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00]*$")
                        message: does not fit; give text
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
              ready:
                description: Messages that may be delivered.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              unacknowledged:
                description: Messages that consumers hold.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              consumers:
                description: Consumers.
                type: integer
                minimum: 0
                maximum: 9007199254740992
        x-kubernetes-validations:
        - rule: self.metadata.name.size() <= 253 && self.metadata.name.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
          message: does not fit; give lower-case letters, digits, '-' and '.', with a letter or digit at both ends, at most
            253 of them
          fieldPath: .metadata.name
    selectableFields:
    - jsonPath: .spec.storeRef.name
