# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: routers.forebay.dev
  labels:
    app.kubernetes.io/part-of: forebay
  annotations:
    forebay.dev/checksum: sha256:a64461d08188fb3181cf321c183eb26d94a9bf4b0a283a3a0ce4a1824cdf28d4
    helm.sh/resource-policy: keep
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: Router
    listKind: RouterList
    plural: routers
    singular: router
    shortNames:
    - rt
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
    - name: Threads
      type: integer
      description: Number of threads in the domain
      jsonPath: .status.threads
    - name: Links
      type: string
      description: Connected RouterLinks / total RouterLinks
      jsonPath: .status.links
    - name: Processes
      type: integer
      description: Number of attached processes
      jsonPath: .status.processes
      priority: 1
    - name: Alarms
      type: integer
      description: Number of active alarms
      jsonPath: .status.alarms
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
        description: A group of routers (a domain) that deliver messages between named endpoints, which are called threads.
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
            description: Desired state of a Router.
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
              domain:
                description: Name of the domain, the group of routers that this Router belongs to. It is the part after `@`
                  in the names of threads (message endpoints). A change requires a restart, which the operator performs.
                type: string
                maxLength: 63
                x-kubernetes-validations:
                - rule: self.matches("^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$")
                  message: expected lower-case letters, digits, '.' and '-', starting and ending with a letter or digit
                default: local
              replicas:
                description: Number of router pods in Kubernetes, which form a full mesh. A process can attach to any of them.
                  Outside Kubernetes one router runs, and `peers` lists the others.
                type: integer
                minimum: 1
                maximum: 32
                default: 1
              peers:
                description: Addresses of other routers of the same domain, in addition to this resource's pods. The list
                  may include the router's own address, so that all routers can share it.
                type: array
                items:
                  type: string
                  maxLength: 300
                  x-kubernetes-validations:
                  - rule: self.matches("^([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|\\[[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*\\]):([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])$")
                    message: expected HOST:PORT of a router, e.g. chat.example.com:7720 or [2001:db8::7]:7720
                maxItems: 64
                x-kubernetes-list-type: set
              listeners:
                description: Network listeners.
                type: object
                properties:
                  grpc:
                    description: gRPC listener for processes and for links from other routers.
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
                        default: 7720
                    default:
                      port: 7720
                  tcp:
                    description: TCP listener for processes, with the same TLS and access rules as gRPC. If omitted, remote
                      processes use gRPC.
                    type: object
                    properties:
                      address:
                        description: Address to listen on. Defaults to that of the gRPC listener.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9A-Za-z.-]+|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$")
                          message: 'expected an IP address or host name without a port, e.g. 127.0.0.1 or ::'
                      port:
                        description: Port to listen on. Client processes ask the gRPC listener for this port, and then connect
                          to it on the same host.
                        type: integer
                        minimum: 1
                        maximum: 65535
                        default: 7730
                  udp:
                    description: UDP socket for links to and from other routers. If omitted, UDP links are disabled.
                    type: object
                    properties:
                      keyFrom:
                        description: Source of the datagram authentication key. All routers linked over UDP must share it.
                        type: object
                        properties:
                          secretRef:
                            description: Secret key whose value, of 16 to 64 bytes, is used to authenticate datagrams.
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
                      address:
                        description: Address to listen on. Defaults to 127.0.0.1, or to all addresses in Kubernetes.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9A-Za-z.-]+|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$")
                          message: 'expected an IP address or host name without a port, e.g. 127.0.0.1 or ::'
                      port:
                        description: Port to listen on, also used as the source port of outgoing links. May be the same as
                          the gRPC port.
                        type: integer
                        minimum: 1
                        maximum: 65535
                        default: 7720
                    required:
                    - keyFrom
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
                        default: 9720
                    default:
                      port: 9720
                x-kubernetes-validations:
                - rule: '!(has(self.health) && has(self.health.port) && has(self.grpc) && has(self.grpc.port)) || self.health.port
                    != self.grpc.port'
                  message: must differ from grpc.port; change one of them
                  fieldPath: .health.port
                - rule: '!(has(self.tcp) && has(self.tcp.port) && has(self.grpc) && has(self.grpc.port)) || self.tcp.port
                    != self.grpc.port'
                  message: must differ from grpc.port; change one of them
                  fieldPath: .tcp.port
                - rule: '!(has(self.tcp) && has(self.tcp.port) && has(self.health) && has(self.health.port)) || self.tcp.port
                    != self.health.port'
                  message: must differ from health.port; change one of them
                  fieldPath: .tcp.port
                default:
                  grpc:
                    port: 7720
                  health:
                    port: 9720
              unixSocket:
                description: Whether processes on the router's machine or in its pod are offered a Unix socket, which is faster
                  than gRPC.
                type: boolean
                default: true
              externalService:
                description: Settings of the Kubernetes Service `NAME-links`, which exists if `listeners.udp` is set. If omitted,
                  the Service is reachable only in the cluster.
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
              tls:
                description: 'Custom certificate for the gRPC server and outgoing links. Links use it, and clients of its
                  CA are trusted, only with `trustClients: true`. If omitted, the operator issues a certificate. Outside Kubernetes,
                  use `--tls` instead.'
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
              heartbeat:
                description: Failure detection for processes and linked routers.
                type: object
                properties:
                  interval:
                    description: Interval between heartbeats, in both directions. A change also applies to attached processes.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 60000
                      message: expected 100ms to 1m, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 1s
                  missed:
                    description: Number of missed heartbeats after which a router or a client process considers the other
                      one lost. The router then treats the process as crashed, and tells all domains that its threads (named
                      endpoints) are gone. The transfer of a large message gets additional time.
                    type: integer
                    minimum: 2
                    maximum: 100
                    default: 3
                default:
                  interval: 1s
                  missed: 3
              queues:
                description: Limits of the in-memory send queue of each process and each linked router.
                type: object
                properties:
                  high:
                    description: High watermark. At this size, senders are asked to pause (xoff). Messages that they still
                      send are accepted.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 4000 && self <= 1073741824 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''4000'')) && !size.isGreaterThan(quantity(''1073741824'')))'
                      message: expected 4KB to 1GiB, as a number with a unit, e.g. 10MB or 16MiB
                    default: 8MiB
                  low:
                    description: Low watermark. Below this size, senders are asked to resume (xon).
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1000 && self <= 1073741824 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''1000'')) && !size.isGreaterThan(quantity(''1073741824'')))'
                      message: expected 1KB to 1GiB, as a number with a unit, e.g. 10MB or 16MiB
                    default: 4MiB
                  limit:
                    description: Maximum size of one send queue in memory. Messages that do not fit go to the Spill. Without
                      a Spill, a message is resent later if its sender retains it until delivery. Other messages are dropped
                      and counted.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 4000 && self <= 4294967296 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''4000'')) && !size.isGreaterThan(quantity(''4294967296'')))'
                      message: expected 4KB to 4GiB, as a number with a unit, e.g. 10MB or 16MiB
                    default: 64MiB
                x-kubernetes-validations:
                - rule: '!(has(self.low) && has(self.high) && (type(self.low) == int || isQuantity(self.low.replace(''KB'',
                    ''k'').replace(''B'', ''''))) && (type(self.high) == int || isQuantity(self.high.replace(''KB'', ''k'').replace(''B'',
                    '''')))) || (type(self.low) == int ? quantity(''0'').add(self.low) : quantity(self.low.replace(''KB'',
                    ''k'').replace(''B'', ''''))).compareTo((type(self.high) == int ? quantity(''0'').add(self.high) : quantity(self.high.replace(''KB'',
                    ''k'').replace(''B'', '''')))) <= 0'
                  message: must not exceed high; lower it or raise high
                  fieldPath: .low
                - rule: '!(has(self.high) && has(self.limit) && (type(self.high) == int || isQuantity(self.high.replace(''KB'',
                    ''k'').replace(''B'', ''''))) && (type(self.limit) == int || isQuantity(self.limit.replace(''KB'', ''k'').replace(''B'',
                    '''')))) || (type(self.high) == int ? quantity(''0'').add(self.high) : quantity(self.high.replace(''KB'',
                    ''k'').replace(''B'', ''''))).compareTo((type(self.limit) == int ? quantity(''0'').add(self.limit) : quantity(self.limit.replace(''KB'',
                    ''k'').replace(''B'', '''')))) <= 0'
                  message: must not exceed limit; lower it or raise limit
                  fieldPath: .high
                default:
                  high: 8MiB
                  low: 4MiB
                  limit: 64MiB
              spillRef:
                description: Spill (Redis server) that stores the messages that exceed `queues.limit`, and returns them in
                  order. If omitted, such messages are resent later by their senders or dropped, as `queues.limit` describes.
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
              memory:
                description: Memory limit of the container in Kubernetes. When the Router nears this limit, all queues together
                  are limited to a quarter of it, whatever `queues` allows.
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
                default: 1GiB
              maxProcesses:
                description: Maximum number of processes attached to one router. Further processes are asked to attach to
                  another.
                type: integer
                minimum: 1
                maximum: 100000
                default: 10000
              maxThreads:
                description: Maximum number of threads (named message endpoints) in the domain, at about 500 bytes of memory
                  each.
                type: integer
                minimum: 1
                maximum: 10000000
                default: 1000000
              retry:
                description: Time that a broken link between routers has to recover. It applies to links within the domain,
                  and to incoming links from other domains.
                type: object
                properties:
                  attempts:
                    description: Number of recovery attempts that a broken link between routers gets before its messages are
                      rerouted. Each attempt lasts `interval`. If there is no other route, unsent messages are dropped with
                      the notice `skal-drop-no-network`, and unacknowledged ones are reported as `skal-outcome-unknown`. A
                      link that is merely slow is not broken.
                    type: integer
                    minimum: 1
                    maximum: 100
                    default: 5
                  interval:
                    description: Duration of one attempt to recover a broken link. The total time allowed is `attempts` times
                      `interval`, plus eight network round trips.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 10 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 60000
                      message: expected 10ms to 1m, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 500ms
                default:
                  attempts: 5
                  interval: 500ms
              names:
                description: Rules that restrict which thread (endpoint) names each principal can register. If empty, all
                  names are allowed. After a change, registered threads whose names are no longer allowed are ended.
                type: array
                items:
                  type: object
                  properties:
                    principal:
                      description: Name or glob matched against the DNS and URI subject alternative names of the process's
                        certificate. `*` also matches processes without a certificate.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x20\\x7f]+$")
                        message: expected a name or glob, e.g. *.chat.example
                    names:
                      description: Names or globs of the threads (message endpoints) that the principal may register, without
                        `@DOMAIN`.
                      type: array
                      items:
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[A-Za-z0-9_.:/+*?\\[\\]!-]+$")
                          message: expected a thread name or glob, e.g. chat.*
                      maxItems: 20
                      minItems: 1
                      x-kubernetes-list-type: atomic
                  required:
                  - principal
                  - names
                maxItems: 200
                x-kubernetes-list-type: atomic
              domains:
                description: Rules that restrict which routers can link to this one, according to the domain that they belong
                  to. The rules also apply to routers of this domain, except the Router's own pods. If empty, any router with
                  a valid certificate can link. A change also closes the links that the rules no longer admit.
                type: array
                items:
                  type: object
                  properties:
                    domain:
                      description: Domain to which the rule applies, or a glob. It is matched against the domain that a connecting
                        router reports.
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches("^[a-z0-9.*?\\[\\]!-]+$")
                        message: expected a domain or glob, e.g. *.example
                    principals:
                      description: Names or globs matched against the remote router's certificate. `*` also matches routers
                        without a certificate, which includes all that link over UDP.
                      type: array
                      items:
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[^\\x00-\\x20\\x7f]+$")
                          message: expected a name or glob, e.g. *.chat.example
                      maxItems: 20
                      minItems: 1
                      x-kubernetes-list-type: atomic
                      default:
                      - '*'
                  required:
                  - domain
                maxItems: 200
                x-kubernetes-list-type: atomic
              access:
                description: Authorization rules for gRPC calls over TLS. Processes need `Attach`, and other Routers need
                  `Link`. Other clients need `Send`, `Request` or `Subscribe`. If empty, a cluster admits `@forebay`, `@clients`
                  and links from the namespace's Routers. A host then admits every client with a trusted certificate.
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
            - rule: '!has(oldSelf.spillRef) || (has(self.spillRef) && self.spillRef == oldSelf.spillRef)'
              message: cannot be changed or removed once set, because spilled messages are stored in that Spill; revert it
                or create a new resource
              reason: FieldValueForbidden
              fieldPath: .spillRef
          status:
            description: Observed state of a Router.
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
              threads:
                description: Number of threads (named message endpoints) in the Router's domain. Rounded to two significant
                  digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              processes:
                description: Number of processes attached to all pods. Rounded to two significant digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              links:
                description: Connected RouterLinks and total RouterLinks, e.g. 2/3.
                type: string
                maxLength: 32
                x-kubernetes-validations:
                - rule: self.matches("^[0-9]+/[0-9]+$")
                  message: expected up/total, e.g. 2/3
              alarms:
                description: Number of active alarms. Rounded to two significant digits.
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
            && !(name in ["role/sender", "role/receiver", "role/viewer"]))).filter(words, size(words) > 0)) == 0 || (oldSelf.hasValue()
            && has(oldSelf.value().spec.access) && self.spec.access == oldSelf.value().spec.access)'
          message: has an unknown role; use one of role/sender, role/receiver, role/viewer
          fieldPath: .spec.access
          messageExpression: '"the role %s is unknown; use one of role/sender, role/receiver, role/viewer".format([self.spec.access.map(rule,
            rule.methods.filter(name, name.startsWith("role/") && !(name in ["role/sender", "role/receiver", "role/viewer"]))).filter(words,
            size(words) > 0)[0][0]])'
          optionalOldSelf: true
    selectableFields:
    - jsonPath: .spec.spillRef.name
