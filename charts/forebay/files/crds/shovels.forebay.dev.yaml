# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: shovels.forebay.dev
  labels:
    app.kubernetes.io/part-of: forebay
  annotations:
    forebay.dev/checksum: sha256:9d326e02978acc19e5c26b6a5fefdf06a6ae820c09cc1e323b6986d0fb145370
    helm.sh/resource-policy: keep
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: Shovel
    listKind: ShovelList
    plural: shovels
    singular: shovel
    shortNames:
    - shv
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
    - name: State
      type: string
      description: Starting, Running, Retrying or Paused
      jsonPath: .status.state
    - name: Backlog
      type: integer
      description: Number of messages waiting in the source
      jsonPath: .status.backlog
    - name: Lag
      type: integer
      description: Seconds for which the oldest of them has waited
      jsonPath: .status.lagSeconds
      priority: 1
    - name: Delivered
      type: integer
      description: Number of messages delivered since the pod started
      jsonPath: .status.delivered
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    - name: Degraded
      type: string
      jsonPath: .status.conditions[?(@.type=="Degraded")].status
    - name: Version
      type: string
      description: Forebay version of the pods
      jsonPath: .status.version
    schema:
      openAPIV3Schema:
        description: A service that moves messages from one service to another, at least once and in order. This schema is
          from Forebay 0.13.0.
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
            description: Desired state of a Shovel.
            type: object
            properties:
              image:
                description: 'Container image of the pods in a cluster. A change restarts them. Default: the chart''s image.'
                type: string
                maxLength: 512
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x20\\x7f]+$")
                  message: expected a container image name
              pod:
                description: Metadata, placement and identity of the pods in a cluster. A change restarts them.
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
              service:
                description: Settings of the Kubernetes Service for clients. If it is exposed, the health port is on the headless
                  Service.
                type: object
                properties:
                  type:
                    description: 'Type of the Service. Default: `ClusterIP` in `spec.service`, `LoadBalancer` in `spec.externalService`.'
                    type: string
                    enum:
                    - ClusterIP
                    - NodePort
                    - LoadBalancer
                  annotations:
                    description: Annotations of the Service, such as those that configure a load balancer.
                    type: object
                    additionalProperties:
                      type: string
                      maxLength: 16384
                    maxProperties: 64
                    x-kubernetes-validations:
                    - rule: self.all(key, key.matches("^([a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$")
                        && !key.startsWith("forebay.dev/"))
                      message: has an invalid or reserved key; use Kubernetes annotations other than forebay.dev/*
                  loadBalancerSourceRanges:
                    description: 'Networks whose clients the load balancer admits, if its provider supports that. Default:
                      all.'
                    type: array
                    items:
                      type: string
                      maxLength: 49
                      x-kubernetes-validations:
                      - rule: self.matches("^((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3}/([12]?[0-9]|3[0-2])|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*/([1-9]?[0-9]|1[01][0-9]|12[0-8]))$")
                          && !(self.matches(":.*:") && (!self.matches("(?i)^(([0-9a-f]{1,4}:){6}([0-9a-f]{1,4}:[0-9a-f]{1,4}|(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3})|([0-9a-f]{1,4}(:[0-9a-f]{1,4})*)?::([0-9a-f]{1,4}(:[0-9a-f]{1,4})*|([0-9a-f]{1,4}:)*(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3})?)(/|$)")
                          || self.contains('::') && self.matches("([^:]+:+){7}[^:/]|([^:]+:+){6}[0-9]+[.]")))
                        message: expected a network with a prefix length, e.g. 192.0.2.0/24 or 2001:db8::/32
                    maxItems: 64
                    minItems: 1
                    x-kubernetes-list-type: atomic
                  loadBalancerClass:
                    description: 'Load balancer class of the Service. A change replaces the load balancer, which usually changes
                      its address. Default: the cluster''s.'
                    type: string
                    maxLength: 317
                    x-kubernetes-validations:
                    - rule: self.matches("^([a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$")
                      message: expected a label key, e.g. example.com/internal
                x-kubernetes-validations:
                - rule: '!(has(self.loadBalancerSourceRanges) && has(self.type) && self.type in ["ClusterIP", "NodePort"])'
                  message: cannot be ClusterIP or NodePort while loadBalancerSourceRanges is set, because that needs a load
                    balancer; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .type
                - rule: '!(has(self.loadBalancerClass) && has(self.type) && self.type in ["ClusterIP", "NodePort"])'
                  message: cannot be ClusterIP or NodePort while loadBalancerClass is set, because that needs a load balancer;
                    remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .type
              clientNamespaces:
                description: Maps a name in `clients` to another managed namespace, in which the operator keeps a copy of
                  the client's Secret. Like every client, it is admitted only by the services that list it in `clients`.
                type: object
                maxProperties: 1000
                additionalProperties:
                  type: string
                  maxLength: 63
                  pattern: ^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$
                x-kubernetes-validations:
                - rule: '!("kubectl" in self)'
                  message: kubectl is reserved; use another key
              serverNames:
                description: Additional DNS names for the server certificate that the operator issues, e.g. a load balancer's
                  name.
                type: array
                items:
                  type: string
                  maxLength: 253
                  x-kubernetes-validations:
                  - rule: self.matches("^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?\\.)*[a-z]([-a-z0-9]{0,61}[a-z0-9])?$") && !self.endsWith(".forebay")
                      && !self.endsWith(".svc") && !self.endsWith(".invalid")
                    message: expected a lower-case DNS name that has no wildcard and does not end in .forebay, .svc or .invalid
                maxItems: 32
                x-kubernetes-list-type: atomic
              logLevel:
                description: 'Log level, which changes without a restart. Default: the chart''s `logLevel` or FOREBAY_LOG_LEVEL,
                  or `info`.'
                type: string
                enum:
                - debug
                - info
                - warning
                - error
              source:
                description: Where messages come from.
                type: object
                properties:
                  store:
                    description: A queue of a Store. The shovel is its only consumer.
                    type: object
                    properties:
                      name:
                        description: Name of the Store.
                        type: string
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
                          message: expected lower-case letters, digits and '-', starting and ending with a letter or digit
                      queue:
                        description: Name of the queue. For a virtual host other than `/`, write `HOST::NAME`.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[^\\x00-\\x20\\x7f,/]+$")
                          message: expected a queue name without spaces, ',' or '/', e.g. orders or billing::orders
                    required:
                    - name
                    - queue
                  conduit:
                    description: A durable subscription of a ConduitNode. The shovel is its only consumer.
                    type: object
                    properties:
                      name:
                        description: Name of the ConduitNode, which needs a `spillRef`.
                        type: string
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
                          message: expected lower-case letters, digits and '-', starting and ending with a letter or digit
                      subscription:
                        description: Name of the subscription.
                        type: string
                        maxLength: 128
                        x-kubernetes-validations:
                        - rule: self.matches("^[A-Za-z0-9][A-Za-z0-9._-]*$")
                          message: expected letters, digits, '.', '_' and '-', starting with a letter or digit
                      create:
                        description: Creates the subscription if it does not exist. If omitted, the shovel waits until it
                          does.
                        type: object
                        properties:
                          uri:
                            description: URI or pattern to subscribe to. It cannot change while the subscription exists.
                            type: string
                            maxLength: 256
                            x-kubernetes-validations:
                            - rule: self.matches("^(\\*\\*([A-Za-z0-9_?*-/]*[A-Za-z0-9_?*-])?|/[A-Za-z0-9_?*-/]*[A-Za-z0-9_?*-])$")
                              message: 'expected a URI such as /plant/oven-1/temp: letters, digits, ''_'', ''-'' and ''/'',
                                not ending with ''/''; ''?'', ''*'' and ''**'' are wildcards'
                          maxSamples:
                            description: Maximum number of unacknowledged samples in the subscription. At this limit, publishers
                              are blocked. 0 removes the limit. If omitted, a new subscription has none, and an existing one
                              keeps its limit.
                            type: integer
                            minimum: 0
                            maximum: 10000000
                          maxBytes:
                            description: Maximum size of the unacknowledged samples, before compression. 0 removes the limit.
                              If omitted, a new subscription has none, and an existing one keeps its limit.
                            anyOf:
                            - type: integer
                            - type: string
                            x-kubernetes-int-or-string: true
                            maxLength: 40
                            pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                            x-kubernetes-validations:
                            - rule: 'type(self) == int ? self >= 0 && self <= 1099511627776 : [quantity(self.replace(''KB'',
                                ''k'').replace(''B'', ''''))].all(size, !size.isLessThan(quantity(''0'')) && !size.isGreaterThan(quantity(''1099511627776'')))'
                              message: expected 0B to 1TiB, as a number with a unit, e.g. 10MB or 16MiB
                          maxStoredBytes:
                            description: Maximum memory that the subscription may use in Redis. A Compaction compresses its
                              samples, so that more fit. 0 removes the limit. If omitted, a new subscription without `maxBytes`
                              gets 64 MiB, and an existing one keeps its limit.
                            anyOf:
                            - type: integer
                            - type: string
                            x-kubernetes-int-or-string: true
                            maxLength: 40
                            pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                            x-kubernetes-validations:
                            - rule: 'type(self) == int ? self >= 0 && self <= 1099511627776 : [quantity(self.replace(''KB'',
                                ''k'').replace(''B'', ''''))].all(size, !size.isLessThan(quantity(''0'')) && !size.isGreaterThan(quantity(''1099511627776'')))'
                              message: expected 0B to 1TiB, as a number with a unit, e.g. 10MB or 16MiB
                        required:
                        - uri
                      replica:
                        description: Ordinal of the ConduitNode's pod whose subscription is read, in Kubernetes. Each pod
                          has its own subscriptions.
                        type: integer
                        minimum: 0
                        maximum: 15
                        default: 0
                    required:
                    - name
                    - subscription
                  router:
                    description: A Router as the source. The shovel registers a thread (a named endpoint), and moves the messages
                      sent to it.
                    type: object
                    properties:
                      name:
                        description: Name of the Router.
                        type: string
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
                          message: expected lower-case letters, digits and '-', starting and ending with a letter or digit
                      thread:
                        description: Name under which the shovel receives messages from the Router. A sender gets its delivery
                          receipt once the shovel's destination has confirmed the message.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[A-Za-z0-9_][A-Za-z0-9_.:/+-]*$")
                          message: 'expected a thread name without a domain: letters, digits and _ . : / + -'
                    required:
                    - name
                    - thread
                x-kubernetes-validations:
                - rule: (has(self.store)) || (has(self.conduit)) || (has(self.router))
                  message: is required; set one of store, conduit or router
                  reason: FieldValueRequired
                  fieldPath: .store
                - rule: '!(has(self.store) && has(self.conduit))'
                  message: cannot be set together with store; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .conduit
                - rule: '!(has(self.store) && has(self.router))'
                  message: cannot be set together with store; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .router
                - rule: '!(has(self.conduit) && has(self.router))'
                  message: cannot be set together with conduit; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .router
              destination:
                description: Where messages go.
                type: object
                properties:
                  store:
                    description: A Store, to which messages are published by routing key, to an exchange, or to one queue.
                    type: object
                    properties:
                      name:
                        description: Name of the Store.
                        type: string
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
                          message: expected lower-case letters, digits and '-', starting and ending with a letter or digit
                      remote:
                        description: A Store in another namespace or cluster, or on another machine.
                        type: object
                        properties:
                          endpoint:
                            description: Address of the remote Store's gRPC listener, as HOST:PORT.
                            type: string
                            maxLength: 300
                            x-kubernetes-validations:
                            - rule: self.matches("^([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|\\[[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*\\]):([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])$")
                              message: expected HOST:PORT of a Store, e.g. store.example.com:7672
                          serverName:
                            description: Name expected in the remote Store's certificate, if it differs from the host name
                              in `endpoint`.
                            type: string
                            maxLength: 253
                            x-kubernetes-validations:
                            - rule: self.matches("^[0-9A-Za-z]([0-9A-Za-z.-]*[0-9A-Za-z])?$")
                              message: expected a host name
                          secretRef:
                            description: 'Secret with a client certificate that the remote Store trusts: `tls.crt`, `tls.key`
                              and `ca.crt`. If omitted, the shovel uses its own certificate, or plain text if it runs without
                              TLS.'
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
                            required:
                            - name
                        required:
                        - endpoint
                      address:
                        description: Routing key to publish with. By default, a Store's message keeps its own routing key.
                          A Router's message uses its name. A conduit sample uses its URI, with slashes replaced by dots.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[^\\x00-\\x20\\x7f.*#]+(\\.[^\\x00-\\x20\\x7f.*#]+)*$")
                          message: expected dot-separated words without '*' or '#', e.g. orders.eu.new
                      exchange:
                        description: 'Exchange to publish to, in the virtual host of the source queue. To choose the virtual
                          host, write `HOST::NAME`. Default: `amq.topic`.'
                        type: string
                        maxLength: 255
                        x-kubernetes-validations:
                        - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                          message: expected a name without control characters
                      queue:
                        description: The only queue that gets the messages. Its virtual host is chosen as for `exchange`.
                          The queue's name becomes the routing key of the messages.
                        type: string
                        maxLength: 255
                        x-kubernetes-validations:
                        - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                          message: expected a name without control characters
                    x-kubernetes-validations:
                    - rule: (has(self.name)) || (has(self.remote))
                      message: is required; set one of name or remote
                      reason: FieldValueRequired
                      fieldPath: .name
                    - rule: '!(has(self.name) && has(self.remote))'
                      message: cannot be set together with name; remove one of them
                      reason: FieldValueForbidden
                      fieldPath: .remote
                    - rule: '!(has(self.queue) && has(self.address))'
                      message: cannot be set together with queue; remove one of them
                      reason: FieldValueForbidden
                      fieldPath: .address
                    - rule: '!(has(self.queue) && has(self.exchange))'
                      message: cannot be set together with queue; remove one of them
                      reason: FieldValueForbidden
                      fieldPath: .exchange
                  conduit:
                    description: A ConduitNode, on which each message is published as a sample to one URI.
                    type: object
                    properties:
                      name:
                        description: Name of the ConduitNode.
                        type: string
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
                          message: expected lower-case letters, digits and '-', starting and ending with a letter or digit
                      uri:
                        description: URI to which the shovel publishes reliable samples. The shovel waits while nothing can
                          take them.
                        type: string
                        maxLength: 256
                        x-kubernetes-validations:
                        - rule: self.matches("^/[A-Za-z0-9_/-]*[A-Za-z0-9_-]$")
                          message: expected a URI without wildcards, e.g. /plant/oven-1/setpoint
                      durable:
                        description: Whether a sample counts as delivered only if a durable subscription stores it. If false,
                          any subscriber is enough, and the samples in its queue are lost when it ends. Use that for a device
                          with an embedded node, which cannot have a durable subscription.
                        type: boolean
                        default: true
                      skipSuspended:
                        description: Whether the shovel stops waiting for an unreachable peer once another subscription has
                          the samples. This concerns suspended peers, which are unreachable but may still resume their sessions.
                          The samples that such a peer misses are counted as lost. The shovel still waits for a peer that
                          stores durable subscriptions (a gateway).
                        type: boolean
                        default: false
                    required:
                    - name
                    - uri
                  router:
                    description: A Router, which delivers the messages to a thread (a named endpoint) or a group of threads.
                      The sender's name is `shovel.NAME`.
                    type: object
                    properties:
                      name:
                        description: Name of the Router.
                        type: string
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
                          message: expected lower-case letters, digits and '-', starting and ending with a letter or digit
                      thread:
                        description: Name of the Router thread (endpoint) to which every message is sent.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[A-Za-z0-9_][A-Za-z0-9_.:/+-]*(@[a-z0-9]([a-z0-9.-]*[a-z0-9])?)?$")
                          message: expected NAME or NAME@DOMAIN, e.g. billing@west
                      group:
                        description: Load-balanced group, of which one member gets each message.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[A-Za-z0-9_][A-Za-z0-9_.:/+-]*(@[a-z0-9]([a-z0-9.-]*[a-z0-9])?)?$")
                          message: expected NAME or NAME@DOMAIN, e.g. billing@west
                      messageName:
                        description: Name that each message is given when it is sent to the Router. By default, a Store's
                          message uses its routing key, and a Router's message keeps its name. A conduit sample uses its URI,
                          with slashes replaced by dots.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[^\\x00-\\x20\\x7f]+$")
                          message: expected a name without spaces
                    required:
                    - name
                    x-kubernetes-validations:
                    - rule: (has(self.thread)) || (has(self.group))
                      message: is required; set one of thread or group
                      reason: FieldValueRequired
                      fieldPath: .thread
                    - rule: '!(has(self.thread) && has(self.group))'
                      message: cannot be set together with thread; remove one of them
                      reason: FieldValueForbidden
                      fieldPath: .group
                  outfeed:
                    description: An Outfeed. Each message body must be an article with CRLF line endings.
                    type: object
                    properties:
                      name:
                        description: Name of the Outfeed.
                        type: string
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
                          message: expected lower-case letters, digits and '-', starting and ending with a letter or digit
                    required:
                    - name
                x-kubernetes-validations:
                - rule: (has(self.store)) || (has(self.conduit)) || (has(self.router)) || (has(self.outfeed))
                  message: is required; set one of store, conduit, router or outfeed
                  reason: FieldValueRequired
                  fieldPath: .store
                - rule: '!(has(self.store) && has(self.conduit))'
                  message: cannot be set together with store; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .conduit
                - rule: '!(has(self.store) && has(self.router))'
                  message: cannot be set together with store; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .router
                - rule: '!(has(self.conduit) && has(self.router))'
                  message: cannot be set together with conduit; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .router
                - rule: '!(has(self.store) && has(self.outfeed))'
                  message: cannot be set together with store; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .outfeed
                - rule: '!(has(self.conduit) && has(self.outfeed))'
                  message: cannot be set together with conduit; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .outfeed
                - rule: '!(has(self.router) && has(self.outfeed))'
                  message: cannot be set together with router; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .outfeed
              deadLetter:
                description: The Store, and the routing key or queue, that receives undeliverable messages, with the reason
                  in a header. If omitted, the shovel stops at such a message and retries it.
                type: object
                properties:
                  name:
                    description: Name of the Store.
                    type: string
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
                      message: expected lower-case letters, digits and '-', starting and ending with a letter or digit
                  remote:
                    description: A Store in another namespace or cluster, or on another machine.
                    type: object
                    properties:
                      endpoint:
                        description: Address of the remote Store's gRPC listener, as HOST:PORT.
                        type: string
                        maxLength: 300
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|\\[[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*\\]):([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])$")
                          message: expected HOST:PORT of a Store, e.g. store.example.com:7672
                      serverName:
                        description: Name expected in the remote Store's certificate, if it differs from the host name in
                          `endpoint`.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[0-9A-Za-z]([0-9A-Za-z.-]*[0-9A-Za-z])?$")
                          message: expected a host name
                      secretRef:
                        description: 'Secret with a client certificate that the remote Store trusts: `tls.crt`, `tls.key`
                          and `ca.crt`. If omitted, the shovel uses its own certificate, or plain text if it runs without
                          TLS.'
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
                        required:
                        - name
                    required:
                    - endpoint
                  address:
                    description: Routing key to publish with.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[^\\x00-\\x20\\x7f.*#]+(\\.[^\\x00-\\x20\\x7f.*#]+)*$")
                      message: expected dot-separated words without '*' or '#', e.g. orders.eu.new
                  exchange:
                    description: 'Exchange to publish to, in the virtual host of the source queue. To choose the virtual host,
                      write `HOST::NAME`. Default: `amq.topic`.'
                    type: string
                    maxLength: 255
                    x-kubernetes-validations:
                    - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                      message: expected a name without control characters
                  queue:
                    description: The only queue that gets the messages. Its virtual host is chosen as for `exchange`. The
                      queue's name becomes the routing key of the messages.
                    type: string
                    maxLength: 255
                    x-kubernetes-validations:
                    - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                      message: expected a name without control characters
                x-kubernetes-validations:
                - rule: (has(self.name)) || (has(self.remote))
                  message: is required; set one of name or remote
                  reason: FieldValueRequired
                  fieldPath: .name
                - rule: '!(has(self.name) && has(self.remote))'
                  message: cannot be set together with name; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .remote
                - rule: '!(has(self.queue) && has(self.address))'
                  message: cannot be set together with queue; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .address
                - rule: '!(has(self.queue) && has(self.exchange))'
                  message: cannot be set together with queue; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .exchange
                - rule: has(self.address) || has(self.queue)
                  message: is required; set one of address or queue
                  reason: FieldValueRequired
                  fieldPath: .address
              maxHops:
                description: Maximum number of Shovels that a message may pass through, including this one. A message that
                  exceeds it is undeliverable, so it cannot loop forever. The header `x-shovel-hops` holds the count.
                type: integer
                minimum: 1
                maximum: 1000
                default: 16
              pause:
                description: Whether to disconnect from the endpoints and move nothing. The endpoints of a paused shovel need
                  not exist.
                type: boolean
                default: false
              maxLag:
                description: Time that a message may wait in the source before the shovel reports that it is lagging.
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 2592000000
                  message: expected 1s to 30d, as a number with a unit, e.g. 500ms, 5m or 10d
                default: 5m
              memory:
                description: Memory limit of the container in Kubernetes. Raise it for messages above 16 MiB.
                anyOf:
                - type: integer
                - type: string
                x-kubernetes-int-or-string: true
                maxLength: 40
                pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                x-kubernetes-validations:
                - rule: 'type(self) == int ? self >= 134217728 && self <= 1099511627776 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                    ''''))].all(size, !size.isLessThan(quantity(''134217728'')) && !size.isGreaterThan(quantity(''1099511627776'')))'
                  message: expected 128MiB to 1TiB, as a number with a unit, e.g. 10MB or 16MiB
                default: 256MiB
              listeners:
                description: Network listeners.
                type: object
                properties:
                  grpc:
                    description: gRPC API listener, for status and configuration.
                    type: object
                    properties:
                      address:
                        description: Address to listen on. Defaults to 127.0.0.1 without TLS, and to all addresses with TLS.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9A-Za-z.-]+|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$")
                          message: 'expected an IP address or host name without a port, e.g. 127.0.0.1 or ::'
                      port:
                        description: Port to listen on.
                        type: integer
                        minimum: 1
                        maximum: 65535
                        default: 7680
                    default:
                      port: 7680
                  health:
                    description: Plain HTTP listener for health checks and metrics.
                    type: object
                    properties:
                      address:
                        description: Address to listen on. Defaults to 127.0.0.1 without TLS, and to all addresses with TLS.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9A-Za-z.-]+|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$")
                          message: 'expected an IP address or host name without a port, e.g. 127.0.0.1 or ::'
                      port:
                        description: Port to listen on.
                        type: integer
                        minimum: 1
                        maximum: 65535
                        default: 9680
                    default:
                      port: 9680
                x-kubernetes-validations:
                - rule: '!(has(self.health) && has(self.health.port) && has(self.grpc) && has(self.grpc.port)) || self.health.port
                    != self.grpc.port'
                  message: must differ from grpc.port; change one of them
                  fieldPath: .health.port
                default:
                  grpc:
                    port: 7680
                  health:
                    port: 9680
              tls:
                description: Custom certificate for the gRPC server. If omitted, the operator issues one. Outside Kubernetes,
                  use `--tls`.
                type: object
                properties:
                  secretRef:
                    description: Secret with the keys `tls.crt`, `tls.key` and, optionally, `ca.crt`. Only used in Kubernetes.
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
                    required:
                    - name
                  caSecretRef:
                    description: Secret with the CAs that issued the server's certificate and, with `trustClients`, those
                      of clients. Defaults to `ca.crt` of `secretRef`. With a self-signed server certificate, both may be
                      omitted.
                    type: object
                    properties:
                      name:
                        description: Name of the Secret or ConfigMap.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                          message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or
                            digit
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
                  trustClients:
                    description: 'Whether the CAs of the custom certificate may also issue client certificates, with any name.
                      Default: no. If omitted or true, the service presents the custom certificate to all clients. If false,
                      it presents it only to those that ask for one of its external DNS names.'
                    type: boolean
                required:
                - secretRef
              access:
                description: Authorization rules for gRPC calls to the shovel over TLS. If empty, a cluster admits `@forebay`
                  and `@clients`, and a host every client with a trusted certificate.
                type: array
                items:
                  type: object
                  properties:
                    principal:
                      description: Name or glob matched against the DNS and URI subject alternative names of the caller's
                        certificate. `@clients` stands for the service's own `clients`, and `@forebay` for the kubectl plugin
                        and the namespace's Shovels, Compactions and ScheduledBackups.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x20\\x7f]+$")
                        message: expected a name or glob, e.g. *.feeds.example
                    methods:
                      description: 'Allowed methods, as names or globs: `Offer`, `OutfeedService/*` or `forebay.outfeed.v1.OutfeedService/Offer`.
                        `role/sender`, `role/receiver` and `role/viewer` stand for the methods that such a client needs.'
                      type: array
                      items:
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[A-Za-z0-9_.*?/]+$")
                          message: expected a method name or glob, e.g. Offer or OutfeedService/*
                      maxItems: 100
                      minItems: 1
                      x-kubernetes-list-type: atomic
                      default:
                      - '*'
                  required:
                  - principal
                maxItems: 100
                x-kubernetes-list-type: atomic
              clients:
                description: Names of the applications that call this service over gRPC. The operator issues a client certificate
                  for each name, and stores it in a Secret.
                type: array
                items:
                  type: string
                  maxLength: 63
                  x-kubernetes-validations:
                  - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
                    message: expected lower-case letters, digits and '-', starting and ending with a letter or digit
                maxItems: 1000
                x-kubernetes-list-type: set
            required:
            - source
            - destination
            x-kubernetes-validations:
            - rule: '!(has(self.service) && has(self.service.loadBalancerSourceRanges)) || has(self.service) && has(self.service.type)
                && self.service.type in ["LoadBalancer"]'
              message: is only allowed when service.type is LoadBalancer; remove it
              reason: FieldValueForbidden
              fieldPath: .service.loadBalancerSourceRanges
            - rule: '!(has(self.service) && has(self.service.loadBalancerClass)) || has(self.service) && has(self.service.type)
                && self.service.type in ["LoadBalancer"]'
              message: is only allowed when service.type is LoadBalancer; remove it
              reason: FieldValueForbidden
              fieldPath: .service.loadBalancerClass
            - rule: '!self.?pod.?resources.?requests.?memory.hasValue() && !self.?pod.?resources.?limits.?memory.hasValue()'
              message: cannot set memory; use spec.memory
              fieldPath: .pod.resources
          status:
            description: Observed state of a Shovel.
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
              revision:
                description: Revision number of the configuration that the operator most recently wrote for the service.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              version:
                description: Forebay version of the responding pods. During an upgrade, their versions separated by commas.
                type: string
                maxLength: 255
              state:
                description: State of the shovel. It is `Retrying` while an endpoint has a problem.
                type: string
                enum:
                - Starting
                - Running
                - Retrying
                - Paused
              backlog:
                description: Number of messages waiting in the source. Rounded to two significant digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              lagSeconds:
                description: Time for which the oldest message in the source has waited, in seconds. Rounded to two significant
                  digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              delivered:
                description: Number of messages delivered since the pod started. Rounded to two significant digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              deadLettered:
                description: Number of messages dead-lettered since the pod started. Rounded to two significant digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
        x-kubernetes-validations:
        - rule: self.metadata.name.size() <= 40 && self.metadata.name.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
          message: expected lower-case letters, digits and '-', starting and ending with a letter or digit, at most 40 characters
          fieldPath: .metadata.name
        - rule: oldSelf.hasValue() || self.metadata.name.matches("^[^0-9]")
          message: must start with a letter, as the name of a Service does
          fieldPath: .metadata.name
          optionalOldSelf: true
        - rule: '!has(self.spec.access) || size(self.spec.access.map(rule, rule.principal.startsWith("@") && !(rule.principal
            in ["@clients", "@forebay"]) ? [rule.principal] : []).filter(words, size(words) > 0)) == 0 || (oldSelf.hasValue()
            && has(oldSelf.value().spec.access) && self.spec.access == oldSelf.value().spec.access)'
          message: has an unknown principal; use one of @clients, @forebay
          fieldPath: .spec.access
          messageExpression: '"the principal %s is unknown; use one of @clients, @forebay".format([self.spec.access.map(rule,
            rule.principal.startsWith("@") && !(rule.principal in ["@clients", "@forebay"]) ? [rule.principal] : []).filter(words,
            size(words) > 0)[0][0]])'
          optionalOldSelf: true
        - rule: '!has(self.spec.access) || size(self.spec.access.map(rule, rule.methods.filter(name, name.startsWith("role/")
            && !(name in ["role/viewer"]))).filter(words, size(words) > 0)) == 0 || (oldSelf.hasValue() && has(oldSelf.value().spec.access)
            && self.spec.access == oldSelf.value().spec.access)'
          message: has an unknown role; use one of role/viewer
          fieldPath: .spec.access
          messageExpression: '"the role %s is unknown; use one of role/viewer".format([self.spec.access.map(rule, rule.methods.filter(name,
            name.startsWith("role/") && !(name in ["role/viewer"]))).filter(words, size(words) > 0)[0][0]])'
          optionalOldSelf: true
