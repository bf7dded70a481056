# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: storeusers.forebay.dev
  labels:
    app.kubernetes.io/part-of: forebay
  annotations:
    forebay.dev/checksum: sha256:221109d77074a0563584dcf4ed685a9a7491b5237bc59a70e073eed4c3d428fe
    helm.sh/resource-policy: keep
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: StoreUser
    listKind: StoreUserList
    plural: storeusers
    singular: storeuser
    shortNames:
    - su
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
        description: An account for the gRPC, AMQP and MQTT clients of a Store, with its permissions. This schema is from
          Forebay 0.13.0.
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
            description: Desired state of a StoreUser.
            type: object
            properties:
              storeRef:
                description: Store that the user logs in to.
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
              username:
                description: 'Login name. Default: `metadata.name`.'
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                  message: expected a name without control characters
              passwordFrom:
                description: Source of the password. For a user without any credentials, the operator generates one.
                type: object
                properties:
                  secretRef:
                    description: Secret key that contains the password.
                    type: object
                    properties:
                      name:
                        description: Name of the Secret.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                          message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or
                            digit
                      key:
                        description: Key within the Secret's data.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[-._a-zA-Z0-9]+$")
                          message: expected letters, digits, '-', '_' and '.'
                    required:
                    - name
                    - key
                required:
                - secretRef
              passwordHashFrom:
                description: 'Source of a salted password hash: the `password_hash` of a user in RabbitMQ''s exported definitions.'
                type: object
                properties:
                  secretRef:
                    description: Secret key that contains the password.
                    type: object
                    properties:
                      name:
                        description: Name of the Secret.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                          message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or
                            digit
                      key:
                        description: Key within the Secret's data.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[-._a-zA-Z0-9]+$")
                          message: expected letters, digits, '-', '_' and '.'
                    required:
                    - name
                    - key
                required:
                - secretRef
              secondPasswordFrom:
                description: Source of a second valid password, so that clients can use the old or the new one during a rotation.
                type: object
                properties:
                  secretRef:
                    description: Secret key that contains the password.
                    type: object
                    properties:
                      name:
                        description: Name of the Secret.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                          message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or
                            digit
                      key:
                        description: Key within the Secret's data.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[-._a-zA-Z0-9]+$")
                          message: expected letters, digits, '-', '_' and '.'
                    required:
                    - name
                    - key
                required:
                - secretRef
              certificateName:
                description: Name in a client certificate that identifies the user, over AMQPS (mechanism `EXTERNAL`), MQTTS
                  and gRPC.
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                  message: expected a name without control characters
              devices:
                description: A fleet of MQTT clients that log in as this user, each with its own password or certificate.
                type: object
                properties:
                  passwordsFrom:
                    description: Password files with the devices' logins. Each user name in them is one device. Changing a
                      line affects only the device on that line.
                    type: array
                    items:
                      type: object
                      properties:
                        secretRef:
                          description: Secret key that contains a file written by `mosquitto_passwd`.
                          type: object
                          properties:
                            name:
                              description: Name of the Secret.
                              type: string
                              maxLength: 253
                              x-kubernetes-validations:
                              - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                                message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter
                                  or digit
                            key:
                              description: Key within the Secret's data.
                              type: string
                              maxLength: 253
                              x-kubernetes-validations:
                              - rule: self.matches("^[-._a-zA-Z0-9]+$")
                                message: expected letters, digits, '-', '_' and '.'
                          required:
                          - name
                          - key
                      required:
                      - secretRef
                    maxItems: 64
                    x-kubernetes-list-type: atomic
                  caFrom:
                    description: Source of the CA that issues the devices' certificates. The common name of a certificate
                      is the device's name. In topic patterns, `{device}` stands for that name.
                    type: object
                    properties:
                      secretRef:
                        description: Secret key that contains one or more PEM certificates.
                        type: object
                        properties:
                          name:
                            description: Name of the Secret.
                            type: string
                            maxLength: 253
                            x-kubernetes-validations:
                            - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                              message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter
                                or digit
                          key:
                            description: Key within the Secret's data.
                            type: string
                            maxLength: 253
                            x-kubernetes-validations:
                            - rule: self.matches("^[-._a-zA-Z0-9]+$")
                              message: expected letters, digits, '-', '_' and '.'
                        required:
                        - name
                        - key
                    required:
                    - secretRef
                  revoked:
                    description: Names of the devices that may not connect. A change does not affect the other devices.
                    type: array
                    items:
                      type: string
                      maxLength: 255
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                        message: expected a name without control characters
                    maxItems: 1000
                    x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - rule: has(self.caFrom) || has(self.passwordsFrom)
                  message: is required; set one of caFrom or passwordsFrom
                  reason: FieldValueRequired
                  fieldPath: .caFrom
              loopbackOnly:
                description: Whether the user may only connect from a loopback address.
                type: boolean
                default: false
              permissions:
                description: Permissions by virtual host. The user has no access to other virtual hosts.
                type: array
                items:
                  type: object
                  properties:
                    virtualHost:
                      description: Virtual host that the user may connect to.
                      type: string
                      maxLength: 255
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x1f\\x7f:]+$")
                        message: expected a name without ':', e.g. / or billing
                      default: /
                    configure:
                      description: Regular expression for the queues and exchanges that the user may declare and delete. If
                        empty, none.
                      type: string
                      maxLength: 1024
                      x-kubernetes-validations:
                      - rule: '''''.find(self) == '''''
                        message: expected a regular expression in RE2 syntax (no lookaround or backreferences), e.g. .* or
                          ^orders
                      default: ''
                    write:
                      description: Regular expression for the exchanges that the user may publish to. If empty, none are allowed.
                        To create a binding, the user also needs this expression to match the binding's destination.
                      type: string
                      maxLength: 1024
                      x-kubernetes-validations:
                      - rule: '''''.find(self) == '''''
                        message: expected a regular expression in RE2 syntax (no lookaround or backreferences), e.g. .* or
                          ^orders
                      default: ''
                    read:
                      description: Regular expression for the queues that the user may consume from and purge. It must also
                        match the source exchange of each binding that the user creates. If empty, none.
                      type: string
                      maxLength: 1024
                      x-kubernetes-validations:
                      - rule: '''''.find(self) == '''''
                        message: expected a regular expression in RE2 syntax (no lookaround or backreferences), e.g. .* or
                          ^orders
                      default: ''
                    topics:
                      description: Restrictions on routing keys. Topic exchanges that are not listed allow every key.
                      type: array
                      items:
                        type: object
                        properties:
                          exchange:
                            description: Name of the topic exchange.
                            type: string
                            maxLength: 255
                            x-kubernetes-validations:
                            - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                              message: expected a name without control characters
                          write:
                            description: Regular expression for the routing keys that the user may publish with. If empty,
                              none.
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: '''''.find(self) == '''''
                              message: expected a regular expression in RE2 syntax (no lookaround or backreferences), e.g.
                                .* or ^orders
                            default: ''
                          read:
                            description: Regular expression for the routing keys that the user may bind or subscribe with.
                              If empty, none.
                            type: string
                            maxLength: 1024
                            x-kubernetes-validations:
                            - rule: '''''.find(self) == '''''
                              message: expected a regular expression in RE2 syntax (no lookaround or backreferences), e.g.
                                .* or ^orders
                            default: ''
                        required:
                        - exchange
                      maxItems: 32
                      x-kubernetes-list-type: map
                      x-kubernetes-list-map-keys:
                      - exchange
                    mqtt:
                      description: Access rules that list the MQTT topic filters that the user may use. If there are any rules,
                        the user may write to and read from `amq.topic` with these topics only. The rules apply to every protocol,
                        not only to MQTT.
                      type: array
                      items:
                        type: object
                        properties:
                          usernames:
                            description: 'Login or device names to which the rule applies. Such a rule is checked before the
                              rules without names. Default: all names.'
                            type: array
                            items:
                              type: string
                              maxLength: 255
                              pattern: ^[^\x00-\x1f\x7f]+$
                            maxItems: 1000
                            x-kubernetes-list-type: atomic
                          publish:
                            description: Topics that the client may publish to.
                            type: array
                            items:
                              type: string
                              maxLength: 255
                              pattern: ^(([+]|([^/+#{\x00-\x1f\x7f]|[{](username|clientId)[}])*)/)*(([+]|([^/+#{\x00-\x1f\x7f]|[{](username|clientId)[}])*)|#)$
                            maxItems: 250
                            x-kubernetes-list-type: atomic
                          subscribe:
                            description: Topics that the client may receive. It may subscribe with a wider filter, but gets
                              only messages on these topics.
                            type: array
                            items:
                              type: string
                              maxLength: 255
                              pattern: ^(([+]|([^/+#{\x00-\x1f\x7f]|[{](username|clientId)[}])*)/)*(([+]|([^/+#{\x00-\x1f\x7f]|[{](username|clientId)[}])*)|#)$
                            maxItems: 250
                            x-kubernetes-list-type: atomic
                          deny:
                            description: Topics that are denied although `publish` or `subscribe` matches them.
                            type: array
                            items:
                              type: string
                              maxLength: 255
                              pattern: ^(([+]|([^/+#{\x00-\x1f\x7f]|[{](username|clientId)[}])*)/)*(([+]|([^/+#{\x00-\x1f\x7f]|[{](username|clientId)[}])*)|#)$
                            maxItems: 250
                            x-kubernetes-list-type: atomic
                      maxItems: 1000
                      x-kubernetes-list-type: atomic
                maxItems: 100
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - virtualHost
              tags:
                description: Administrative rights. With `management` or `policymaker`, the user can list all objects of its
                  virtual hosts. With `monitoring`, it can also list the connections to those virtual hosts. With `administrator`,
                  it can also close them. These tags give no access to messages. With `impersonator`, the user may publish
                  messages that name another user as their sender. Shovels and replay jobs do that.
                type: array
                items:
                  type: string
                  enum:
                  - monitoring
                  - administrator
                  - impersonator
                  - management
                  - policymaker
                maxItems: 5
                x-kubernetes-list-type: atomic
              rabbitmqTags:
                description: Whether tags apply as in RabbitMQ. The management API then requires a tag, and `monitoring` and
                  `administrator` cover all virtual hosts.
                type: boolean
                default: false
              limits:
                description: Limits on connections and channels. Lowering a limit does not close open connections or channels.
                type: object
                properties:
                  maxConnections:
                    description: Maximum number of gRPC, AMQP and MQTT connections together.
                    type: integer
                    minimum: 0
                    maximum: 10000000
                  maxChannels:
                    description: Maximum number of AMQP channels on all connections together.
                    type: integer
                    minimum: 0
                    maximum: 10000000
                default: {}
            required:
            - storeRef
            x-kubernetes-validations:
            - rule: '!(has(self.passwordFrom) && has(self.passwordHashFrom))'
              message: cannot be set together with passwordFrom; remove one of them
              reason: FieldValueForbidden
              fieldPath: .passwordHashFrom
            - rule: self.storeRef == oldSelf.storeRef
              message: is immutable because its permissions refer to that Store; revert it or create a new resource
              reason: FieldValueForbidden
              fieldPath: .storeRef
          status:
            description: Observed state of a StoreUser.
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
