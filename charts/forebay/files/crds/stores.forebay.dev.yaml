# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: stores.forebay.dev
  labels:
    app.kubernetes.io/part-of: forebay
  annotations:
    forebay.dev/checksum: sha256:947b0d25f1b74c70662e55a747eecf4929cdc29e929941a7d324946301141e89
    helm.sh/resource-policy: keep
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: Store
    listKind: StoreList
    plural: stores
    singular: store
    shortNames:
    - st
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
    - name: Queues
      type: string
      description: Running queues / total queues
      jsonPath: .status.queues
    - name: Messages
      type: integer
      description: Number of messages in all queues
      jsonPath: .status.messages
    - name: In sync
      type: string
      description: In-sync replicas / total pods
      jsonPath: .status.inSync
      priority: 1
    - name: Primary
      type: string
      description: Name of the primary pod
      jsonPath: .status.primary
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
    - name: Synced
      type: string
      description: In-sync replicas / total pods
      jsonPath: .status.inSync
    schema:
      openAPIV3Schema:
        description: A message broker whose queues keep messages until they are acknowledged. This schema is from Forebay
          0.13.0.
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
            description: Desired state of a Store.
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
              listeners:
                description: Network listeners.
                type: object
                properties:
                  grpc:
                    description: gRPC API listener.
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
                        default: 7672
                    default:
                      port: 7672
                  grpcs:
                    description: gRPC listener with TLS for clients that log in with a password. Disabled if omitted. It presents
                      the same certificate as the `grpc` listener.
                    type: object
                    properties:
                      address:
                        description: Address to listen on. Defaults to that of `grpc`.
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
                        default: 7671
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
                        default: 9672
                    default:
                      port: 9672
                  amqp:
                    description: AMQP 0-9-1 listener without TLS. Disabled if omitted.
                    type: object
                    properties:
                      address:
                        description: Address to listen on. Defaults to 127.0.0.1, and in Kubernetes to all addresses.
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
                        default: 5672
                  amqps:
                    description: AMQP 0-9-1 listener with TLS. Disabled if omitted.
                    type: object
                    properties:
                      address:
                        description: Address to listen on. Defaults to 127.0.0.1, and in Kubernetes to all addresses.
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
                        default: 5671
                      tls:
                        description: 'Custom certificate. Default: the certificate of the gRPC server.'
                        type: object
                        properties:
                          secretRef:
                            description: Secret with the server's `tls.crt` and `tls.key` and, optionally, a `ca.crt` that
                              verifies clients.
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
                          requireClientCertificate:
                            description: Whether every client needs a trusted certificate, also one that logs in with a password.
                            type: boolean
                            default: false
                          trustClients:
                            description: 'Whether client certificates are verified against `ca.crt` in `secretRef`. Default:
                              true. If false, `ca.crt` is ignored.'
                            type: boolean
                        required:
                        - secretRef
                  mqtt:
                    description: MQTT listener without TLS. Disabled if omitted.
                    type: object
                    properties:
                      address:
                        description: Address to listen on. Defaults to 127.0.0.1, and in Kubernetes to all addresses.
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
                        default: 1883
                  mqtts:
                    description: MQTT listener with TLS. Disabled if omitted.
                    type: object
                    properties:
                      address:
                        description: Address to listen on. Defaults to 127.0.0.1, and in Kubernetes to all addresses.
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
                        default: 8883
                      tls:
                        description: 'Custom certificate. Default: the certificate of the gRPC server.'
                        type: object
                        properties:
                          secretRef:
                            description: Secret with the server's `tls.crt` and `tls.key` and, optionally, a `ca.crt` that
                              verifies clients.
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
                          requireClientCertificate:
                            description: Whether every client needs a trusted certificate, also one that logs in with a password.
                            type: boolean
                            default: false
                          trustClients:
                            description: 'Whether client certificates are verified against `ca.crt` in `secretRef`. Default:
                              true. If false, `ca.crt` is ignored.'
                            type: boolean
                        required:
                        - secretRef
                  ws:
                    description: Listener for MQTT over WebSocket, without TLS. Disabled if omitted.
                    type: object
                    properties:
                      address:
                        description: Address to listen on. Defaults to 127.0.0.1, and in Kubernetes to all addresses.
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
                        default: 8083
                      allowedOrigins:
                        description: Origins of the web pages that may connect. If empty, all pages may connect, but only
                          pages from a loopback address can use a `loopbackOnly` user or the browser's client certificate.
                        type: array
                        items:
                          type: string
                          maxLength: 253
                          x-kubernetes-validations:
                          - rule: self.matches("^[A-Za-z][-+.A-Za-z0-9]*://[^/*?#@ ]+/?$")
                            message: expected an origin without a path, e.g. https://app.example.com
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                  wss:
                    description: Listener for MQTT over WebSocket, with TLS. Disabled if omitted.
                    type: object
                    properties:
                      address:
                        description: Address to listen on. Defaults to 127.0.0.1, and in Kubernetes to all addresses.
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
                        default: 8084
                      allowedOrigins:
                        description: Origins of the web pages that may connect. If empty, all pages may connect, but only
                          pages from a loopback address can use a `loopbackOnly` user or the browser's client certificate.
                        type: array
                        items:
                          type: string
                          maxLength: 253
                          x-kubernetes-validations:
                          - rule: self.matches("^[A-Za-z][-+.A-Za-z0-9]*://[^/*?#@ ]+/?$")
                            message: expected an origin without a path, e.g. https://app.example.com
                        maxItems: 64
                        x-kubernetes-list-type: atomic
                      tls:
                        description: 'Custom certificate. Default: the certificate of the gRPC server.'
                        type: object
                        properties:
                          secretRef:
                            description: Secret with the server's `tls.crt` and `tls.key` and, optionally, a `ca.crt` that
                              verifies clients.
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
                          requireClientCertificate:
                            description: Whether every client needs a trusted certificate, also one that logs in with a password.
                            type: boolean
                            default: false
                          trustClients:
                            description: 'Whether client certificates are verified against `ca.crt` in `secretRef`. Default:
                              true. If false, `ca.crt` is ignored.'
                            type: boolean
                        required:
                        - secretRef
                  management:
                    description: HTTP listener for RabbitMQ's management API. Disabled if omitted.
                    type: object
                    properties:
                      address:
                        description: Address to listen on. Defaults to 127.0.0.1, and in Kubernetes to all addresses.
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
                        default: 15672
                      tls:
                        description: Serves HTTPS instead of plain HTTP. `{}` uses the certificate of the gRPC server.
                        type: object
                        properties:
                          secretRef:
                            description: 'Secret with a custom certificate. Default: the certificate of the gRPC server.'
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
                          trustClients:
                            description: 'Whether client certificates are verified against `ca.crt` in `secretRef`. Default:
                              true. If false, `ca.crt` is ignored.'
                            type: boolean
                  relay:
                    description: Listener through which mirrors pass their AMQP, MQTT and management connections to the primary.
                      Only used with mirrors.
                    type: object
                    properties:
                      port:
                        description: Port to listen on.
                        type: integer
                        minimum: 1
                        maximum: 65535
                        default: 7673
                    default:
                      port: 7673
                x-kubernetes-validations:
                - rule: '!(has(self.health) && has(self.health.port) && has(self.grpc) && has(self.grpc.port)) || self.health.port
                    != self.grpc.port'
                  message: must differ from grpc.port; change one of them
                  fieldPath: .health.port
                - rule: '!(has(self.amqp) && has(self.amqp.port) && has(self.grpc) && has(self.grpc.port)) || self.amqp.port
                    != self.grpc.port'
                  message: must differ from grpc.port; change one of them
                  fieldPath: .amqp.port
                - rule: '!(has(self.amqps) && has(self.amqps.port) && has(self.grpc) && has(self.grpc.port)) || self.amqps.port
                    != self.grpc.port'
                  message: must differ from grpc.port; change one of them
                  fieldPath: .amqps.port
                - rule: '!(has(self.mqtt) && has(self.mqtt.port) && has(self.grpc) && has(self.grpc.port)) || self.mqtt.port
                    != self.grpc.port'
                  message: must differ from grpc.port; change one of them
                  fieldPath: .mqtt.port
                - rule: '!(has(self.mqtts) && has(self.mqtts.port) && has(self.grpc) && has(self.grpc.port)) || self.mqtts.port
                    != self.grpc.port'
                  message: must differ from grpc.port; change one of them
                  fieldPath: .mqtts.port
                - rule: '!(has(self.ws) && has(self.ws.port) && has(self.grpc) && has(self.grpc.port)) || self.ws.port !=
                    self.grpc.port'
                  message: must differ from grpc.port; change one of them
                  fieldPath: .ws.port
                - rule: '!(has(self.wss) && has(self.wss.port) && has(self.grpc) && has(self.grpc.port)) || self.wss.port
                    != self.grpc.port'
                  message: must differ from grpc.port; change one of them
                  fieldPath: .wss.port
                - rule: '!(has(self.management) && has(self.management.port) && has(self.grpc) && has(self.grpc.port)) ||
                    self.management.port != self.grpc.port'
                  message: must differ from grpc.port; change one of them
                  fieldPath: .management.port
                - rule: '!(has(self.grpcs) && has(self.grpcs.port) && has(self.grpc) && has(self.grpc.port)) || self.grpcs.port
                    != self.grpc.port'
                  message: must differ from grpc.port; change one of them
                  fieldPath: .grpcs.port
                - rule: '!(has(self.amqp) && has(self.amqp.port) && has(self.health) && has(self.health.port)) || self.amqp.port
                    != self.health.port'
                  message: must differ from health.port; change one of them
                  fieldPath: .amqp.port
                - rule: '!(has(self.amqps) && has(self.amqps.port) && has(self.health) && has(self.health.port)) || self.amqps.port
                    != self.health.port'
                  message: must differ from health.port; change one of them
                  fieldPath: .amqps.port
                - rule: '!(has(self.mqtt) && has(self.mqtt.port) && has(self.health) && has(self.health.port)) || self.mqtt.port
                    != self.health.port'
                  message: must differ from health.port; change one of them
                  fieldPath: .mqtt.port
                - rule: '!(has(self.mqtts) && has(self.mqtts.port) && has(self.health) && has(self.health.port)) || self.mqtts.port
                    != self.health.port'
                  message: must differ from health.port; change one of them
                  fieldPath: .mqtts.port
                - rule: '!(has(self.ws) && has(self.ws.port) && has(self.health) && has(self.health.port)) || self.ws.port
                    != self.health.port'
                  message: must differ from health.port; change one of them
                  fieldPath: .ws.port
                - rule: '!(has(self.wss) && has(self.wss.port) && has(self.health) && has(self.health.port)) || self.wss.port
                    != self.health.port'
                  message: must differ from health.port; change one of them
                  fieldPath: .wss.port
                - rule: '!(has(self.management) && has(self.management.port) && has(self.health) && has(self.health.port))
                    || self.management.port != self.health.port'
                  message: must differ from health.port; change one of them
                  fieldPath: .management.port
                - rule: '!(has(self.grpcs) && has(self.grpcs.port) && has(self.health) && has(self.health.port)) || self.grpcs.port
                    != self.health.port'
                  message: must differ from health.port; change one of them
                  fieldPath: .grpcs.port
                - rule: '!(has(self.amqps) && has(self.amqps.port) && has(self.amqp) && has(self.amqp.port)) || self.amqps.port
                    != self.amqp.port'
                  message: must differ from amqp.port; change one of them
                  fieldPath: .amqps.port
                - rule: '!(has(self.mqtt) && has(self.mqtt.port) && has(self.amqp) && has(self.amqp.port)) || self.mqtt.port
                    != self.amqp.port'
                  message: must differ from amqp.port; change one of them
                  fieldPath: .mqtt.port
                - rule: '!(has(self.mqtts) && has(self.mqtts.port) && has(self.amqp) && has(self.amqp.port)) || self.mqtts.port
                    != self.amqp.port'
                  message: must differ from amqp.port; change one of them
                  fieldPath: .mqtts.port
                - rule: '!(has(self.ws) && has(self.ws.port) && has(self.amqp) && has(self.amqp.port)) || self.ws.port !=
                    self.amqp.port'
                  message: must differ from amqp.port; change one of them
                  fieldPath: .ws.port
                - rule: '!(has(self.wss) && has(self.wss.port) && has(self.amqp) && has(self.amqp.port)) || self.wss.port
                    != self.amqp.port'
                  message: must differ from amqp.port; change one of them
                  fieldPath: .wss.port
                - rule: '!(has(self.management) && has(self.management.port) && has(self.amqp) && has(self.amqp.port)) ||
                    self.management.port != self.amqp.port'
                  message: must differ from amqp.port; change one of them
                  fieldPath: .management.port
                - rule: '!(has(self.grpcs) && has(self.grpcs.port) && has(self.amqp) && has(self.amqp.port)) || self.grpcs.port
                    != self.amqp.port'
                  message: must differ from amqp.port; change one of them
                  fieldPath: .grpcs.port
                - rule: '!(has(self.mqtt) && has(self.mqtt.port) && has(self.amqps) && has(self.amqps.port)) || self.mqtt.port
                    != self.amqps.port'
                  message: must differ from amqps.port; change one of them
                  fieldPath: .mqtt.port
                - rule: '!(has(self.mqtts) && has(self.mqtts.port) && has(self.amqps) && has(self.amqps.port)) || self.mqtts.port
                    != self.amqps.port'
                  message: must differ from amqps.port; change one of them
                  fieldPath: .mqtts.port
                - rule: '!(has(self.ws) && has(self.ws.port) && has(self.amqps) && has(self.amqps.port)) || self.ws.port !=
                    self.amqps.port'
                  message: must differ from amqps.port; change one of them
                  fieldPath: .ws.port
                - rule: '!(has(self.wss) && has(self.wss.port) && has(self.amqps) && has(self.amqps.port)) || self.wss.port
                    != self.amqps.port'
                  message: must differ from amqps.port; change one of them
                  fieldPath: .wss.port
                - rule: '!(has(self.management) && has(self.management.port) && has(self.amqps) && has(self.amqps.port)) ||
                    self.management.port != self.amqps.port'
                  message: must differ from amqps.port; change one of them
                  fieldPath: .management.port
                - rule: '!(has(self.grpcs) && has(self.grpcs.port) && has(self.amqps) && has(self.amqps.port)) || self.grpcs.port
                    != self.amqps.port'
                  message: must differ from amqps.port; change one of them
                  fieldPath: .grpcs.port
                - rule: '!(has(self.mqtts) && has(self.mqtts.port) && has(self.mqtt) && has(self.mqtt.port)) || self.mqtts.port
                    != self.mqtt.port'
                  message: must differ from mqtt.port; change one of them
                  fieldPath: .mqtts.port
                - rule: '!(has(self.ws) && has(self.ws.port) && has(self.mqtt) && has(self.mqtt.port)) || self.ws.port !=
                    self.mqtt.port'
                  message: must differ from mqtt.port; change one of them
                  fieldPath: .ws.port
                - rule: '!(has(self.wss) && has(self.wss.port) && has(self.mqtt) && has(self.mqtt.port)) || self.wss.port
                    != self.mqtt.port'
                  message: must differ from mqtt.port; change one of them
                  fieldPath: .wss.port
                - rule: '!(has(self.management) && has(self.management.port) && has(self.mqtt) && has(self.mqtt.port)) ||
                    self.management.port != self.mqtt.port'
                  message: must differ from mqtt.port; change one of them
                  fieldPath: .management.port
                - rule: '!(has(self.grpcs) && has(self.grpcs.port) && has(self.mqtt) && has(self.mqtt.port)) || self.grpcs.port
                    != self.mqtt.port'
                  message: must differ from mqtt.port; change one of them
                  fieldPath: .grpcs.port
                - rule: '!(has(self.ws) && has(self.ws.port) && has(self.mqtts) && has(self.mqtts.port)) || self.ws.port !=
                    self.mqtts.port'
                  message: must differ from mqtts.port; change one of them
                  fieldPath: .ws.port
                - rule: '!(has(self.wss) && has(self.wss.port) && has(self.mqtts) && has(self.mqtts.port)) || self.wss.port
                    != self.mqtts.port'
                  message: must differ from mqtts.port; change one of them
                  fieldPath: .wss.port
                - rule: '!(has(self.management) && has(self.management.port) && has(self.mqtts) && has(self.mqtts.port)) ||
                    self.management.port != self.mqtts.port'
                  message: must differ from mqtts.port; change one of them
                  fieldPath: .management.port
                - rule: '!(has(self.grpcs) && has(self.grpcs.port) && has(self.mqtts) && has(self.mqtts.port)) || self.grpcs.port
                    != self.mqtts.port'
                  message: must differ from mqtts.port; change one of them
                  fieldPath: .grpcs.port
                - rule: '!(has(self.wss) && has(self.wss.port) && has(self.ws) && has(self.ws.port)) || self.wss.port != self.ws.port'
                  message: must differ from ws.port; change one of them
                  fieldPath: .wss.port
                - rule: '!(has(self.management) && has(self.management.port) && has(self.ws) && has(self.ws.port)) || self.management.port
                    != self.ws.port'
                  message: must differ from ws.port; change one of them
                  fieldPath: .management.port
                - rule: '!(has(self.grpcs) && has(self.grpcs.port) && has(self.ws) && has(self.ws.port)) || self.grpcs.port
                    != self.ws.port'
                  message: must differ from ws.port; change one of them
                  fieldPath: .grpcs.port
                - rule: '!(has(self.management) && has(self.management.port) && has(self.wss) && has(self.wss.port)) || self.management.port
                    != self.wss.port'
                  message: must differ from wss.port; change one of them
                  fieldPath: .management.port
                - rule: '!(has(self.grpcs) && has(self.grpcs.port) && has(self.wss) && has(self.wss.port)) || self.grpcs.port
                    != self.wss.port'
                  message: must differ from wss.port; change one of them
                  fieldPath: .grpcs.port
                - rule: '!(has(self.grpcs) && has(self.grpcs.port) && has(self.management) && has(self.management.port)) ||
                    self.grpcs.port != self.management.port'
                  message: must differ from management.port; change one of them
                  fieldPath: .grpcs.port
                - rule: '!(has(self.relay) && has(self.relay.port) && has(self.amqp) && has(self.amqp.port)) || self.relay.port
                    != self.amqp.port'
                  message: must differ from amqp.port; change one of them
                  fieldPath: .relay.port
                - rule: '!(has(self.relay) && has(self.relay.port) && has(self.amqps) && has(self.amqps.port)) || self.relay.port
                    != self.amqps.port'
                  message: must differ from amqps.port; change one of them
                  fieldPath: .relay.port
                - rule: '!(has(self.relay) && has(self.relay.port) && has(self.mqtt) && has(self.mqtt.port)) || self.relay.port
                    != self.mqtt.port'
                  message: must differ from mqtt.port; change one of them
                  fieldPath: .relay.port
                - rule: '!(has(self.relay) && has(self.relay.port) && has(self.mqtts) && has(self.mqtts.port)) || self.relay.port
                    != self.mqtts.port'
                  message: must differ from mqtts.port; change one of them
                  fieldPath: .relay.port
                - rule: '!(has(self.relay) && has(self.relay.port) && has(self.ws) && has(self.ws.port)) || self.relay.port
                    != self.ws.port'
                  message: must differ from ws.port; change one of them
                  fieldPath: .relay.port
                - rule: '!(has(self.relay) && has(self.relay.port) && has(self.wss) && has(self.wss.port)) || self.relay.port
                    != self.wss.port'
                  message: must differ from wss.port; change one of them
                  fieldPath: .relay.port
                - rule: '!(has(self.relay) && has(self.relay.port) && has(self.management) && has(self.management.port)) ||
                    self.relay.port != self.management.port'
                  message: must differ from management.port; change one of them
                  fieldPath: .relay.port
                - rule: '!(has(self.relay) && has(self.relay.port) && has(self.grpc) && has(self.grpc.port) && (has(self.amqp)
                    || has(self.amqps) || has(self.mqtt) || has(self.mqtts) || has(self.ws) || has(self.wss) || has(self.management)))
                    || self.relay.port != self.grpc.port'
                  message: must differ from grpc.port; change one of them
                  fieldPath: .relay.port
                - rule: '!(has(self.relay) && has(self.relay.port) && has(self.health) && has(self.health.port) && (has(self.amqp)
                    || has(self.amqps) || has(self.mqtt) || has(self.mqtts) || has(self.ws) || has(self.wss) || has(self.management)))
                    || self.relay.port != self.health.port'
                  message: must differ from health.port; change one of them
                  fieldPath: .relay.port
                - rule: '!(has(self.relay) && has(self.relay.port) && has(self.grpcs) && has(self.grpcs.port) && (has(self.amqp)
                    || has(self.amqps) || has(self.mqtt) || has(self.mqtts) || has(self.ws) || has(self.wss) || has(self.management)))
                    || self.relay.port != self.grpcs.port'
                  message: must differ from grpcs.port; change one of them
                  fieldPath: .relay.port
                default:
                  grpc:
                    port: 7672
                  health:
                    port: 9672
                  relay:
                    port: 7673
              virtualHosts:
                description: Virtual hosts in addition to `/`, which always exists. List `/` to give it limits.
                type: array
                items:
                  type: object
                  properties:
                    name:
                      description: Name of the virtual host.
                      type: string
                      maxLength: 255
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x1f\\x7f:]+$")
                        message: expected a name without ':', e.g. / or billing
                    limits:
                      description: Limits on what the clients of this virtual host can use.
                      type: object
                      properties:
                        maxConnections:
                          description: Maximum number of gRPC, AMQP and MQTT connections of logged-in users.
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        maxQueues:
                          description: Maximum number of queues that clients declare. StoreQueues are not counted.
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        maxStoredBytes:
                          description: Maximum total size of the stored messages. A message counts once for each queue that
                            holds it. Above this size, the publishers of the virtual host are stopped.
                          anyOf:
                          - type: integer
                          - type: string
                          x-kubernetes-int-or-string: true
                          maxLength: 40
                          pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                        maxSessions:
                          description: Maximum number of MQTT sessions, whether connected or offline.
                          type: integer
                          minimum: 0
                          maximum: 10000000
                        maxRetainedMessages:
                          description: Maximum number of retained MQTT messages.
                          type: integer
                          minimum: 0
                          maximum: 10000000
                      default: {}
                    defaultQueueType:
                      description: Type of a new durable queue that is declared without `x-queue-type`, and is neither exclusive
                        nor auto-delete.
                      type: string
                      enum:
                      - classic
                      - quorum
                      default: classic
                    queueDefaults:
                      description: Default settings of this virtual host's queues. The Store's `queueDefaults` supply those
                        that it does not set.
                      type: object
                      properties:
                        ackTimeout:
                          description: Time that a consumer has to acknowledge, requeue or reject its oldest delivery. No
                            timeout if omitted.
                          type: string
                          minLength: 2
                          maxLength: 40
                          x-kubernetes-validations:
                          - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                              && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                              + '0s').getMilliseconds()) >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                              + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 315360000000
                            message: expected 1ms to 3650d, as a number with a unit, e.g. 500ms, 5m or 10d
                        quorumDeliveryLimit:
                          description: Maximum number of deliveries of a message in a quorum queue that a client has declared.
                            No limit if omitted.
                          type: integer
                          minimum: 1
                          maximum: 65535
                        quorumUncountedNacks:
                          description: Whether a quorum queue's delivery limit ignores AMQP's `basic.nack` and `basic.recover`,
                            as in RabbitMQ 4.3. A requeue with `basic.reject`, and a closed channel, still count.
                          type: boolean
                          default: false
                        quorumPriorities:
                          description: Whether newly declared quorum queues have two priority levels, as in RabbitMQ 4. A
                            message with a priority above 4 has high priority. Such a queue delivers two high-priority messages
                            for each normal one.
                          type: boolean
                          default: false
                  required:
                  - name
                maxItems: 1000
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - name
              queueDefaults:
                description: Default settings of queues. A queue's own definition or a policy overrides them.
                type: object
                properties:
                  ackTimeout:
                    description: Time that a consumer has to acknowledge, requeue or reject its oldest delivery. No timeout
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
                  quorumDeliveryLimit:
                    description: Maximum number of deliveries of a message in a quorum queue that a client has declared. No
                      limit if omitted.
                    type: integer
                    minimum: 1
                    maximum: 65535
                  quorumUncountedNacks:
                    description: Whether a quorum queue's delivery limit ignores AMQP's `basic.nack` and `basic.recover`,
                      as in RabbitMQ 4.3. A requeue with `basic.reject`, and a closed channel, still count.
                    type: boolean
                    default: false
                  quorumPriorities:
                    description: Whether newly declared quorum queues have two priority levels, as in RabbitMQ 4. A message
                      with a priority above 4 has high priority. Such a queue delivers two high-priority messages for each
                      normal one.
                    type: boolean
                    default: false
                default:
                  quorumUncountedNacks: false
                  quorumPriorities: false
              mqtt:
                description: Logins and limits of MQTT clients.
                type: object
                properties:
                  anonymousUser:
                    description: Login name of the StoreUser to use for clients without credentials. If omitted, such clients
                      are refused.
                    type: string
                    maxLength: 255
                    x-kubernetes-validations:
                    - rule: self.matches("^[^\\x00-\\x1f\\x7f]+$")
                      message: expected a name without control characters
                  anonymousListeners:
                    description: 'MQTT listeners on which clients without credentials are logged in as `anonymousUser`. Default:
                      those that are not exposed. In a cluster, a listener is exposed by a Service whose type is not `ClusterIP`.
                      Elsewhere, it is exposed by an `address` other than loopback.'
                    type: array
                    items:
                      type: string
                      enum:
                      - mqtt
                      - mqtts
                      - ws
                      - wss
                    maxItems: 4
                    x-kubernetes-list-type: atomic
                  ignoreUnknownLogins:
                    description: Whether an MQTT client's user name and password are ignored if the Store has no password
                      for that name. The client then logs in with its certificate if it has one, and otherwise as `anonymousUser`.
                      This applies only on the `anonymousListeners`.
                    type: boolean
                    default: false
                  usernameAsClientIdListeners:
                    description: Listeners on which a client's user name replaces its client ID, so that each login has one
                      session.
                    type: array
                    items:
                      type: string
                      enum:
                      - mqtt
                      - mqtts
                      - ws
                      - wss
                    maxItems: 4
                    x-kubernetes-list-type: atomic
                  maxSessionExpiry:
                    description: Time for which a persistent session is kept without a connection. An MQTT 5 client can ask
                      for less.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 31536000000
                      message: expected 1s to 365d, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 7d
                  maxSubscriptions:
                    description: Maximum number of subscriptions per session.
                    type: integer
                    minimum: 1
                    maximum: 100000
                    default: 10000
                  maxSessionMessages:
                    description: 'Maximum number of unsent messages per session or shared subscription. Beyond it, the oldest
                      are dropped. Default: no limit. With `backlogOverflow: TrimOffline`, and for messages with QoS 0, the
                      default is 100,000.'
                    type: integer
                    minimum: 1
                    maximum: 10000000
                  maxSessionBytes:
                    description: 'Maximum size of the unsent messages of a session or shared subscription. Beyond it, the
                      oldest are dropped. Default: no limit. With `backlogOverflow: TrimOffline`, and for messages with QoS
                      0, the default is 128MiB.'
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1024 && self <= 1099511627776 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''1024'')) && !size.isGreaterThan(quantity(''1099511627776'')))'
                      message: expected 1KiB to 1TiB, as a number with a unit, e.g. 10MB or 16MiB
                  maxInflightMessages:
                    description: Maximum number of unacknowledged messages for a client that states no Receive Maximum, such
                      as any MQTT 3 client. A change applies to new connections. A low value, such as 20, spreads the backlog
                      of a shared subscription among its members.
                    type: integer
                    minimum: 1
                    maximum: 1000
                    default: 1000
                  maxBacklogBytes:
                    description: Maximum total size of the messages that wait for delivery to all MQTT sessions. A message
                      counts once, even if several sessions wait for it. Beyond this size, `backlogOverflow` applies. With
                      `BlockPublishers`, the queues of shared subscriptions count too.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1048576 && self <= 1099511627776 : [quantity(self.replace(''KB'',
                        ''k'').replace(''B'', ''''))].all(size, !size.isLessThan(quantity(''1048576'')) && !size.isGreaterThan(quantity(''1099511627776'')))'
                      message: expected 1MiB to 1TiB, as a number with a unit, e.g. 10MB or 16MiB
                    default: 1GiB
                  backlogOverflow:
                    description: Action when the backlogs of MQTT sessions reach `maxBacklogBytes`, or memory or disk space
                      runs out. `TrimOffline` drops the oldest messages of the offline sessions with the largest backlogs.
                      `BlockPublishers` drops nothing and makes publishers wait, so abandoned sessions can hold up the messages
                      between connected clients.
                    type: string
                    enum:
                    - BlockPublishers
                    - TrimOffline
                    default: BlockPublishers
                  maxRetainedBytes:
                    description: Maximum total size of all retained messages. A message that would exceed it is refused.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1024 && self <= 1099511627776 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''1024'')) && !size.isGreaterThan(quantity(''1099511627776'')))'
                      message: expected 1KiB to 1TiB, as a number with a unit, e.g. 10MB or 16MiB
                    default: 256MiB
                  reconnectGracePeriod:
                    description: Time that MQTT clients have to reconnect after a restart or failover, before their wills
                      are published. A shared subscription also keeps collecting messages for this long after its last member
                      has left.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 3600000
                      message: expected 1s to 1h, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 1m30s
                  dropRefusedMessages:
                    description: Whether to acknowledge, drop and count a message that can never be accepted, such as one
                      to a forbidden topic. Mosquitto does that. It applies unless `keepRefusedMessages` is true.
                    type: boolean
                    default: false
                  keepRefusedMessages:
                    description: 'Whether to acknowledge refused messages, and keep them in the queue `amq.mqtt.refused`.
                      This applies to MQTT 3 messages with QoS 1 or 2 whose topic is forbidden or invalid. If both this and
                      `dropRefusedMessages` are false, the client is disconnected, and may send the same message again forever.
                      Default: true, unless `dropRefusedMessages` is set.'
                    type: boolean
                  publishPresence:
                    description: Whether to publish a message below the topic `$presence` whenever a client connects or disconnects.
                    type: boolean
                    default: false
                default:
                  ignoreUnknownLogins: false
                  maxSessionExpiry: 7d
                  maxSubscriptions: 10000
                  maxInflightMessages: 1000
                  maxBacklogBytes: 1GiB
                  backlogOverflow: BlockPublishers
                  maxRetainedBytes: 256MiB
                  reconnectGracePeriod: 1m30s
                  dropRefusedMessages: false
                  publishPresence: false
              tls:
                description: 'Custom certificate for the gRPC server. Clients of its CA are trusted only with `trustClients:
                  true`. If omitted, the operator issues a certificate. Outside Kubernetes, use `--tls` instead.'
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
              storage:
                description: Disk storage settings.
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
                  size:
                    description: Size of the volume in Kubernetes.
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
                    default: 20GiB
                  freeLimit:
                    description: Free disk space below which an alarm is raised and publishers are blocked. Consumers are
                      not affected.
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
                  detachedRetention:
                    description: Retention period for the messages of a StoreQueue that was removed from the configuration.
                      Only time during which the service runs is counted.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 31536000000
                      message: expected 1s to 365d, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 7d
                x-kubernetes-validations:
                - rule: '!(has(self.freeLimit) && has(self.size) && (type(self.freeLimit) == int || isQuantity(self.freeLimit.replace(''KB'',
                    ''k'').replace(''B'', ''''))) && (type(self.size) == int || isQuantity(self.size.replace(''KB'', ''k'').replace(''B'',
                    '''')))) || (type(self.freeLimit) == int ? quantity(''0'').add(self.freeLimit) : quantity(self.freeLimit.replace(''KB'',
                    ''k'').replace(''B'', ''''))).compareTo((type(self.size) == int ? quantity(''0'').add(self.size) : quantity(self.size.replace(''KB'',
                    ''k'').replace(''B'', '''')))) <= 0'
                  message: must not exceed size; lower it or raise size
                  fieldPath: .freeLimit
                default:
                  size: 20GiB
                  freeLimit: 512MiB
                  detachedRetention: 7d
              restoreFrom:
                description: Backup to start from if the service has no data. Existing data is never replaced. Requires Kubernetes.
                  A change restarts the pods.
                type: object
                properties:
                  location:
                    description: The `spec.location` of the ScheduledBackup that wrote the backup.
                    type: string
                    maxLength: 512
                    x-kubernetes-validations:
                    - rule: self.matches("^(s3a?://[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]|abfss?://[a-z0-9][a-z0-9-]{1,61}[a-z0-9]@[a-z0-9]{3,24}\\.dfs\\.core\\.(windows\\.net|usgovcloudapi\\.net|chinacloudapi\\.cn)|gs://[a-z0-9][a-z0-9._-]{1,220}[a-z0-9])(/[0-9A-Za-z_=-][0-9A-Za-z._=-]*)*/?$")
                      message: expected s3://BUCKET/PATH, gs://BUCKET/PATH or abfss://CONTAINER@ACCOUNT.dfs.core.windows.net/PATH,
                        with letters, digits and '._=-' in the path
                  objectStorage:
                    description: Endpoint and credentials of the storage. The credentials must allow listing and reading objects.
                    type: object
                    properties:
                      secretRef:
                        description: Secret whose keys become environment variables, such as `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`,
                          `AZURE_STORAGE_ACCOUNT_KEY` or `GOOGLE_SERVICE_ACCOUNT_KEY`. `ca.crt` holds the server's private
                          CA.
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
                      workloadIdentity:
                        description: Whether to use the cloud identity of the account in `spec.pod.serviceAccountName`, which
                          needs no Secret.
                        type: boolean
                    x-kubernetes-validations:
                    - rule: has(self.secretRef) || (has(self.workloadIdentity) && self.workloadIdentity)
                      message: is required; set it, or set workloadIdentity to true
                      fieldPath: .secretRef
                  backup:
                    description: Name of the backup, which must exist. Defaults to the latest one.
                    type: string
                    maxLength: 29
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9]{8}T[0-9]{6}Z-[0-9a-f]{12}$")
                      message: expected the name of a backup, e.g. 20261128T030000Z-3f2a9c1e77b0
                  allowEmpty:
                    description: Whether the service starts empty if the location has no backup yet. One manifest then serves
                      both for the first installation and for recovery. A mistyped path has no backups either, so remove this
                      field once the first backup exists. An unreachable server or a missing bucket is always an error.
                    type: boolean
                    default: false
                required:
                - location
                - objectStorage
              fsync:
                description: Disk sync policy, which determines when a message is confirmed.
                type: object
                properties:
                  mode:
                    description: '`always` confirms a message after it is synced to disk, so it survives a power loss. `interval`
                      confirms after the write and syncs periodically. `none` confirms after the write and leaves syncing
                      to the operating system. In every mode, confirmed messages survive a process crash.'
                    type: string
                    enum:
                    - always
                    - interval
                    - none
                    default: always
                  interval:
                    description: 'Interval between syncs with `mode: interval`.'
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 60000
                      message: expected 1ms to 1m, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 200ms
                default:
                  mode: always
                  interval: 200ms
              memory:
                description: Memory limits.
                type: object
                properties:
                  limit:
                    description: Memory available to each pod's process. In Kubernetes it is also the container's memory limit.
                      The program itself needs about 90 MiB. The Store accepts no message larger than (`limit` - 64 MiB) /
                      12.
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
                    default: 1GiB
                  highWatermark:
                    description: Fraction of `limit` that messages may use. Above it, an alarm is raised and publishers are
                      blocked. Queues begin to move messages to disk earlier, at about `highWatermark` / 2 * (`limit` - 64
                      MiB).
                    type: number
                    x-kubernetes-validations:
                    - rule: self >= 0.1 && self <= 0.9
                      message: expected 0.1 to 0.9
                    default: 0.4
                default:
                  limit: 1GiB
                  highWatermark: 0.4
              messages:
                description: Size limits of messages.
                type: object
                properties:
                  maxSize:
                    description: 'Maximum size of a message, including its headers. Larger messages are refused. The Store''s
                      memory limits the size too: a message cannot exceed (`memory.limit` - 64 MiB) / 12. The default size
                      therefore needs a `memory.limit` of at least 256 MiB.'
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1000 && self <= 67108864 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''1000'')) && !size.isGreaterThan(quantity(''67108864'')))'
                      message: expected 1KB to 64MiB, as a number with a unit, e.g. 10MB or 16MiB
                    default: 16MiB
                default:
                  maxSize: 16MiB
              index:
                description: Where the Store keeps the index of its message files. `disk` is slower than `memory` but supports
                  more messages than fit in memory. A change requires a restart, which the operator performs.
                type: string
                enum:
                - memory
                - disk
                default: memory
              mirrors:
                description: Additional pods that replicate the Store, one of which takes over when the primary stops. A message
                  is confirmed once every in-sync replica has stored it. Requires Kubernetes.
                type: integer
                minimum: 0
                maximum: 4
                default: 0
              minInSyncReplicas:
                description: 'Number of replicas, including the primary, that must store a message before it is confirmed.
                  While fewer are in sync, publishers are blocked and consumers continue. With 2 and two mirrors, no confirmed
                  message depends on a single volume, and any one pod can be down. Like `mirrors`, it has no effect outside
                  Kubernetes. Default: 2 with two or more mirrors, once one of them has been in sync, and otherwise 1.'
                type: integer
                minimum: 1
                maximum: 5
              acceptOutdatedReplica:
                description: Lets a Store without mirrors start from a volume that used to be a replica, and may therefore
                  lack messages. Set it to the value that the `ReplicaOutdated` error shows. That value applies only to the
                  data for which the error was reported.
                type: string
                maxLength: 32
                x-kubernetes-validations:
                - rule: self.matches("replica-[0-9a-z]+")
                  message: expected the value in the ReplicaOutdated message, e.g. replica-3f2a9c1e
              access:
                description: Authorization rules for gRPC calls over TLS. If empty, a cluster admits `@forebay` and `@clients`,
                  and a host every client with a trusted certificate.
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
              grants:
                description: Other namespaces that may create queues, exchanges and users in this Store. Only used in Kubernetes.
                type: array
                items:
                  type: object
                  properties:
                    namespace:
                      description: Namespace whose StoreQueues, StoreExchanges, StorePolicies and StoreUsers are admitted.
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
                        message: expected an RFC 1123 label, e.g. default
                    virtualHost:
                      description: Virtual host to which the granted namespace's queues, exchanges and users are confined.
                      type: string
                      maxLength: 255
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x1f\\x7f:]+$")
                        message: expected a name without ':', e.g. / or billing
                      default: /
                    names:
                      description: Names of the queues, exchanges and routing keys that the granted namespace may create and
                        use. A name can be a pattern, e.g. `shop.*`.
                      type: array
                      items:
                        type: string
                        maxLength: 48
                        x-kubernetes-validations:
                        - rule: self.matches("^([-._A-Za-z0-9]+|([-._A-Za-z0-9]*[-._])?\\*)$") && !self.startsWith("amq.")
                          message: expected a name, a prefix that ends in '.*', '-*' or '_*', or '*'; not starting with 'amq.'
                      maxItems: 8
                      x-kubernetes-list-type: atomic
                    read:
                      description: Queues, exchanges and routing keys that the granted namespace may read, in addition to
                        those in `names`. Reading means consuming, purging and binding.
                      type: array
                      items:
                        type: string
                        maxLength: 48
                        x-kubernetes-validations:
                        - rule: self.matches("^([-._A-Za-z0-9]+|([-._A-Za-z0-9]*[-._])?\\*)$") && !self.startsWith("amq.")
                          message: expected a name, a prefix that ends in '.*', '-*' or '_*', or '*'; not starting with 'amq.'
                      maxItems: 8
                      x-kubernetes-list-type: atomic
                    write:
                      description: Exchanges and routing keys beyond those in `names` that the granted namespace may publish
                        to.
                      type: array
                      items:
                        type: string
                        maxLength: 48
                        x-kubernetes-validations:
                        - rule: self.matches("^([-._A-Za-z0-9]+|([-._A-Za-z0-9]*[-._])?\\*)$") && !self.startsWith("amq.")
                          message: expected a name, a prefix that ends in '.*', '-*' or '_*', or '*'; not starting with 'amq.'
                      maxItems: 8
                      x-kubernetes-list-type: atomic
                    maxResources:
                      description: Maximum number of resources that the namespace may create in this Store. The total size
                        of their specs is limited to this number times 2 KiB.
                      type: integer
                      minimum: 1
                      maximum: 5000
                      default: 100
                  required:
                  - namespace
                maxItems: 200
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - namespace
              externalService:
                description: Creates the Service `NAME-store-external` in a cluster, which exposes only the selected listeners.
                  In contrast, `service` exposes all listeners.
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
                  listeners:
                    description: 'Listeners to expose. Default: `grpc`, and `grpcs`, `amqps`, `mqtts` and `wss` if they are
                      enabled.'
                    type: array
                    items:
                      type: string
                      enum:
                      - grpc
                      - amqp
                      - amqps
                      - mqtt
                      - mqtts
                      - ws
                      - wss
                      - management
                      - grpcs
                    maxItems: 9
                    x-kubernetes-list-type: set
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
            - rule: '!has(self.minInSyncReplicas) || self.minInSyncReplicas <= self.mirrors + 1'
              message: must not exceed mirrors + 1; lower it or raise mirrors
              fieldPath: .minInSyncReplicas
            - rule: '!self.?externalService.?listeners.hasValue() || (has(self.listeners.amqp) || !(''amqp'' in self.externalService.listeners))
                && (has(self.listeners.amqps) || !(''amqps'' in self.externalService.listeners)) && (has(self.listeners.mqtt)
                || !(''mqtt'' in self.externalService.listeners)) && (has(self.listeners.mqtts) || !(''mqtts'' in self.externalService.listeners))
                && (has(self.listeners.ws) || !(''ws'' in self.externalService.listeners)) && (has(self.listeners.wss) ||
                !(''wss'' in self.externalService.listeners)) && (has(self.listeners.management) || !(''management'' in self.externalService.listeners))
                && (has(self.listeners.grpcs) || !(''grpcs'' in self.externalService.listeners))'
              message: must be enabled in spec.listeners
              fieldPath: .externalService.listeners
            - rule: '!self.?pod.?resources.?requests.?memory.hasValue() && !self.?pod.?resources.?limits.?memory.hasValue()'
              message: cannot set memory; use spec.memory.limit
              fieldPath: .pod.resources
            - rule: '!(has(oldSelf.mirrors) && oldSelf.mirrors > 0) || (has(self.mirrors) && self.mirrors > 0)'
              message: cannot be reduced to 0 because the remaining pod may be missing messages; use 1 or more, or create
                a new resource
              reason: FieldValueForbidden
              fieldPath: .mirrors
          status:
            description: Observed state of a Store.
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
              queues:
                description: Running queues and total queues, e.g. 2/3.
                type: string
                maxLength: 32
                x-kubernetes-validations:
                - rule: self.matches("^[0-9]+/[0-9]+$")
                  message: expected running/total, e.g. 2/3
              messages:
                description: Number of messages in all queues and states. Rounded to two significant digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              limits:
                description: Current usage of the limits that are set on virtual hosts and users. The first 100 are listed.
                type: array
                items:
                  type: object
                  properties:
                    virtualHost:
                      description: Name of the virtual host.
                      type: string
                      maxLength: 255
                    user:
                      description: Login name of the user.
                      type: string
                      maxLength: 255
                    resource:
                      description: The quantity that the limit applies to, e.g. `connections`.
                      type: string
                      maxLength: 32
                    used:
                      description: Current amount of the limited quantity. Rounded to two significant digits.
                      type: integer
                      minimum: 0
                      maximum: 9007199254740992
                    limit:
                      description: Configured maximum of the limited quantity.
                      type: integer
                      minimum: 0
                      maximum: 9007199254740992
                  required:
                  - resource
                  - used
                  - limit
                maxItems: 100
                x-kubernetes-list-type: atomic
              primary:
                description: The primary pod of a Store with mirrors; absent while there is none.
                type: string
                maxLength: 253
                x-kubernetes-validations:
                - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                  message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit
              members:
                description: The in-sync replicas, the primary first. Each holds every confirmed message and can take over.
                type: array
                items:
                  type: string
                  maxLength: 253
                  x-kubernetes-validations:
                  - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                    message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit
                maxItems: 16
                x-kubernetes-list-type: atomic
              inSync:
                description: In-sync replicas and total pods, e.g. 2/3.
                type: string
                maxLength: 32
                x-kubernetes-validations:
                - rule: self.matches("^[0-9]+/[0-9]+$")
                  message: expected in-sync/total, e.g. 2/3
              readers:
                description: The queues that Compactions have claimed for their exclusive use, each with its Compaction. At
                  most 2,000 are listed.
                type: array
                items:
                  type: object
                  properties:
                    source:
                      description: Name of the queue that a Compaction reads, or `POD/NAME` of the durable subscription that
                        a Shovel reads.
                      type: string
                      maxLength: 1024
                    namespace:
                      description: Namespace of the Compaction or Shovel.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                        message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit
                    name:
                      description: Name of the Compaction or Shovel, which may have been deleted.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                        message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit
                  required:
                  - source
                  - namespace
                  - name
                maxItems: 1000
                x-kubernetes-list-type: atomic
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
            && !(name in ["role/sender", "role/receiver", "role/viewer"]))).filter(words, size(words) > 0)) == 0 || (oldSelf.hasValue()
            && has(oldSelf.value().spec.access) && self.spec.access == oldSelf.value().spec.access)'
          message: has an unknown role; use one of role/sender, role/receiver, role/viewer
          fieldPath: .spec.access
          messageExpression: '"the role %s is unknown; use one of role/sender, role/receiver, role/viewer".format([self.spec.access.map(rule,
            rule.methods.filter(name, name.startsWith("role/") && !(name in ["role/sender", "role/receiver", "role/viewer"]))).filter(words,
            size(words) > 0)[0][0]])'
          optionalOldSelf: true
