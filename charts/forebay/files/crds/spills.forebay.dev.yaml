# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: spills.forebay.dev
  labels:
    app.kubernetes.io/part-of: forebay
  annotations:
    forebay.dev/checksum: sha256:50aea8c29cf50b048cebf7c3ee3a46b064e5fc1693f5716fefd6dd783b6ccf46
    helm.sh/resource-policy: keep
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: Spill
    listKind: SpillList
    plural: spills
    singular: spill
    shortNames:
    - spl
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
    - name: Services
      type: integer
      description: Number of services that have keys in the Spill
      jsonPath: .status.serviceCount
    - name: Backlog
      type: integer
      description: Number of articles queued in the Spill
      jsonPath: .status.backlog
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    - name: Degraded
      type: string
      jsonPath: .status.conditions[?(@.type=="Degraded")].status
    - name: Fill
      type: integer
      description: Used part of the memory in percent
      jsonPath: .status.fill
    schema:
      openAPIV3Schema:
        description: A Redis or Valkey server. Services move the backlogs that do not fit in their memory to its streams.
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
            description: Desired state of a Spill.
            type: object
            properties:
              url:
                description: URL of an existing Redis or Valkey server, version 7.2 or later. Must not contain a password.
                type: string
                maxLength: 2048
              urlFrom:
                description: Source of the URL of an existing server. Use it instead of `url` if the URL contains a password
                  or options.
                type: object
                properties:
                  secretRef:
                    description: Secret key that contains the URL, which may include a user name and password.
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
              managed:
                description: 'Runs a Valkey server for this Spill: a StatefulSet in Kubernetes, or an embedded server otherwise.'
                type: object
                properties:
                  storageClassName:
                    description: 'The StorageClass of new volumes in a cluster; existing volumes keep theirs. Default: the
                      chart''s value.'
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                      message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit
                  storage:
                    description: 'Size of the server''s volume in Kubernetes. It needs three times `memory` to rewrite its
                      append-only file. Default: the larger of 8GiB and three times `memory`.'
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1073741824 && self <= 70368744177664 : [quantity(self.replace(''KB'',
                        ''k'').replace(''B'', ''''))].all(size, !size.isLessThan(quantity(''1073741824'')) && !size.isGreaterThan(quantity(''70368744177664'')))'
                      message: expected 1GiB to 64TiB, as a number with a unit, e.g. 10MB or 16MiB
                  memory:
                    description: Memory in which the Valkey server stores the services' backlogs. When the memory is full,
                      the server refuses new entries. An Outfeed then keeps them on its own disk.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 67108864 && self <= 1099511627776 : [quantity(self.replace(''KB'',
                        ''k'').replace(''B'', ''''))].all(size, !size.isLessThan(quantity(''67108864'')) && !size.isGreaterThan(quantity(''1099511627776'')))'
                      message: expected 64MiB to 1TiB, as a number with a unit, e.g. 10MB or 16MiB
                    default: 512MiB
                  image:
                    description: Container image of the server in Kubernetes. Defaults to Forebay's image.
                    type: string
                    maxLength: 512
                    x-kubernetes-validations:
                    - rule: self.matches("^[^\\x00-\\x20\\x7f]+$")
                      message: expected a container image name
                  pod:
                    description: Metadata, placement and identity of the server's pod in Kubernetes. A change restarts the
                      pod.
                    type: object
                    properties:
                      labels:
                        description: Additional labels.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 63
                          pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                        maxProperties: 64
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches("^([a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$")
                            && !key.startsWith("forebay.dev/") && key != "app.kubernetes.io/name" && key != "app.kubernetes.io/instance"
                            && key != "app.kubernetes.io/component" && key != "app.kubernetes.io/part-of" && key != "app.kubernetes.io/managed-by"
                            && key != "statefulset.kubernetes.io/pod-name" && key != "apps.kubernetes.io/pod-index" && key
                            != "controller-revision-hash")
                          message: has an invalid or reserved key; use Kubernetes labels other than forebay.dev/*, app.kubernetes.io/name,
                            app.kubernetes.io/instance, app.kubernetes.io/component, app.kubernetes.io/part-of, app.kubernetes.io/managed-by,
                            statefulset.kubernetes.io/pod-name, apps.kubernetes.io/pod-index, controller-revision-hash
                      annotations:
                        description: Additional annotations.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 16384
                        maxProperties: 64
                        x-kubernetes-validations:
                        - rule: self.all(key, key.matches("^([a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$")
                            && !key.startsWith("forebay.dev/"))
                          message: has an invalid or reserved key; use Kubernetes annotations other than forebay.dev/*
                      nodeSelector:
                        description: Labels that a node must have.
                        type: object
                        additionalProperties:
                          type: string
                          maxLength: 63
                          pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                        maxProperties: 64
                      affinity:
                        description: Node affinity, pod affinity and pod anti-affinity, as in a Pod.
                        type: object
                        properties:
                          nodeAffinity:
                            description: Node affinity rules, as in a Pod.
                            type: object
                            properties:
                              requiredDuringSchedulingIgnoredDuringExecution:
                                description: Selector of the nodes that the pod must run on.
                                type: object
                                properties:
                                  nodeSelectorTerms:
                                    description: Node selector terms, of which at least one must match.
                                    type: array
                                    items:
                                      type: object
                                      properties:
                                        matchExpressions:
                                          description: Conditions that a node's labels must meet.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: Label key or field name.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: Relationship between the label or field and `values`.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                                - Gt
                                                - Lt
                                              values:
                                                description: The values to compare with.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 253
                                                maxItems: 1000
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                                || self.operator == 'DoesNotExist')
                                              message: must be empty for Exists and DoesNotExist, and set for the other operators
                                              fieldPath: .values
                                          maxItems: 64
                                          x-kubernetes-list-type: atomic
                                        matchFields:
                                          description: Conditions that a node's fields, such as `metadata.name`, must meet.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: Label key or field name.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: Relationship between the label or field and `values`.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                                - Gt
                                                - Lt
                                              values:
                                                description: The values to compare with.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 253
                                                maxItems: 1000
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                                || self.operator == 'DoesNotExist')
                                              message: must be empty for Exists and DoesNotExist, and set for the other operators
                                              fieldPath: .values
                                          maxItems: 64
                                          x-kubernetes-list-type: atomic
                                    maxItems: 1000
                                    minItems: 1
                                    x-kubernetes-list-type: atomic
                                required:
                                - nodeSelectorTerms
                              preferredDuringSchedulingIgnoredDuringExecution:
                                description: Nodes that the scheduler prefers for the pod.
                                type: array
                                items:
                                  type: object
                                  properties:
                                    weight:
                                      description: Weight of this node preference. The scheduler favors nodes with a higher
                                        total weight.
                                      type: integer
                                      minimum: 1
                                      maximum: 100
                                    preference:
                                      description: Selector of the preferred nodes.
                                      type: object
                                      properties:
                                        matchExpressions:
                                          description: Conditions that a node's labels must meet.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: Label key or field name.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: Relationship between the label or field and `values`.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                                - Gt
                                                - Lt
                                              values:
                                                description: The values to compare with.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 253
                                                maxItems: 1000
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                                || self.operator == 'DoesNotExist')
                                              message: must be empty for Exists and DoesNotExist, and set for the other operators
                                              fieldPath: .values
                                          maxItems: 64
                                          x-kubernetes-list-type: atomic
                                        matchFields:
                                          description: Conditions that a node's fields, such as `metadata.name`, must meet.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: Label key or field name.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: Relationship between the label or field and `values`.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                                - Gt
                                                - Lt
                                              values:
                                                description: The values to compare with.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 253
                                                maxItems: 1000
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                                || self.operator == 'DoesNotExist')
                                              message: must be empty for Exists and DoesNotExist, and set for the other operators
                                              fieldPath: .values
                                          maxItems: 64
                                          x-kubernetes-list-type: atomic
                                  required:
                                  - weight
                                  - preference
                                maxItems: 1000
                                x-kubernetes-list-type: atomic
                          podAffinity:
                            description: Pod affinity rules, as in a Pod.
                            type: object
                            properties:
                              requiredDuringSchedulingIgnoredDuringExecution:
                                description: Rules that a node must satisfy for the pod to be scheduled on it.
                                type: array
                                items:
                                  type: object
                                  properties:
                                    topologyKey:
                                      description: The node label that defines a domain.
                                      type: string
                                      maxLength: 317
                                    labelSelector:
                                      description: Selector of the pods that this term refers to.
                                      type: object
                                      properties:
                                        matchLabels:
                                          description: Labels that must have these values.
                                          type: object
                                          additionalProperties:
                                            type: string
                                            maxLength: 63
                                            pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                          maxProperties: 64
                                        matchExpressions:
                                          description: Conditions that an object's labels must meet.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: Label key.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: Relationship between the label and `values`.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                              values:
                                                description: The values to compare with.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 253
                                                maxItems: 1000
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                                || self.operator == 'DoesNotExist')
                                              message: must be empty for Exists and DoesNotExist, and set for the other operators
                                              fieldPath: .values
                                          maxItems: 64
                                          x-kubernetes-list-type: atomic
                                    namespaces:
                                      description: Names of the namespaces in which pods are selected.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 253
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      description: Selector of the namespaces in which pods are selected.
                                      type: object
                                      properties:
                                        matchLabels:
                                          description: Labels that must have these values.
                                          type: object
                                          additionalProperties:
                                            type: string
                                            maxLength: 63
                                            pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                          maxProperties: 64
                                        matchExpressions:
                                          description: Conditions that an object's labels must meet.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: Label key.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: Relationship between the label and `values`.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                              values:
                                                description: The values to compare with.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 253
                                                maxItems: 1000
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                                || self.operator == 'DoesNotExist')
                                              message: must be empty for Exists and DoesNotExist, and set for the other operators
                                              fieldPath: .values
                                          maxItems: 64
                                          x-kubernetes-list-type: atomic
                                    matchLabelKeys:
                                      description: Labels whose values must equal those of this pod.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 317
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      description: Labels whose values must differ from those of this pod.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 317
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                  required:
                                  - topologyKey
                                maxItems: 1000
                                x-kubernetes-list-type: atomic
                              preferredDuringSchedulingIgnoredDuringExecution:
                                description: Rules that the scheduler tries to satisfy, but may violate.
                                type: array
                                items:
                                  type: object
                                  properties:
                                    weight:
                                      description: Weight of this preference relative to the others.
                                      type: integer
                                      minimum: 1
                                      maximum: 100
                                    podAffinityTerm:
                                      description: Pods and topology domain that this preference refers to.
                                      type: object
                                      properties:
                                        topologyKey:
                                          description: The node label that defines a domain.
                                          type: string
                                          maxLength: 317
                                        labelSelector:
                                          description: Selector of the pods that this term refers to.
                                          type: object
                                          properties:
                                            matchLabels:
                                              description: Labels that must have these values.
                                              type: object
                                              additionalProperties:
                                                type: string
                                                maxLength: 63
                                                pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                              maxProperties: 64
                                            matchExpressions:
                                              description: Conditions that an object's labels must meet.
                                              type: array
                                              items:
                                                type: object
                                                properties:
                                                  key:
                                                    description: Label key.
                                                    type: string
                                                    maxLength: 317
                                                  operator:
                                                    description: Relationship between the label and `values`.
                                                    type: string
                                                    enum:
                                                    - In
                                                    - NotIn
                                                    - Exists
                                                    - DoesNotExist
                                                  values:
                                                    description: The values to compare with.
                                                    type: array
                                                    items:
                                                      type: string
                                                      maxLength: 253
                                                    maxItems: 1000
                                                    x-kubernetes-list-type: atomic
                                                required:
                                                - key
                                                - operator
                                                x-kubernetes-validations:
                                                - rule: (has(self.values) && self.values.size() > 0) != (self.operator ==
                                                    'Exists' || self.operator == 'DoesNotExist')
                                                  message: must be empty for Exists and DoesNotExist, and set for the other
                                                    operators
                                                  fieldPath: .values
                                              maxItems: 64
                                              x-kubernetes-list-type: atomic
                                        namespaces:
                                          description: Names of the namespaces in which pods are selected.
                                          type: array
                                          items:
                                            type: string
                                            maxLength: 253
                                          maxItems: 1000
                                          x-kubernetes-list-type: atomic
                                        namespaceSelector:
                                          description: Selector of the namespaces in which pods are selected.
                                          type: object
                                          properties:
                                            matchLabels:
                                              description: Labels that must have these values.
                                              type: object
                                              additionalProperties:
                                                type: string
                                                maxLength: 63
                                                pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                              maxProperties: 64
                                            matchExpressions:
                                              description: Conditions that an object's labels must meet.
                                              type: array
                                              items:
                                                type: object
                                                properties:
                                                  key:
                                                    description: Label key.
                                                    type: string
                                                    maxLength: 317
                                                  operator:
                                                    description: Relationship between the label and `values`.
                                                    type: string
                                                    enum:
                                                    - In
                                                    - NotIn
                                                    - Exists
                                                    - DoesNotExist
                                                  values:
                                                    description: The values to compare with.
                                                    type: array
                                                    items:
                                                      type: string
                                                      maxLength: 253
                                                    maxItems: 1000
                                                    x-kubernetes-list-type: atomic
                                                required:
                                                - key
                                                - operator
                                                x-kubernetes-validations:
                                                - rule: (has(self.values) && self.values.size() > 0) != (self.operator ==
                                                    'Exists' || self.operator == 'DoesNotExist')
                                                  message: must be empty for Exists and DoesNotExist, and set for the other
                                                    operators
                                                  fieldPath: .values
                                              maxItems: 64
                                              x-kubernetes-list-type: atomic
                                        matchLabelKeys:
                                          description: Labels whose values must equal those of this pod.
                                          type: array
                                          items:
                                            type: string
                                            maxLength: 317
                                          maxItems: 1000
                                          x-kubernetes-list-type: atomic
                                        mismatchLabelKeys:
                                          description: Labels whose values must differ from those of this pod.
                                          type: array
                                          items:
                                            type: string
                                            maxLength: 317
                                          maxItems: 1000
                                          x-kubernetes-list-type: atomic
                                      required:
                                      - topologyKey
                                  required:
                                  - weight
                                  - podAffinityTerm
                                maxItems: 1000
                                x-kubernetes-list-type: atomic
                          podAntiAffinity:
                            description: Pod anti-affinity rules, as in a Pod.
                            type: object
                            properties:
                              requiredDuringSchedulingIgnoredDuringExecution:
                                description: Rules that a node must satisfy for the pod to be scheduled on it.
                                type: array
                                items:
                                  type: object
                                  properties:
                                    topologyKey:
                                      description: The node label that defines a domain.
                                      type: string
                                      maxLength: 317
                                    labelSelector:
                                      description: Selector of the pods that this term refers to.
                                      type: object
                                      properties:
                                        matchLabels:
                                          description: Labels that must have these values.
                                          type: object
                                          additionalProperties:
                                            type: string
                                            maxLength: 63
                                            pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                          maxProperties: 64
                                        matchExpressions:
                                          description: Conditions that an object's labels must meet.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: Label key.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: Relationship between the label and `values`.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                              values:
                                                description: The values to compare with.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 253
                                                maxItems: 1000
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                                || self.operator == 'DoesNotExist')
                                              message: must be empty for Exists and DoesNotExist, and set for the other operators
                                              fieldPath: .values
                                          maxItems: 64
                                          x-kubernetes-list-type: atomic
                                    namespaces:
                                      description: Names of the namespaces in which pods are selected.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 253
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      description: Selector of the namespaces in which pods are selected.
                                      type: object
                                      properties:
                                        matchLabels:
                                          description: Labels that must have these values.
                                          type: object
                                          additionalProperties:
                                            type: string
                                            maxLength: 63
                                            pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                          maxProperties: 64
                                        matchExpressions:
                                          description: Conditions that an object's labels must meet.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: Label key.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: Relationship between the label and `values`.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                              values:
                                                description: The values to compare with.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 253
                                                maxItems: 1000
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                                || self.operator == 'DoesNotExist')
                                              message: must be empty for Exists and DoesNotExist, and set for the other operators
                                              fieldPath: .values
                                          maxItems: 64
                                          x-kubernetes-list-type: atomic
                                    matchLabelKeys:
                                      description: Labels whose values must equal those of this pod.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 317
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      description: Labels whose values must differ from those of this pod.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 317
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                  required:
                                  - topologyKey
                                maxItems: 1000
                                x-kubernetes-list-type: atomic
                              preferredDuringSchedulingIgnoredDuringExecution:
                                description: Rules that the scheduler tries to satisfy, but may violate.
                                type: array
                                items:
                                  type: object
                                  properties:
                                    weight:
                                      description: Weight of this preference relative to the others.
                                      type: integer
                                      minimum: 1
                                      maximum: 100
                                    podAffinityTerm:
                                      description: Pods and topology domain that this preference refers to.
                                      type: object
                                      properties:
                                        topologyKey:
                                          description: The node label that defines a domain.
                                          type: string
                                          maxLength: 317
                                        labelSelector:
                                          description: Selector of the pods that this term refers to.
                                          type: object
                                          properties:
                                            matchLabels:
                                              description: Labels that must have these values.
                                              type: object
                                              additionalProperties:
                                                type: string
                                                maxLength: 63
                                                pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                              maxProperties: 64
                                            matchExpressions:
                                              description: Conditions that an object's labels must meet.
                                              type: array
                                              items:
                                                type: object
                                                properties:
                                                  key:
                                                    description: Label key.
                                                    type: string
                                                    maxLength: 317
                                                  operator:
                                                    description: Relationship between the label and `values`.
                                                    type: string
                                                    enum:
                                                    - In
                                                    - NotIn
                                                    - Exists
                                                    - DoesNotExist
                                                  values:
                                                    description: The values to compare with.
                                                    type: array
                                                    items:
                                                      type: string
                                                      maxLength: 253
                                                    maxItems: 1000
                                                    x-kubernetes-list-type: atomic
                                                required:
                                                - key
                                                - operator
                                                x-kubernetes-validations:
                                                - rule: (has(self.values) && self.values.size() > 0) != (self.operator ==
                                                    'Exists' || self.operator == 'DoesNotExist')
                                                  message: must be empty for Exists and DoesNotExist, and set for the other
                                                    operators
                                                  fieldPath: .values
                                              maxItems: 64
                                              x-kubernetes-list-type: atomic
                                        namespaces:
                                          description: Names of the namespaces in which pods are selected.
                                          type: array
                                          items:
                                            type: string
                                            maxLength: 253
                                          maxItems: 1000
                                          x-kubernetes-list-type: atomic
                                        namespaceSelector:
                                          description: Selector of the namespaces in which pods are selected.
                                          type: object
                                          properties:
                                            matchLabels:
                                              description: Labels that must have these values.
                                              type: object
                                              additionalProperties:
                                                type: string
                                                maxLength: 63
                                                pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                              maxProperties: 64
                                            matchExpressions:
                                              description: Conditions that an object's labels must meet.
                                              type: array
                                              items:
                                                type: object
                                                properties:
                                                  key:
                                                    description: Label key.
                                                    type: string
                                                    maxLength: 317
                                                  operator:
                                                    description: Relationship between the label and `values`.
                                                    type: string
                                                    enum:
                                                    - In
                                                    - NotIn
                                                    - Exists
                                                    - DoesNotExist
                                                  values:
                                                    description: The values to compare with.
                                                    type: array
                                                    items:
                                                      type: string
                                                      maxLength: 253
                                                    maxItems: 1000
                                                    x-kubernetes-list-type: atomic
                                                required:
                                                - key
                                                - operator
                                                x-kubernetes-validations:
                                                - rule: (has(self.values) && self.values.size() > 0) != (self.operator ==
                                                    'Exists' || self.operator == 'DoesNotExist')
                                                  message: must be empty for Exists and DoesNotExist, and set for the other
                                                    operators
                                                  fieldPath: .values
                                              maxItems: 64
                                              x-kubernetes-list-type: atomic
                                        matchLabelKeys:
                                          description: Labels whose values must equal those of this pod.
                                          type: array
                                          items:
                                            type: string
                                            maxLength: 317
                                          maxItems: 1000
                                          x-kubernetes-list-type: atomic
                                        mismatchLabelKeys:
                                          description: Labels whose values must differ from those of this pod.
                                          type: array
                                          items:
                                            type: string
                                            maxLength: 317
                                          maxItems: 1000
                                          x-kubernetes-list-type: atomic
                                      required:
                                      - topologyKey
                                  required:
                                  - weight
                                  - podAffinityTerm
                                maxItems: 1000
                                x-kubernetes-list-type: atomic
                      tolerations:
                        description: Tolerations, as in a Pod.
                        type: array
                        items:
                          type: object
                          properties:
                            key:
                              description: 'Key of the node taint to tolerate. Default: any.'
                              type: string
                              maxLength: 317
                            operator:
                              description: 'Relationship between the taint''s value and `value`. Default: `Equal`.'
                              type: string
                              enum:
                              - Equal
                              - Exists
                            value:
                              description: The value of the taint.
                              type: string
                              maxLength: 253
                            effect:
                              description: 'The effect of the taint. Default: any.'
                              type: string
                              enum:
                              - ''
                              - NoSchedule
                              - PreferNoSchedule
                              - NoExecute
                            tolerationSeconds:
                              description: 'Time for which the pod stays on a node with a `NoExecute` taint. Default: forever.'
                              type: integer
                              minimum: 0
                              maximum: 2147483647
                          x-kubernetes-validations:
                          - rule: 'self.?operator.orValue('''') == ''Exists'' ? self.?value.orValue('''') == '''' : self.?key.orValue('''')
                              != '''''
                            message: must be Exists without a key, and Equal with a value
                            fieldPath: .operator
                          - rule: '!has(self.tolerationSeconds) || self.?effect.orValue('''') == ''NoExecute'''
                            message: needs the effect NoExecute
                            fieldPath: .tolerationSeconds
                        maxItems: 1000
                        x-kubernetes-list-type: atomic
                      topologySpreadConstraints:
                        description: Topology spread constraints, as in a Pod. A constraint without `labelSelector` counts
                          the pods of this resource.
                        type: array
                        items:
                          type: object
                          properties:
                            maxSkew:
                              description: Maximum allowed difference between the pod counts of two topology domains, such
                                as zones.
                              type: integer
                              minimum: 1
                              maximum: 2147483647
                            topologyKey:
                              description: The node label that defines a domain.
                              type: string
                              maxLength: 317
                            whenUnsatisfiable:
                              description: Action when scheduling a pod would exceed `maxSkew`.
                              type: string
                              enum:
                              - DoNotSchedule
                              - ScheduleAnyway
                            labelSelector:
                              description: 'The pods to count. Default: those of this resource.'
                              type: object
                              properties:
                                matchLabels:
                                  description: Labels that must have these values.
                                  type: object
                                  additionalProperties:
                                    type: string
                                    maxLength: 63
                                    pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                  maxProperties: 64
                                matchExpressions:
                                  description: Conditions that an object's labels must meet.
                                  type: array
                                  items:
                                    type: object
                                    properties:
                                      key:
                                        description: Label key.
                                        type: string
                                        maxLength: 317
                                      operator:
                                        description: Relationship between the label and `values`.
                                        type: string
                                        enum:
                                        - In
                                        - NotIn
                                        - Exists
                                        - DoesNotExist
                                      values:
                                        description: The values to compare with.
                                        type: array
                                        items:
                                          type: string
                                          maxLength: 253
                                        maxItems: 1000
                                        x-kubernetes-list-type: atomic
                                    required:
                                    - key
                                    - operator
                                    x-kubernetes-validations:
                                    - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists' ||
                                        self.operator == 'DoesNotExist')
                                      message: must be empty for Exists and DoesNotExist, and set for the other operators
                                      fieldPath: .values
                                  maxItems: 64
                                  x-kubernetes-list-type: atomic
                            matchLabelKeys:
                              description: Labels whose values must equal those of this pod.
                              type: array
                              items:
                                type: string
                                maxLength: 317
                              maxItems: 1000
                              x-kubernetes-list-type: atomic
                            minDomains:
                              description: Minimum number of topology domains, such as zones, to spread the pods over.
                              type: integer
                              minimum: 1
                              maximum: 2147483647
                            nodeAffinityPolicy:
                              description: Whether only nodes that match the pod's node affinity count.
                              type: string
                              enum:
                              - Honor
                              - Ignore
                            nodeTaintsPolicy:
                              description: Whether only nodes whose taints the pod tolerates count.
                              type: string
                              enum:
                              - Honor
                              - Ignore
                          required:
                          - maxSkew
                          - topologyKey
                          - whenUnsatisfiable
                        maxItems: 1000
                        x-kubernetes-list-type: atomic
                      priorityClassName:
                        description: Name of the pods' PriorityClass.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                          message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or
                            digit
                      securityContext:
                        description: User and group IDs of the pods, instead of the default 10001. With `{}`, the platform
                          assigns the IDs, as OpenShift requires.
                        type: object
                        properties:
                          runAsUser:
                            description: The user ID; root is not allowed.
                            type: integer
                            minimum: 1
                            maximum: 2147483647
                          runAsGroup:
                            description: The primary group ID.
                            type: integer
                            minimum: 0
                            maximum: 2147483647
                          fsGroup:
                            description: The group that owns the volumes.
                            type: integer
                            minimum: 0
                            maximum: 2147483647
                          supplementalGroups:
                            description: Additional groups.
                            type: array
                            items:
                              type: integer
                              minimum: 0
                              maximum: 2147483647
                            maxItems: 1000
                            x-kubernetes-list-type: atomic
                      resources:
                        description: Requests and limits. Each amount replaces the chart's default.
                        type: object
                        properties:
                          requests:
                            description: Amounts that the scheduler reserves.
                            type: object
                            properties:
                              cpu:
                                description: CPU time.
                                anyOf:
                                - type: integer
                                - type: string
                                x-kubernetes-int-or-string: true
                                maxLength: 40
                                pattern: ^([0-9]{1,7}m|[0-9]{1,4}(\.[0-9]{1,3})?)$
                                x-kubernetes-validations:
                                - rule: 'type(self) == int ? self > 0 && self <= 1024 : isQuantity(self) && quantity(self).isGreaterThan(quantity(''0''))
                                    && !quantity(self).isGreaterThan(quantity(''1024''))'
                                  message: expected 1m to 1024 cores, e.g. 250m, "1.5" or 2
                              memory:
                                description: Amount of memory. It cannot be set for a resource that has its own memory field,
                                  such as a Store's `memory.limit`.
                                anyOf:
                                - type: integer
                                - type: string
                                x-kubernetes-int-or-string: true
                                maxLength: 40
                                pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                                x-kubernetes-validations:
                                - rule: 'type(self) == int ? self >= 134217728 && self <= 1099511627776 : [quantity(self.replace(''KB'',
                                    ''k'').replace(''B'', ''''))].all(size, !size.isLessThan(quantity(''134217728'')) && !size.isGreaterThan(quantity(''1099511627776'')))'
                                  message: expected 128MiB to 1TiB, as a number with a unit, e.g. 10MB or 16MiB
                          limits:
                            description: Amounts that the container cannot exceed.
                            type: object
                            properties:
                              cpu:
                                description: CPU time.
                                anyOf:
                                - type: integer
                                - type: string
                                x-kubernetes-int-or-string: true
                                maxLength: 40
                                pattern: ^([0-9]{1,7}m|[0-9]{1,4}(\.[0-9]{1,3})?)$
                                x-kubernetes-validations:
                                - rule: 'type(self) == int ? self > 0 && self <= 1024 : isQuantity(self) && quantity(self).isGreaterThan(quantity(''0''))
                                    && !quantity(self).isGreaterThan(quantity(''1024''))'
                                  message: expected 1m to 1024 cores, e.g. 250m, "1.5" or 2
                              memory:
                                description: Amount of memory. It cannot be set for a resource that has its own memory field,
                                  such as a Store's `memory.limit`.
                                anyOf:
                                - type: integer
                                - type: string
                                x-kubernetes-int-or-string: true
                                maxLength: 40
                                pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                                x-kubernetes-validations:
                                - rule: 'type(self) == int ? self >= 134217728 && self <= 1099511627776 : [quantity(self.replace(''KB'',
                                    ''k'').replace(''B'', ''''))].all(size, !size.isLessThan(quantity(''134217728'')) && !size.isGreaterThan(quantity(''1099511627776'')))'
                                  message: expected 128MiB to 1TiB, as a number with a unit, e.g. 10MB or 16MiB
                        x-kubernetes-validations:
                        - rule: '!(has(self.requests) && has(self.requests.cpu) && has(self.limits) && has(self.limits.cpu)
                            && (type(self.requests.cpu) == int || isQuantity(self.requests.cpu)) && (type(self.limits.cpu)
                            == int || isQuantity(self.limits.cpu))) || (type(self.requests.cpu) == int ? quantity(''0'').add(self.requests.cpu)
                            : quantity(self.requests.cpu)).compareTo((type(self.limits.cpu) == int ? quantity(''0'').add(self.limits.cpu)
                            : quantity(self.limits.cpu))) <= 0'
                          message: must not exceed limits.cpu; lower it or raise limits.cpu
                          fieldPath: .requests.cpu
                        - rule: '!(has(self.requests) && has(self.requests.memory) && has(self.limits) && has(self.limits.memory)
                            && (type(self.requests.memory) == int || isQuantity(self.requests.memory.replace(''KB'', ''k'').replace(''B'',
                            ''''))) && (type(self.limits.memory) == int || isQuantity(self.limits.memory.replace(''KB'', ''k'').replace(''B'',
                            '''')))) || (type(self.requests.memory) == int ? quantity(''0'').add(self.requests.memory) : quantity(self.requests.memory.replace(''KB'',
                            ''k'').replace(''B'', ''''))).compareTo((type(self.limits.memory) == int ? quantity(''0'').add(self.limits.memory)
                            : quantity(self.limits.memory.replace(''KB'', ''k'').replace(''B'', '''')))) <= 0'
                          message: must not exceed limits.memory; lower it or raise limits.memory
                          fieldPath: .requests.memory
                      serviceAccountName:
                        description: An existing ServiceAccount to run as, e.g. one with a cloud role.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                          message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or
                            digit
                      env:
                        description: Additional environment variables. Those that the operator sets take precedence.
                        type: array
                        items:
                          type: object
                          properties:
                            name:
                              description: Name of the variable.
                              type: string
                              maxLength: 128
                              x-kubernetes-validations:
                              - rule: self.matches("^[A-Za-z_][A-Za-z0-9_]*$")
                                message: expected a variable name, e.g. HTTPS_PROXY
                            value:
                              description: Value of the variable, as in a Pod.
                              type: string
                              maxLength: 4096
                              x-kubernetes-validations:
                              - rule: self.matches("^.*$")
                                message: expected one line of text
                              default: ''
                          required:
                          - name
                        maxItems: 32
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - name
                      caFrom:
                        description: CAs to trust in addition to those in the container image. They verify object storage,
                          trackers and NNTP peers, and are read when a pod starts.
                        type: object
                        properties:
                          secretRef:
                            description: A Secret with the certificates.
                            type: object
                            properties:
                              name:
                                description: Name of the Secret or ConfigMap.
                                type: string
                                maxLength: 253
                                x-kubernetes-validations:
                                - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                                  message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter
                                    or digit
                              key:
                                description: Key that contains the PEM certificates.
                                type: string
                                maxLength: 253
                                x-kubernetes-validations:
                                - rule: self.matches("^[-._a-zA-Z0-9]+$")
                                  message: expected letters, digits, '-', '_' and '.'
                                default: ca.crt
                            required:
                            - name
                          configMapRef:
                            description: A ConfigMap with the certificates.
                            type: object
                            properties:
                              name:
                                description: Name of the Secret or ConfigMap.
                                type: string
                                maxLength: 253
                                x-kubernetes-validations:
                                - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                                  message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter
                                    or digit
                              key:
                                description: Key that contains the PEM certificates.
                                type: string
                                maxLength: 253
                                x-kubernetes-validations:
                                - rule: self.matches("^[-._a-zA-Z0-9]+$")
                                  message: expected letters, digits, '-', '_' and '.'
                                default: ca.crt
                            required:
                            - name
                        x-kubernetes-validations:
                        - rule: (has(self.secretRef)) || (has(self.configMapRef))
                          message: is required; set one of secretRef or configMapRef
                          reason: FieldValueRequired
                          fieldPath: .secretRef
                        - rule: '!(has(self.secretRef) && has(self.configMapRef))'
                          message: cannot be set together with secretRef; remove one of them
                          reason: FieldValueForbidden
                          fieldPath: .configMapRef
                    x-kubernetes-validations:
                    - rule: '!has(self.nodeSelector) || self.nodeSelector.all(key, key.matches(''^([a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$''))'
                      message: must have label keys, e.g. example.com/pool
                      fieldPath: .nodeSelector
                  tls:
                    description: 'Whether services and jobs connect with TLS in Kubernetes, where the operator issues the
                      certificate. A change restarts the server and its services, in an order that keeps the backlogs. Default:
                      true.'
                    type: boolean
                x-kubernetes-validations:
                - rule: '!self.?pod.?resources.?requests.?memory.hasValue() && !self.?pod.?resources.?limits.?memory.hasValue()'
                  message: cannot set memory; use spec.managed.memory
                  fieldPath: .pod.resources
                - rule: '!self.?pod.?caFrom.hasValue()'
                  message: cannot be set, since Valkey calls no server
                  fieldPath: .pod.caFrom
              durability:
                description: 'When a write to Redis counts as complete. With `always`, a service waits until Redis has synced
                  each write to disk. Your own server then needs `appendfsync always`. With `everysec`, a service waits only
                  for the reply of Redis. A power loss can then lose the last second of entries. An Outfeed queues them again
                  from its disk, but other services lose them, also from a durable subscription. Default: `everysec` with
                  `persistence: optional`, and otherwise `always` for a managed server. With your own server, a durable subscription
                  confirms samples when they are on disk, and no other write waits for the disk.'
                type: string
                enum:
                - everysec
                - always
              persistence:
                description: Whether the server must keep an append-only file. Set it to `optional` to accept a server without
                  one, such as a hosted Redis. If that server restarts, an Outfeed rebuilds its backlogs from disk, but other
                  services lose what was stored only there.
                type: string
                enum:
                - required
                - optional
                default: required
              tls:
                description: A private CA and a client certificate. Requires a URL whose scheme starts with `rediss`.
                type: object
                properties:
                  authoritiesFrom:
                    description: CA bundle used to verify the servers, in addition to the system trust store.
                    type: object
                    properties:
                      secretRef:
                        description: Secret key that contains the PEM data.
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
                  client:
                    description: 'The certificate that services and jobs present. Default: none.'
                    type: object
                    properties:
                      certificateFrom:
                        description: The certificate, followed by any intermediate certificates.
                        type: object
                        properties:
                          secretRef:
                            description: Secret key that contains the PEM data.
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
                      keyFrom:
                        description: Unencrypted private key of the certificate.
                        type: object
                        properties:
                          secretRef:
                            description: Secret key that contains the PEM data.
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
                    required:
                    - certificateFrom
                    - keyFrom
              purgePod:
                description: Pod settings of the Kubernetes Job that removes a deleted service's keys from Redis. If omitted,
                  the Job takes its labels, annotations, identity and resources from `managed.pod`. The Helm chart's values
                  under `service` supply the rest.
                type: object
                properties:
                  labels:
                    description: Additional labels.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 63
                      pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                    maxProperties: 64
                    x-kubernetes-validations:
                    - rule: self.all(key, key.matches("^([a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$")
                        && !key.startsWith("forebay.dev/") && key != "app.kubernetes.io/name" && key != "app.kubernetes.io/instance"
                        && key != "app.kubernetes.io/component" && key != "app.kubernetes.io/part-of" && key != "app.kubernetes.io/managed-by"
                        && key != "statefulset.kubernetes.io/pod-name" && key != "apps.kubernetes.io/pod-index" && key !=
                        "controller-revision-hash")
                      message: has an invalid or reserved key; use Kubernetes labels other than forebay.dev/*, app.kubernetes.io/name,
                        app.kubernetes.io/instance, app.kubernetes.io/component, app.kubernetes.io/part-of, app.kubernetes.io/managed-by,
                        statefulset.kubernetes.io/pod-name, apps.kubernetes.io/pod-index, controller-revision-hash
                  annotations:
                    description: Additional annotations.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 16384
                    maxProperties: 64
                    x-kubernetes-validations:
                    - rule: self.all(key, key.matches("^([a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$")
                        && !key.startsWith("forebay.dev/"))
                      message: has an invalid or reserved key; use Kubernetes annotations other than forebay.dev/*
                  nodeSelector:
                    description: Labels that a node must have.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 63
                      pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                    maxProperties: 64
                  affinity:
                    description: Node affinity, pod affinity and pod anti-affinity, as in a Pod.
                    type: object
                    properties:
                      nodeAffinity:
                        description: Node affinity rules, as in a Pod.
                        type: object
                        properties:
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: Selector of the nodes that the pod must run on.
                            type: object
                            properties:
                              nodeSelectorTerms:
                                description: Node selector terms, of which at least one must match.
                                type: array
                                items:
                                  type: object
                                  properties:
                                    matchExpressions:
                                      description: Conditions that a node's labels must meet.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: Label key or field name.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: Relationship between the label or field and `values`.
                                            type: string
                                            enum:
                                            - In
                                            - NotIn
                                            - Exists
                                            - DoesNotExist
                                            - Gt
                                            - Lt
                                          values:
                                            description: The values to compare with.
                                            type: array
                                            items:
                                              type: string
                                              maxLength: 253
                                            maxItems: 1000
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        x-kubernetes-validations:
                                        - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                            || self.operator == 'DoesNotExist')
                                          message: must be empty for Exists and DoesNotExist, and set for the other operators
                                          fieldPath: .values
                                      maxItems: 64
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      description: Conditions that a node's fields, such as `metadata.name`, must meet.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: Label key or field name.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: Relationship between the label or field and `values`.
                                            type: string
                                            enum:
                                            - In
                                            - NotIn
                                            - Exists
                                            - DoesNotExist
                                            - Gt
                                            - Lt
                                          values:
                                            description: The values to compare with.
                                            type: array
                                            items:
                                              type: string
                                              maxLength: 253
                                            maxItems: 1000
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        x-kubernetes-validations:
                                        - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                            || self.operator == 'DoesNotExist')
                                          message: must be empty for Exists and DoesNotExist, and set for the other operators
                                          fieldPath: .values
                                      maxItems: 64
                                      x-kubernetes-list-type: atomic
                                maxItems: 1000
                                minItems: 1
                                x-kubernetes-list-type: atomic
                            required:
                            - nodeSelectorTerms
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: Nodes that the scheduler prefers for the pod.
                            type: array
                            items:
                              type: object
                              properties:
                                weight:
                                  description: Weight of this node preference. The scheduler favors nodes with a higher total
                                    weight.
                                  type: integer
                                  minimum: 1
                                  maximum: 100
                                preference:
                                  description: Selector of the preferred nodes.
                                  type: object
                                  properties:
                                    matchExpressions:
                                      description: Conditions that a node's labels must meet.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: Label key or field name.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: Relationship between the label or field and `values`.
                                            type: string
                                            enum:
                                            - In
                                            - NotIn
                                            - Exists
                                            - DoesNotExist
                                            - Gt
                                            - Lt
                                          values:
                                            description: The values to compare with.
                                            type: array
                                            items:
                                              type: string
                                              maxLength: 253
                                            maxItems: 1000
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        x-kubernetes-validations:
                                        - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                            || self.operator == 'DoesNotExist')
                                          message: must be empty for Exists and DoesNotExist, and set for the other operators
                                          fieldPath: .values
                                      maxItems: 64
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      description: Conditions that a node's fields, such as `metadata.name`, must meet.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: Label key or field name.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: Relationship between the label or field and `values`.
                                            type: string
                                            enum:
                                            - In
                                            - NotIn
                                            - Exists
                                            - DoesNotExist
                                            - Gt
                                            - Lt
                                          values:
                                            description: The values to compare with.
                                            type: array
                                            items:
                                              type: string
                                              maxLength: 253
                                            maxItems: 1000
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        x-kubernetes-validations:
                                        - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                            || self.operator == 'DoesNotExist')
                                          message: must be empty for Exists and DoesNotExist, and set for the other operators
                                          fieldPath: .values
                                      maxItems: 64
                                      x-kubernetes-list-type: atomic
                              required:
                              - weight
                              - preference
                            maxItems: 1000
                            x-kubernetes-list-type: atomic
                      podAffinity:
                        description: Pod affinity rules, as in a Pod.
                        type: object
                        properties:
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: Rules that a node must satisfy for the pod to be scheduled on it.
                            type: array
                            items:
                              type: object
                              properties:
                                topologyKey:
                                  description: The node label that defines a domain.
                                  type: string
                                  maxLength: 317
                                labelSelector:
                                  description: Selector of the pods that this term refers to.
                                  type: object
                                  properties:
                                    matchLabels:
                                      description: Labels that must have these values.
                                      type: object
                                      additionalProperties:
                                        type: string
                                        maxLength: 63
                                        pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                      maxProperties: 64
                                    matchExpressions:
                                      description: Conditions that an object's labels must meet.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: Label key.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: Relationship between the label and `values`.
                                            type: string
                                            enum:
                                            - In
                                            - NotIn
                                            - Exists
                                            - DoesNotExist
                                          values:
                                            description: The values to compare with.
                                            type: array
                                            items:
                                              type: string
                                              maxLength: 253
                                            maxItems: 1000
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        x-kubernetes-validations:
                                        - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                            || self.operator == 'DoesNotExist')
                                          message: must be empty for Exists and DoesNotExist, and set for the other operators
                                          fieldPath: .values
                                      maxItems: 64
                                      x-kubernetes-list-type: atomic
                                namespaces:
                                  description: Names of the namespaces in which pods are selected.
                                  type: array
                                  items:
                                    type: string
                                    maxLength: 253
                                  maxItems: 1000
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  description: Selector of the namespaces in which pods are selected.
                                  type: object
                                  properties:
                                    matchLabels:
                                      description: Labels that must have these values.
                                      type: object
                                      additionalProperties:
                                        type: string
                                        maxLength: 63
                                        pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                      maxProperties: 64
                                    matchExpressions:
                                      description: Conditions that an object's labels must meet.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: Label key.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: Relationship between the label and `values`.
                                            type: string
                                            enum:
                                            - In
                                            - NotIn
                                            - Exists
                                            - DoesNotExist
                                          values:
                                            description: The values to compare with.
                                            type: array
                                            items:
                                              type: string
                                              maxLength: 253
                                            maxItems: 1000
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        x-kubernetes-validations:
                                        - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                            || self.operator == 'DoesNotExist')
                                          message: must be empty for Exists and DoesNotExist, and set for the other operators
                                          fieldPath: .values
                                      maxItems: 64
                                      x-kubernetes-list-type: atomic
                                matchLabelKeys:
                                  description: Labels whose values must equal those of this pod.
                                  type: array
                                  items:
                                    type: string
                                    maxLength: 317
                                  maxItems: 1000
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  description: Labels whose values must differ from those of this pod.
                                  type: array
                                  items:
                                    type: string
                                    maxLength: 317
                                  maxItems: 1000
                                  x-kubernetes-list-type: atomic
                              required:
                              - topologyKey
                            maxItems: 1000
                            x-kubernetes-list-type: atomic
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: Rules that the scheduler tries to satisfy, but may violate.
                            type: array
                            items:
                              type: object
                              properties:
                                weight:
                                  description: Weight of this preference relative to the others.
                                  type: integer
                                  minimum: 1
                                  maximum: 100
                                podAffinityTerm:
                                  description: Pods and topology domain that this preference refers to.
                                  type: object
                                  properties:
                                    topologyKey:
                                      description: The node label that defines a domain.
                                      type: string
                                      maxLength: 317
                                    labelSelector:
                                      description: Selector of the pods that this term refers to.
                                      type: object
                                      properties:
                                        matchLabels:
                                          description: Labels that must have these values.
                                          type: object
                                          additionalProperties:
                                            type: string
                                            maxLength: 63
                                            pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                          maxProperties: 64
                                        matchExpressions:
                                          description: Conditions that an object's labels must meet.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: Label key.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: Relationship between the label and `values`.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                              values:
                                                description: The values to compare with.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 253
                                                maxItems: 1000
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                                || self.operator == 'DoesNotExist')
                                              message: must be empty for Exists and DoesNotExist, and set for the other operators
                                              fieldPath: .values
                                          maxItems: 64
                                          x-kubernetes-list-type: atomic
                                    namespaces:
                                      description: Names of the namespaces in which pods are selected.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 253
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      description: Selector of the namespaces in which pods are selected.
                                      type: object
                                      properties:
                                        matchLabels:
                                          description: Labels that must have these values.
                                          type: object
                                          additionalProperties:
                                            type: string
                                            maxLength: 63
                                            pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                          maxProperties: 64
                                        matchExpressions:
                                          description: Conditions that an object's labels must meet.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: Label key.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: Relationship between the label and `values`.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                              values:
                                                description: The values to compare with.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 253
                                                maxItems: 1000
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                                || self.operator == 'DoesNotExist')
                                              message: must be empty for Exists and DoesNotExist, and set for the other operators
                                              fieldPath: .values
                                          maxItems: 64
                                          x-kubernetes-list-type: atomic
                                    matchLabelKeys:
                                      description: Labels whose values must equal those of this pod.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 317
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      description: Labels whose values must differ from those of this pod.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 317
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                  required:
                                  - topologyKey
                              required:
                              - weight
                              - podAffinityTerm
                            maxItems: 1000
                            x-kubernetes-list-type: atomic
                      podAntiAffinity:
                        description: Pod anti-affinity rules, as in a Pod.
                        type: object
                        properties:
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: Rules that a node must satisfy for the pod to be scheduled on it.
                            type: array
                            items:
                              type: object
                              properties:
                                topologyKey:
                                  description: The node label that defines a domain.
                                  type: string
                                  maxLength: 317
                                labelSelector:
                                  description: Selector of the pods that this term refers to.
                                  type: object
                                  properties:
                                    matchLabels:
                                      description: Labels that must have these values.
                                      type: object
                                      additionalProperties:
                                        type: string
                                        maxLength: 63
                                        pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                      maxProperties: 64
                                    matchExpressions:
                                      description: Conditions that an object's labels must meet.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: Label key.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: Relationship between the label and `values`.
                                            type: string
                                            enum:
                                            - In
                                            - NotIn
                                            - Exists
                                            - DoesNotExist
                                          values:
                                            description: The values to compare with.
                                            type: array
                                            items:
                                              type: string
                                              maxLength: 253
                                            maxItems: 1000
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        x-kubernetes-validations:
                                        - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                            || self.operator == 'DoesNotExist')
                                          message: must be empty for Exists and DoesNotExist, and set for the other operators
                                          fieldPath: .values
                                      maxItems: 64
                                      x-kubernetes-list-type: atomic
                                namespaces:
                                  description: Names of the namespaces in which pods are selected.
                                  type: array
                                  items:
                                    type: string
                                    maxLength: 253
                                  maxItems: 1000
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  description: Selector of the namespaces in which pods are selected.
                                  type: object
                                  properties:
                                    matchLabels:
                                      description: Labels that must have these values.
                                      type: object
                                      additionalProperties:
                                        type: string
                                        maxLength: 63
                                        pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                      maxProperties: 64
                                    matchExpressions:
                                      description: Conditions that an object's labels must meet.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: Label key.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: Relationship between the label and `values`.
                                            type: string
                                            enum:
                                            - In
                                            - NotIn
                                            - Exists
                                            - DoesNotExist
                                          values:
                                            description: The values to compare with.
                                            type: array
                                            items:
                                              type: string
                                              maxLength: 253
                                            maxItems: 1000
                                            x-kubernetes-list-type: atomic
                                        required:
                                        - key
                                        - operator
                                        x-kubernetes-validations:
                                        - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                            || self.operator == 'DoesNotExist')
                                          message: must be empty for Exists and DoesNotExist, and set for the other operators
                                          fieldPath: .values
                                      maxItems: 64
                                      x-kubernetes-list-type: atomic
                                matchLabelKeys:
                                  description: Labels whose values must equal those of this pod.
                                  type: array
                                  items:
                                    type: string
                                    maxLength: 317
                                  maxItems: 1000
                                  x-kubernetes-list-type: atomic
                                mismatchLabelKeys:
                                  description: Labels whose values must differ from those of this pod.
                                  type: array
                                  items:
                                    type: string
                                    maxLength: 317
                                  maxItems: 1000
                                  x-kubernetes-list-type: atomic
                              required:
                              - topologyKey
                            maxItems: 1000
                            x-kubernetes-list-type: atomic
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: Rules that the scheduler tries to satisfy, but may violate.
                            type: array
                            items:
                              type: object
                              properties:
                                weight:
                                  description: Weight of this preference relative to the others.
                                  type: integer
                                  minimum: 1
                                  maximum: 100
                                podAffinityTerm:
                                  description: Pods and topology domain that this preference refers to.
                                  type: object
                                  properties:
                                    topologyKey:
                                      description: The node label that defines a domain.
                                      type: string
                                      maxLength: 317
                                    labelSelector:
                                      description: Selector of the pods that this term refers to.
                                      type: object
                                      properties:
                                        matchLabels:
                                          description: Labels that must have these values.
                                          type: object
                                          additionalProperties:
                                            type: string
                                            maxLength: 63
                                            pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                          maxProperties: 64
                                        matchExpressions:
                                          description: Conditions that an object's labels must meet.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: Label key.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: Relationship between the label and `values`.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                              values:
                                                description: The values to compare with.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 253
                                                maxItems: 1000
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                                || self.operator == 'DoesNotExist')
                                              message: must be empty for Exists and DoesNotExist, and set for the other operators
                                              fieldPath: .values
                                          maxItems: 64
                                          x-kubernetes-list-type: atomic
                                    namespaces:
                                      description: Names of the namespaces in which pods are selected.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 253
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      description: Selector of the namespaces in which pods are selected.
                                      type: object
                                      properties:
                                        matchLabels:
                                          description: Labels that must have these values.
                                          type: object
                                          additionalProperties:
                                            type: string
                                            maxLength: 63
                                            pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                                          maxProperties: 64
                                        matchExpressions:
                                          description: Conditions that an object's labels must meet.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: Label key.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: Relationship between the label and `values`.
                                                type: string
                                                enum:
                                                - In
                                                - NotIn
                                                - Exists
                                                - DoesNotExist
                                              values:
                                                description: The values to compare with.
                                                type: array
                                                items:
                                                  type: string
                                                  maxLength: 253
                                                maxItems: 1000
                                                x-kubernetes-list-type: atomic
                                            required:
                                            - key
                                            - operator
                                            x-kubernetes-validations:
                                            - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists'
                                                || self.operator == 'DoesNotExist')
                                              message: must be empty for Exists and DoesNotExist, and set for the other operators
                                              fieldPath: .values
                                          maxItems: 64
                                          x-kubernetes-list-type: atomic
                                    matchLabelKeys:
                                      description: Labels whose values must equal those of this pod.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 317
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                    mismatchLabelKeys:
                                      description: Labels whose values must differ from those of this pod.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 317
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                  required:
                                  - topologyKey
                              required:
                              - weight
                              - podAffinityTerm
                            maxItems: 1000
                            x-kubernetes-list-type: atomic
                  tolerations:
                    description: Tolerations, as in a Pod.
                    type: array
                    items:
                      type: object
                      properties:
                        key:
                          description: 'Key of the node taint to tolerate. Default: any.'
                          type: string
                          maxLength: 317
                        operator:
                          description: 'Relationship between the taint''s value and `value`. Default: `Equal`.'
                          type: string
                          enum:
                          - Equal
                          - Exists
                        value:
                          description: The value of the taint.
                          type: string
                          maxLength: 253
                        effect:
                          description: 'The effect of the taint. Default: any.'
                          type: string
                          enum:
                          - ''
                          - NoSchedule
                          - PreferNoSchedule
                          - NoExecute
                        tolerationSeconds:
                          description: 'Time for which the pod stays on a node with a `NoExecute` taint. Default: forever.'
                          type: integer
                          minimum: 0
                          maximum: 2147483647
                      x-kubernetes-validations:
                      - rule: 'self.?operator.orValue('''') == ''Exists'' ? self.?value.orValue('''') == '''' : self.?key.orValue('''')
                          != '''''
                        message: must be Exists without a key, and Equal with a value
                        fieldPath: .operator
                      - rule: '!has(self.tolerationSeconds) || self.?effect.orValue('''') == ''NoExecute'''
                        message: needs the effect NoExecute
                        fieldPath: .tolerationSeconds
                    maxItems: 1000
                    x-kubernetes-list-type: atomic
                  topologySpreadConstraints:
                    description: Topology spread constraints, as in a Pod. A constraint without `labelSelector` counts the
                      pods of this resource.
                    type: array
                    items:
                      type: object
                      properties:
                        maxSkew:
                          description: Maximum allowed difference between the pod counts of two topology domains, such as
                            zones.
                          type: integer
                          minimum: 1
                          maximum: 2147483647
                        topologyKey:
                          description: The node label that defines a domain.
                          type: string
                          maxLength: 317
                        whenUnsatisfiable:
                          description: Action when scheduling a pod would exceed `maxSkew`.
                          type: string
                          enum:
                          - DoNotSchedule
                          - ScheduleAnyway
                        labelSelector:
                          description: 'The pods to count. Default: those of this resource.'
                          type: object
                          properties:
                            matchLabels:
                              description: Labels that must have these values.
                              type: object
                              additionalProperties:
                                type: string
                                maxLength: 63
                                pattern: ^([A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?)?$
                              maxProperties: 64
                            matchExpressions:
                              description: Conditions that an object's labels must meet.
                              type: array
                              items:
                                type: object
                                properties:
                                  key:
                                    description: Label key.
                                    type: string
                                    maxLength: 317
                                  operator:
                                    description: Relationship between the label and `values`.
                                    type: string
                                    enum:
                                    - In
                                    - NotIn
                                    - Exists
                                    - DoesNotExist
                                  values:
                                    description: The values to compare with.
                                    type: array
                                    items:
                                      type: string
                                      maxLength: 253
                                    maxItems: 1000
                                    x-kubernetes-list-type: atomic
                                required:
                                - key
                                - operator
                                x-kubernetes-validations:
                                - rule: (has(self.values) && self.values.size() > 0) != (self.operator == 'Exists' || self.operator
                                    == 'DoesNotExist')
                                  message: must be empty for Exists and DoesNotExist, and set for the other operators
                                  fieldPath: .values
                              maxItems: 64
                              x-kubernetes-list-type: atomic
                        matchLabelKeys:
                          description: Labels whose values must equal those of this pod.
                          type: array
                          items:
                            type: string
                            maxLength: 317
                          maxItems: 1000
                          x-kubernetes-list-type: atomic
                        minDomains:
                          description: Minimum number of topology domains, such as zones, to spread the pods over.
                          type: integer
                          minimum: 1
                          maximum: 2147483647
                        nodeAffinityPolicy:
                          description: Whether only nodes that match the pod's node affinity count.
                          type: string
                          enum:
                          - Honor
                          - Ignore
                        nodeTaintsPolicy:
                          description: Whether only nodes whose taints the pod tolerates count.
                          type: string
                          enum:
                          - Honor
                          - Ignore
                      required:
                      - maxSkew
                      - topologyKey
                      - whenUnsatisfiable
                    maxItems: 1000
                    x-kubernetes-list-type: atomic
                  priorityClassName:
                    description: Name of the pods' PriorityClass.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                      message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit
                  securityContext:
                    description: User and group IDs of the pods, instead of the default 10001. With `{}`, the platform assigns
                      the IDs, as OpenShift requires.
                    type: object
                    properties:
                      runAsUser:
                        description: The user ID; root is not allowed.
                        type: integer
                        minimum: 1
                        maximum: 2147483647
                      runAsGroup:
                        description: The primary group ID.
                        type: integer
                        minimum: 0
                        maximum: 2147483647
                      fsGroup:
                        description: The group that owns the volumes.
                        type: integer
                        minimum: 0
                        maximum: 2147483647
                      supplementalGroups:
                        description: Additional groups.
                        type: array
                        items:
                          type: integer
                          minimum: 0
                          maximum: 2147483647
                        maxItems: 1000
                        x-kubernetes-list-type: atomic
                  resources:
                    description: Requests and limits. Each amount replaces the chart's default.
                    type: object
                    properties:
                      requests:
                        description: Amounts that the scheduler reserves.
                        type: object
                        properties:
                          cpu:
                            description: CPU time.
                            anyOf:
                            - type: integer
                            - type: string
                            x-kubernetes-int-or-string: true
                            maxLength: 40
                            pattern: ^([0-9]{1,7}m|[0-9]{1,4}(\.[0-9]{1,3})?)$
                            x-kubernetes-validations:
                            - rule: 'type(self) == int ? self > 0 && self <= 1024 : isQuantity(self) && quantity(self).isGreaterThan(quantity(''0''))
                                && !quantity(self).isGreaterThan(quantity(''1024''))'
                              message: expected 1m to 1024 cores, e.g. 250m, "1.5" or 2
                          memory:
                            description: Amount of memory. It cannot be set for a resource that has its own memory field,
                              such as a Store's `memory.limit`.
                            anyOf:
                            - type: integer
                            - type: string
                            x-kubernetes-int-or-string: true
                            maxLength: 40
                            pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                            x-kubernetes-validations:
                            - rule: 'type(self) == int ? self >= 134217728 && self <= 1099511627776 : [quantity(self.replace(''KB'',
                                ''k'').replace(''B'', ''''))].all(size, !size.isLessThan(quantity(''134217728'')) && !size.isGreaterThan(quantity(''1099511627776'')))'
                              message: expected 128MiB to 1TiB, as a number with a unit, e.g. 10MB or 16MiB
                      limits:
                        description: Amounts that the container cannot exceed.
                        type: object
                        properties:
                          cpu:
                            description: CPU time.
                            anyOf:
                            - type: integer
                            - type: string
                            x-kubernetes-int-or-string: true
                            maxLength: 40
                            pattern: ^([0-9]{1,7}m|[0-9]{1,4}(\.[0-9]{1,3})?)$
                            x-kubernetes-validations:
                            - rule: 'type(self) == int ? self > 0 && self <= 1024 : isQuantity(self) && quantity(self).isGreaterThan(quantity(''0''))
                                && !quantity(self).isGreaterThan(quantity(''1024''))'
                              message: expected 1m to 1024 cores, e.g. 250m, "1.5" or 2
                          memory:
                            description: Amount of memory. It cannot be set for a resource that has its own memory field,
                              such as a Store's `memory.limit`.
                            anyOf:
                            - type: integer
                            - type: string
                            x-kubernetes-int-or-string: true
                            maxLength: 40
                            pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                            x-kubernetes-validations:
                            - rule: 'type(self) == int ? self >= 134217728 && self <= 1099511627776 : [quantity(self.replace(''KB'',
                                ''k'').replace(''B'', ''''))].all(size, !size.isLessThan(quantity(''134217728'')) && !size.isGreaterThan(quantity(''1099511627776'')))'
                              message: expected 128MiB to 1TiB, as a number with a unit, e.g. 10MB or 16MiB
                    x-kubernetes-validations:
                    - rule: '!(has(self.requests) && has(self.requests.cpu) && has(self.limits) && has(self.limits.cpu) &&
                        (type(self.requests.cpu) == int || isQuantity(self.requests.cpu)) && (type(self.limits.cpu) == int
                        || isQuantity(self.limits.cpu))) || (type(self.requests.cpu) == int ? quantity(''0'').add(self.requests.cpu)
                        : quantity(self.requests.cpu)).compareTo((type(self.limits.cpu) == int ? quantity(''0'').add(self.limits.cpu)
                        : quantity(self.limits.cpu))) <= 0'
                      message: must not exceed limits.cpu; lower it or raise limits.cpu
                      fieldPath: .requests.cpu
                    - rule: '!(has(self.requests) && has(self.requests.memory) && has(self.limits) && has(self.limits.memory)
                        && (type(self.requests.memory) == int || isQuantity(self.requests.memory.replace(''KB'', ''k'').replace(''B'',
                        ''''))) && (type(self.limits.memory) == int || isQuantity(self.limits.memory.replace(''KB'', ''k'').replace(''B'',
                        '''')))) || (type(self.requests.memory) == int ? quantity(''0'').add(self.requests.memory) : quantity(self.requests.memory.replace(''KB'',
                        ''k'').replace(''B'', ''''))).compareTo((type(self.limits.memory) == int ? quantity(''0'').add(self.limits.memory)
                        : quantity(self.limits.memory.replace(''KB'', ''k'').replace(''B'', '''')))) <= 0'
                      message: must not exceed limits.memory; lower it or raise limits.memory
                      fieldPath: .requests.memory
                  serviceAccountName:
                    description: An existing ServiceAccount to run as, e.g. one with a cloud role.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                      message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit
                  env:
                    description: Additional environment variables. Those that the operator sets take precedence.
                    type: array
                    items:
                      type: object
                      properties:
                        name:
                          description: Name of the variable.
                          type: string
                          maxLength: 128
                          x-kubernetes-validations:
                          - rule: self.matches("^[A-Za-z_][A-Za-z0-9_]*$")
                            message: expected a variable name, e.g. HTTPS_PROXY
                        value:
                          description: Value of the variable, as in a Pod.
                          type: string
                          maxLength: 4096
                          x-kubernetes-validations:
                          - rule: self.matches("^.*$")
                            message: expected one line of text
                          default: ''
                      required:
                      - name
                    maxItems: 32
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys:
                    - name
                  caFrom:
                    description: CAs to trust in addition to those in the container image. They verify object storage, trackers
                      and NNTP peers, and are read when a pod starts.
                    type: object
                    properties:
                      secretRef:
                        description: A Secret with the certificates.
                        type: object
                        properties:
                          name:
                            description: Name of the Secret or ConfigMap.
                            type: string
                            maxLength: 253
                            x-kubernetes-validations:
                            - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                              message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter
                                or digit
                          key:
                            description: Key that contains the PEM certificates.
                            type: string
                            maxLength: 253
                            x-kubernetes-validations:
                            - rule: self.matches("^[-._a-zA-Z0-9]+$")
                              message: expected letters, digits, '-', '_' and '.'
                            default: ca.crt
                        required:
                        - name
                      configMapRef:
                        description: A ConfigMap with the certificates.
                        type: object
                        properties:
                          name:
                            description: Name of the Secret or ConfigMap.
                            type: string
                            maxLength: 253
                            x-kubernetes-validations:
                            - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                              message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter
                                or digit
                          key:
                            description: Key that contains the PEM certificates.
                            type: string
                            maxLength: 253
                            x-kubernetes-validations:
                            - rule: self.matches("^[-._a-zA-Z0-9]+$")
                              message: expected letters, digits, '-', '_' and '.'
                            default: ca.crt
                        required:
                        - name
                    x-kubernetes-validations:
                    - rule: (has(self.secretRef)) || (has(self.configMapRef))
                      message: is required; set one of secretRef or configMapRef
                      reason: FieldValueRequired
                      fieldPath: .secretRef
                    - rule: '!(has(self.secretRef) && has(self.configMapRef))'
                      message: cannot be set together with secretRef; remove one of them
                      reason: FieldValueForbidden
                      fieldPath: .configMapRef
                x-kubernetes-validations:
                - rule: '!has(self.nodeSelector) || self.nodeSelector.all(key, key.matches(''^([a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$''))'
                  message: must have label keys, e.g. example.com/pool
                  fieldPath: .nodeSelector
              detachedRetention:
                description: Retention period for the keys of a deleted service, after which a Job purges them. Only used
                  in Kubernetes.
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 31536000000
                  message: expected 0s to 365d, as a number with a unit, e.g. 500ms, 5m or 10d
                default: 7d
            x-kubernetes-validations:
            - rule: (has(self.managed)) || (has(self.url)) || (has(self.urlFrom))
              message: is required; set one of managed, url or urlFrom
              reason: FieldValueRequired
              fieldPath: .managed
            - rule: '!(has(self.managed) && has(self.url))'
              message: cannot be set together with managed; remove one of them
              reason: FieldValueForbidden
              fieldPath: .url
            - rule: '!(has(self.managed) && has(self.urlFrom))'
              message: cannot be set together with managed; remove one of them
              reason: FieldValueForbidden
              fieldPath: .urlFrom
            - rule: '!(has(self.url) && has(self.urlFrom))'
              message: cannot be set together with url; remove one of them
              reason: FieldValueForbidden
              fieldPath: .urlFrom
            - rule: self.persistence != "optional" || !(has(self.durability)) || self.durability == "everysec"
              message: must be everysec when persistence is optional; change one of them
              fieldPath: .durability
            - rule: '!has(self.tls) || has(self.urlFrom) || (has(self.url) && self.url.startsWith(''rediss''))'
              message: needs a URL whose scheme starts with rediss; for a managed server, set managed.tls instead
              fieldPath: .tls
            - rule: has(self.managed) == has(oldSelf.managed)
              message: cannot be added or removed because the backlogs would remain on the old server; revert it or create
                a new resource
              reason: FieldValueForbidden
              fieldPath: .managed
            - rule: '!has(self.url) || self.url.matches("^(rediss?://[^\\x00-\\x20\\x7f@,/?#]+(/[0-9]*)?|rediss?\\+sentinel://[^\\x00-\\x20\\x7f@,/?#]+(,[^\\x00-\\x20\\x7f@,/?#]+)*/[^\\x00-\\x20\\x7f@,/?#]+(/[0-9]*)?|rediss?\\+cluster://[^\\x00-\\x20\\x7f@,/?#]+(,[^\\x00-\\x20\\x7f@,/?#]+)*/?|unix:///[^\\x00-\\x20\\x7f@]+)$")'
              message: expected redis://HOST:PORT/DB, redis+sentinel://HOST:PORT,HOST:PORT/SERVICE/DB, redis+cluster://HOST:PORT,HOST:PORT,
                each with rediss for TLS, or unix:///PATH; put a URL with a password or options in a Secret and set urlFrom
              fieldPath: .url
          status:
            description: Observed state of a Spill.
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
              services:
                description: Services that have keys in the Spill. A deleted service is listed until its keys are purged.
                type: array
                items:
                  type: object
                  properties:
                    kind:
                      description: Kind of the service.
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches("^[A-Z][A-Za-z]*$")
                        message: expected a word that starts with a capital letter
                    name:
                      description: Name of the service.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                        message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit
                    uid:
                      description: UID of the service, which is part of its Redis keys.
                      type: string
                      maxLength: 64
                      x-kubernetes-validations:
                      - rule: self.matches("^[0-9A-Za-z-]+$")
                        message: expected letters, digits and '-'
                    detachedAt:
                      description: Time at which the operator noticed that the service was deleted. Its Redis keys are purged
                        `spec.detachedRetention` after this time.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                        message: expected a UTC timestamp, e.g. 2026-01-31T12:00:00Z
                  required:
                  - kind
                  - name
                  - uid
                maxItems: 1000
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - uid
              serviceCount:
                description: Number of services that have keys in the Spill, as listed in `services`.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              backlog:
                description: Number of articles queued in the Spill, across all services. Rounded to two significant digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              fill:
                description: Percentage of the Redis server's `maxmemory` that is in use. Absent if `maxmemory` is not set,
                  or if no service is connected.
                type: integer
                minimum: 0
                maximum: 100
              largestBacklogs:
                description: The five largest backlogs of the running services, the largest first. Those under 64 KiB are
                  left out.
                type: array
                items:
                  type: object
                  properties:
                    kind:
                      description: Kind of the service.
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches("^[A-Z][A-Za-z]*$")
                        message: expected a word that starts with a capital letter
                    service:
                      description: Name of the service.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                        message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit
                    name:
                      description: Type and name of the receiver whose undelivered messages form the backlog, e.g. `peer east`.
                      type: string
                      maxLength: 255
                    memoryBytes:
                      description: Estimated memory that the backlog uses in Redis, in bytes. Rounded to two significant digits.
                      type: integer
                      minimum: 0
                      maximum: 9007199254740992
                  required:
                  - kind
                  - service
                  - name
                  - memoryBytes
                maxItems: 1000
                x-kubernetes-list-type: atomic
        x-kubernetes-validations:
        - rule: self.metadata.name.size() <= 40 && self.metadata.name.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
          message: expected lower-case letters, digits and '-', starting and ending with a letter or digit, at most 40 characters
          fieldPath: .metadata.name
        - rule: oldSelf.hasValue() || self.metadata.name.matches("^[^0-9]") || !has(self.spec.managed)
          message: must start with a letter, as the name of a Service does
          fieldPath: .metadata.name
          optionalOldSelf: true
