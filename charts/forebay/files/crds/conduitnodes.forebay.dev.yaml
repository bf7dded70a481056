# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: conduitnodes.forebay.dev
  labels:
    app.kubernetes.io/part-of: forebay
  annotations:
    forebay.dev/checksum: sha256:846c54184533f13dada9fdf0a8f0929451f7c6fce8a71f7ebbd252cd55f13909
    helm.sh/resource-policy: keep
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: ConduitNode
    listKind: ConduitNodeList
    plural: conduitnodes
    singular: conduitnode
    shortNames:
    - cn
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
    - name: Peers
      type: integer
      description: Number of distinct peers of all pods
      jsonPath: .status.peers
    - name: Undelivered
      type: integer
      description: Number of samples dropped or timed out
      jsonPath: .status.undelivered
    - name: Resources
      type: integer
      description: Number of known conduit resources
      jsonPath: .status.resources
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
        description: Publish/subscribe nodes that exchange samples with peers over lossy networks. This schema is from Forebay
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
            description: Desired state of a ConduitNode.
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
              peerId:
                description: ID by which peers identify the node, including across restarts. In Kubernetes the first pod uses
                  this ID and each other pod appends its ordinal as one more byte. If omitted, it is derived from the resource's
                  UID and the pod's ordinal.
                type: string
                maxLength: 30
                x-kubernetes-validations:
                - rule: self.matches("^([0-9a-f]{2}){1,15}$")
                  message: expected 1 to 15 bytes as pairs of hexadecimal digits, e.g. 0a1b2c
              replicas:
                description: Number of node pods in Kubernetes, which form a full mesh. Nodes do not relay samples, so an
                  external peer needs a session with each pod, through that pod's Service. Outside Kubernetes one node runs,
                  and `peers` lists the others.
                type: integer
                minimum: 1
                maximum: 16
                default: 1
              hostNetwork:
                description: Whether the pods use the network of their Kubernetes node, with at most one pod per node. Required
                  for multicast if the pod network does not support it.
                type: boolean
                default: false
              listeners:
                description: Network listeners.
                type: object
                properties:
                  udp:
                    description: UDP socket on which datagrams are received and sent.
                    type: object
                    properties:
                      address:
                        description: Address to listen on. Defaults to 127.0.0.1, or to all addresses in Kubernetes. The node
                          also sends from this address, so with a loopback address it reaches no other machine.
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
                        default: 7448
                    default:
                      port: 7448
                  multicast:
                    description: Multicast group used for peer discovery and for messages addressed to all peers. If omitted,
                      such messages are sent to each peer individually. Most pod networks do not support multicast, so also
                      set `hostNetwork`.
                    type: object
                    properties:
                      group:
                        description: IPv4 address of the multicast group.
                        type: string
                        maxLength: 15
                        x-kubernetes-validations:
                        - rule: self.matches("^(22[4-9]|23[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3}$")
                          message: expected an IPv4 address from 224.0.0.0 to 239.255.255.255
                        default: 239.255.0.1
                      port:
                        description: Port of the multicast group.
                        type: integer
                        minimum: 1
                        maximum: 65535
                        default: 7447
                      interface:
                        description: Address of the interface used to join and send to the group. If omitted, the operating
                          system chooses.
                        type: string
                        maxLength: 15
                        x-kubernetes-validations:
                        - rule: self.matches("^(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3}$")
                          message: expected the IPv4 address of an interface, e.g. 192.0.2.7
                  tcp:
                    description: TCP listener for peers. If omitted, the node accepts no TCP connections but still connects
                      to `tcp/` peers.
                    type: object
                    properties:
                      address:
                        description: Address to listen on. Defaults to 127.0.0.1, or to all addresses in Kubernetes.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9A-Za-z.-]+|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$")
                          message: 'expected an IP address or host name without a port, e.g. 127.0.0.1 or ::'
                      port:
                        description: Port to listen on. May be the same as the UDP port.
                        type: integer
                        minimum: 1
                        maximum: 65535
                        default: 7448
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
                        default: 7449
                    default:
                      port: 7449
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
                        default: 9449
                    default:
                      port: 9449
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
                - rule: '!(has(self.multicast) && has(self.multicast.port) && has(self.udp) && has(self.udp.port)) || self.multicast.port
                    != self.udp.port'
                  message: must differ from udp.port; change one of them
                  fieldPath: .multicast.port
                default:
                  udp:
                    port: 7448
                  grpc:
                    port: 7449
                  health:
                    port: 9449
              externalService:
                description: Settings of the per-pod Kubernetes Services `NAME-conduit-N`, which exist unless `hostNetwork`
                  is set. If omitted, they are reachable only in the cluster.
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
              peers:
                description: Addresses of peers to contact directly, in addition to this resource's pods and the multicast
                  group. Host names are resolved periodically, and all their addresses are used.
                type: array
                items:
                  type: string
                  maxLength: 300
                  x-kubernetes-validations:
                  - rule: self.matches("^(udp|tcp)/([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|\\[[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*\\]):([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])$")
                    message: expected udp/HOST:PORT or tcp/HOST:PORT, e.g. udp/press.example.com:7448 or tcp/[2001:db8::7]:7448
                maxItems: 256
                x-kubernetes-list-type: set
              scouting:
                description: Peer discovery settings.
                type: object
                properties:
                  enabled:
                    description: Whether the node sends SCOUT messages to discover peers. It always answers those of other
                      nodes.
                    type: boolean
                    default: true
                  interval:
                    description: Interval between SCOUT messages.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 3600000
                      message: expected 100ms to 1h, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 3s
                  count:
                    description: Number of SCOUT messages after which discovery stops. 0 means never. The count starts again
                      when the network comes up, or when a peer in `peers` has a new address.
                    type: integer
                    minimum: 0
                    maximum: 1000000
                    default: 0
                  resolveInterval:
                    description: Interval between DNS lookups of the host names in `peers`. All addresses of a name are used.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 3600000
                      message: expected 1s to 1h, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 30s
                  timeout:
                    description: Maximum time after startup that publishers wait for the node to find its peers and their
                      subscriptions. Only publishers with the congestion policy `block` or `spill` wait, and only if the node
                      has `peers`, other replicas or a multicast group.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 300000
                      message: expected 0s to 5m, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 5s
                default:
                  enabled: true
                  interval: 3s
                  count: 0
                  resolveInterval: 30s
                  timeout: 5s
              lease:
                description: Time after this node's last datagram for which peers consider it alive, in steps of 100 ms. The
                  node sends at least four datagrams per lease. `0s` never expires. Peers apply the lease that a node advertises,
                  not their own.
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 86400000
                  message: expected 0s to 24h, as a number with a unit, e.g. 500ms, 5m or 10d
                default: 5s
              resumePeriod:
                description: Time for which a session with another Forebay node can resume without loss after it has timed
                  out. A session times out when the peer's lease expires. During this period, unacknowledged samples are kept
                  and publishers get backpressure. `0s` ends the session at once.
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 86400000
                  message: expected 0s to 24h, as a number with a unit, e.g. 500ms, 5m or 10d
                default: 1m
              opening:
                description: Retry settings for opening a session with a peer.
                type: object
                properties:
                  interval:
                    description: Interval between OPEN messages to a peer that does not respond.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 300000
                      message: expected 100ms to 5m, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 1s
                  tries:
                    description: Number of unanswered OPEN messages after which the node stops trying until it hears from
                      the peer again.
                    type: integer
                    minimum: 1
                    maximum: 1000
                    default: 5
                default:
                  interval: 1s
                  tries: 5
              numbers:
                description: Width of sequence numbers. `standard` is 14 bits, as in all zhe implementations. `long` is 28
                  bits, for networks with long delays; peers that do not also use `long` are refused.
                type: string
                enum:
                - standard
                - long
                default: standard
              conduits:
                description: Settings of the conduits (ordered streams of samples) that send to all peers, numbered from 0.
                  Each publisher selects one. Each conduit has its own send window, so congestion on one does not block another.
                  All nodes should have the same number of conduits. Defaults to two.
                type: array
                items:
                  type: object
                  properties:
                    window:
                      description: 'Send window: limits on unacknowledged samples. When it is full, the congestion policy
                        applies.'
                      type: object
                      properties:
                        size:
                          description: Maximum size of unacknowledged samples, including their headers.
                          anyOf:
                          - type: integer
                          - type: string
                          x-kubernetes-int-or-string: true
                          maxLength: 40
                          pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                          default: 16KiB
                        maxSize:
                          description: Size up to which the send window grows automatically, to use the full bandwidth to
                            another Forebay node. If omitted, the window grows up to 4 MiB, or not at all if its `size` or
                            `samples` is set below the default.
                          anyOf:
                          - type: integer
                          - type: string
                          x-kubernetes-int-or-string: true
                          maxLength: 40
                          pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                        samples:
                          description: 'Maximum number of unacknowledged samples. Must be below 8,192 with `numbers: standard`,
                            and in a unicast conduit without `extras.longNumbers`.'
                          type: integer
                          minimum: 1
                          maximum: 1000000
                          default: 1600
                        drainTo:
                          description: How far a full send window must drain before it accepts samples again, as a fraction
                            of its size. With 0, it must become empty. For a window that can grow (see `maxSize`), only unsent
                            samples count, and a value below 0.5 is treated as 0.5.
                          type: number
                          x-kubernetes-validations:
                          - rule: self >= 0.0 && self <= 1.0
                            message: expected 0 to 1
                          default: 0.0
                      default:
                        size: 16KiB
                        samples: 1600
                        drainTo: 0.0
                    latencyBudget:
                      description: Maximum time that a sample waits to be batched with others in one datagram. `0s` sends
                        immediately. With a value of `10ms` or less, a sample waits only while earlier samples are in flight.
                      type: string
                      minLength: 2
                      maxLength: 40
                      x-kubernetes-validations:
                      - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") &&
                          (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                          + '0s').getMilliseconds()) >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                          + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 60000
                        message: expected 0s to 1m, as a number with a unit, e.g. 500ms, 5m or 10d
                      default: 10ms
                    packetSize:
                      description: Maximum size of a datagram. Datagrams normally stay within `fillSize`, unless a message
                        cannot be fragmented.
                      type: integer
                      minimum: 128
                      maximum: 65507
                      default: 1472
                    fillSize:
                      description: Size up to which samples are batched into one datagram. It cannot exceed `packetSize`.
                        The default is 1,200 bytes, which fits through common tunnels. If you change `packetSize`, the default
                        is `packetSize` instead. Set it to 1472 to make full use of Ethernet with IPv4.
                      type: integer
                      minimum: 128
                      maximum: 65507
                    synch:
                      description: Timing of SYNCH messages, which request acknowledgements from peers.
                      type: object
                      properties:
                        interval:
                          description: Time to wait for an acknowledgement before sending a SYNCH message.
                          type: string
                          minLength: 2
                          maxLength: 40
                          x-kubernetes-validations:
                          - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                              && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                              + '0s').getMilliseconds()) >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                              + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 60000
                            message: expected 1ms to 1m, as a number with a unit, e.g. 500ms, 5m or 10d
                          default: 10ms
                        longest:
                          description: Maximum interval between SYNCH messages, which request acknowledgements. The interval
                            doubles while no acknowledgement arrives.
                          type: string
                          minLength: 2
                          maxLength: 40
                          x-kubernetes-validations:
                          - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                              && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                              + '0s').getMilliseconds()) >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                              + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 300000
                            message: expected 1ms to 5m, as a number with a unit, e.g. 500ms, 5m or 10d
                          default: 1s
                      x-kubernetes-validations:
                      - rule: '!(has(self.interval) && has(self.longest) && self.interval.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                          && self.longest.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"))
                          || (int(''0'' + self.interval.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000 + duration(self.interval.find(''([0-9]+[hms]+)*$'')
                          + ''0s'').getMilliseconds()) <= (int(''0'' + self.longest.find(''^[0-9]+d'').replace(''d'', ''''))
                          * 86400000 + duration(self.longest.find(''([0-9]+[hms]+)*$'') + ''0s'').getMilliseconds())'
                        message: must not exceed longest; lower it or raise longest
                        fieldPath: .interval
                      default:
                        interval: 10ms
                        longest: 1s
                    roundTrip:
                      description: Lower bound of the round-trip time, which the node measures. Retransmissions are at least
                        this far apart.
                      type: string
                      minLength: 2
                      maxLength: 40
                      x-kubernetes-validations:
                      - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") &&
                          (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                          + '0s').getMilliseconds()) >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                          + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 60000
                        message: expected 0s to 1m, as a number with a unit, e.g. 500ms, 5m or 10d
                      default: 1ms
                    reorderSamples:
                      description: Maximum number of out-of-order samples buffered per peer. With 0, they are discarded and
                        requested again.
                      type: integer
                      minimum: 0
                      maximum: 8191
                      default: 256
                maxItems: 32
                minItems: 1
                x-kubernetes-list-type: atomic
                default:
                - window:
                    size: 16KiB
                    samples: 1600
                    drainTo: 0.0
                  latencyBudget: 10ms
                  packetSize: 1472
                  synch:
                    interval: 10ms
                    longest: 1s
                  roundTrip: 1ms
                  reorderSamples: 256
                - window:
                    size: 16KiB
                    samples: 1600
                    drainTo: 0.0
                  latencyBudget: 10ms
                  packetSize: 1472
                  synch:
                    interval: 10ms
                    longest: 1s
                  roundTrip: 1ms
                  reorderSamples: 256
              unicast:
                description: Settings of the unicast conduit to each peer.
                type: object
                properties:
                  window:
                    description: 'Send window: limits on unacknowledged samples. When it is full, the congestion policy applies.'
                    type: object
                    properties:
                      size:
                        description: Maximum size of unacknowledged samples, including their headers.
                        anyOf:
                        - type: integer
                        - type: string
                        x-kubernetes-int-or-string: true
                        maxLength: 40
                        pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                        x-kubernetes-validations:
                        - rule: 'type(self) == int ? self >= 256 && self <= 268435456 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                            ''''))].all(size, !size.isLessThan(quantity(''256'')) && !size.isGreaterThan(quantity(''268435456'')))'
                          message: expected 256B to 256MiB, as a number with a unit, e.g. 10MB or 16MiB
                        default: 64KiB
                      maxSize:
                        description: Size up to which the send window grows automatically, to use the full bandwidth to another
                          Forebay node. If omitted, the window grows up to 4 MiB, or not at all if its `size` or `samples`
                          is set below the default.
                        anyOf:
                        - type: integer
                        - type: string
                        x-kubernetes-int-or-string: true
                        maxLength: 40
                        pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                        x-kubernetes-validations:
                        - rule: 'type(self) == int ? self >= 256 && self <= 268435456 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                            ''''))].all(size, !size.isLessThan(quantity(''256'')) && !size.isGreaterThan(quantity(''268435456'')))'
                          message: expected 256B to 256MiB, as a number with a unit, e.g. 10MB or 16MiB
                      samples:
                        description: 'Maximum number of unacknowledged samples. Must be below 8,192 with `numbers: standard`,
                          and in a unicast conduit without `extras.longNumbers`.'
                        type: integer
                        minimum: 1
                        maximum: 1000000
                        default: 1600
                      drainTo:
                        description: How far a full send window must drain before it accepts samples again, as a fraction
                          of its size. With 0, it must become empty. For a window that can grow (see `maxSize`), only unsent
                          samples count, and a value below 0.5 is treated as 0.5.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 0.0 && self <= 1.0
                          message: expected 0 to 1
                        default: 0.0
                    default:
                      size: 64KiB
                      samples: 1600
                      drainTo: 0.0
                  latencyBudget:
                    description: Maximum time that a sample waits to be batched with others in one datagram. `0s` sends immediately.
                      With a value of `10ms` or less, a sample waits only while earlier samples are in flight.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 60000
                      message: expected 0s to 1m, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 10ms
                  packetSize:
                    description: Maximum size of a datagram. Datagrams normally stay within `fillSize`, unless a message cannot
                      be fragmented.
                    type: integer
                    minimum: 128
                    maximum: 65507
                    default: 1472
                  fillSize:
                    description: Size up to which samples are batched into one datagram. It cannot exceed `packetSize`. The
                      default is 1,200 bytes, which fits through common tunnels. If you change `packetSize`, the default is
                      `packetSize` instead. Set it to 1472 to make full use of Ethernet with IPv4.
                    type: integer
                    minimum: 128
                    maximum: 65507
                  synch:
                    description: Timing of SYNCH messages, which request acknowledgements from peers.
                    type: object
                    properties:
                      interval:
                        description: Time to wait for an acknowledgement before sending a SYNCH message.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 60000
                          message: expected 1ms to 1m, as a number with a unit, e.g. 500ms, 5m or 10d
                        default: 10ms
                      longest:
                        description: Maximum interval between SYNCH messages, which request acknowledgements. The interval
                          doubles while no acknowledgement arrives.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 300000
                          message: expected 1ms to 5m, as a number with a unit, e.g. 500ms, 5m or 10d
                        default: 1s
                    x-kubernetes-validations:
                    - rule: '!(has(self.interval) && has(self.longest) && self.interval.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                        && self.longest.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"))
                        || (int(''0'' + self.interval.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000 + duration(self.interval.find(''([0-9]+[hms]+)*$'')
                        + ''0s'').getMilliseconds()) <= (int(''0'' + self.longest.find(''^[0-9]+d'').replace(''d'', ''''))
                        * 86400000 + duration(self.longest.find(''([0-9]+[hms]+)*$'') + ''0s'').getMilliseconds())'
                      message: must not exceed longest; lower it or raise longest
                      fieldPath: .interval
                    default:
                      interval: 10ms
                      longest: 1s
                  roundTrip:
                    description: Lower bound of the round-trip time, which the node measures. Retransmissions are at least
                      this far apart.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 60000
                      message: expected 0s to 1m, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 1ms
                  reorderSamples:
                    description: Maximum number of out-of-order samples buffered per peer. With 0, they are discarded and
                      requested again.
                    type: integer
                    minimum: 0
                    maximum: 8191
                    default: 256
                default:
                  window:
                    size: 64KiB
                    samples: 1600
                    drainTo: 0.0
                  latencyBudget: 10ms
                  packetSize: 1472
                  synch:
                    interval: 10ms
                    longest: 1s
                  roundTrip: 1ms
                  reorderSamples: 256
              unicastByPeer:
                description: Unicast conduit settings for specific peers, used instead of `unicast`.
                type: array
                items:
                  type: object
                  properties:
                    window:
                      description: 'Send window: limits on unacknowledged samples. When it is full, the congestion policy
                        applies.'
                      type: object
                      properties:
                        size:
                          description: Maximum size of unacknowledged samples, including their headers.
                          anyOf:
                          - type: integer
                          - type: string
                          x-kubernetes-int-or-string: true
                          maxLength: 40
                          pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                          default: 64KiB
                        maxSize:
                          description: Size up to which the send window grows automatically, to use the full bandwidth to
                            another Forebay node. If omitted, the window grows up to 4 MiB, or not at all if its `size` or
                            `samples` is set below the default.
                          anyOf:
                          - type: integer
                          - type: string
                          x-kubernetes-int-or-string: true
                          maxLength: 40
                          pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                        samples:
                          description: 'Maximum number of unacknowledged samples. Must be below 8,192 with `numbers: standard`,
                            and in a unicast conduit without `extras.longNumbers`.'
                          type: integer
                          minimum: 1
                          maximum: 1000000
                          default: 1600
                        drainTo:
                          description: How far a full send window must drain before it accepts samples again, as a fraction
                            of its size. With 0, it must become empty. For a window that can grow (see `maxSize`), only unsent
                            samples count, and a value below 0.5 is treated as 0.5.
                          type: number
                          x-kubernetes-validations:
                          - rule: self >= 0.0 && self <= 1.0
                            message: expected 0 to 1
                          default: 0.0
                      default:
                        size: 64KiB
                        samples: 1600
                        drainTo: 0.0
                    latencyBudget:
                      description: Maximum time that a sample waits to be batched with others in one datagram. `0s` sends
                        immediately. With a value of `10ms` or less, a sample waits only while earlier samples are in flight.
                      type: string
                      minLength: 2
                      maxLength: 40
                      x-kubernetes-validations:
                      - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") &&
                          (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                          + '0s').getMilliseconds()) >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                          + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 60000
                        message: expected 0s to 1m, as a number with a unit, e.g. 500ms, 5m or 10d
                      default: 10ms
                    packetSize:
                      description: Maximum size of a datagram. Datagrams normally stay within `fillSize`, unless a message
                        cannot be fragmented.
                      type: integer
                      minimum: 128
                      maximum: 65507
                      default: 1472
                    fillSize:
                      description: Size up to which samples are batched into one datagram. It cannot exceed `packetSize`.
                        The default is 1,200 bytes, which fits through common tunnels. If you change `packetSize`, the default
                        is `packetSize` instead. Set it to 1472 to make full use of Ethernet with IPv4.
                      type: integer
                      minimum: 128
                      maximum: 65507
                    synch:
                      description: Timing of SYNCH messages, which request acknowledgements from peers.
                      type: object
                      properties:
                        interval:
                          description: Time to wait for an acknowledgement before sending a SYNCH message.
                          type: string
                          minLength: 2
                          maxLength: 40
                          x-kubernetes-validations:
                          - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                              && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                              + '0s').getMilliseconds()) >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                              + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 60000
                            message: expected 1ms to 1m, as a number with a unit, e.g. 500ms, 5m or 10d
                          default: 10ms
                        longest:
                          description: Maximum interval between SYNCH messages, which request acknowledgements. The interval
                            doubles while no acknowledgement arrives.
                          type: string
                          minLength: 2
                          maxLength: 40
                          x-kubernetes-validations:
                          - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                              && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                              + '0s').getMilliseconds()) >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                              + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 300000
                            message: expected 1ms to 5m, as a number with a unit, e.g. 500ms, 5m or 10d
                          default: 1s
                      x-kubernetes-validations:
                      - rule: '!(has(self.interval) && has(self.longest) && self.interval.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                          && self.longest.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"))
                          || (int(''0'' + self.interval.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000 + duration(self.interval.find(''([0-9]+[hms]+)*$'')
                          + ''0s'').getMilliseconds()) <= (int(''0'' + self.longest.find(''^[0-9]+d'').replace(''d'', ''''))
                          * 86400000 + duration(self.longest.find(''([0-9]+[hms]+)*$'') + ''0s'').getMilliseconds())'
                        message: must not exceed longest; lower it or raise longest
                        fieldPath: .interval
                      default:
                        interval: 10ms
                        longest: 1s
                    roundTrip:
                      description: Lower bound of the round-trip time, which the node measures. Retransmissions are at least
                        this far apart.
                      type: string
                      minLength: 2
                      maxLength: 40
                      x-kubernetes-validations:
                      - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") &&
                          (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                          + '0s').getMilliseconds()) >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                          + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 60000
                        message: expected 0s to 1m, as a number with a unit, e.g. 500ms, 5m or 10d
                      default: 1ms
                    reorderSamples:
                      description: Maximum number of out-of-order samples buffered per peer. With 0, they are discarded and
                        requested again.
                      type: integer
                      minimum: 0
                      maximum: 8191
                      default: 256
                    peerId:
                      description: ID of the peer, as shown by `forebay conduit peers`.
                      type: string
                      maxLength: 32
                      x-kubernetes-validations:
                      - rule: self.matches("^([0-9a-f]{2}){1,16}$")
                        message: expected 1 to 16 bytes as pairs of hexadecimal digits, e.g. 0a1b2c
                  required:
                  - peerId
                maxItems: 256
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - peerId
              extras:
                description: Protocol extensions offered to other Forebay nodes.
                type: object
                properties:
                  longNumbers:
                    description: Whether unicast conduits use 28-bit sequence numbers, for high-throughput or high-latency
                      networks.
                    type: boolean
                    default: true
                  history:
                    description: Whether late-joining subscribers can request recent samples.
                    type: boolean
                    default: true
                  liveliness:
                    description: Whether liveliness tokens, which signal that their owner is alive, are supported.
                    type: boolean
                    default: true
                  queries:
                    description: Whether queries, pull subscriptions, selections and bindings are supported. A selection is
                      a numeric ID for a URI pattern. A binding is an additional numeric ID for a URI or pattern that already
                      has one.
                    type: boolean
                    default: true
                  fragments:
                    description: Fragmentation of samples larger than a datagram.
                    type: object
                    properties:
                      enabled:
                        description: Whether fragmented samples are sent and accepted.
                        type: boolean
                        default: true
                      maxSample:
                        description: Maximum size of a fragmented sample that the node accepts. Advertised to peers.
                        anyOf:
                        - type: integer
                        - type: string
                        x-kubernetes-int-or-string: true
                        maxLength: 40
                        pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                        x-kubernetes-validations:
                        - rule: 'type(self) == int ? self >= 1000 && self <= 268435456 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                            ''''))].all(size, !size.isLessThan(quantity(''1000'')) && !size.isGreaterThan(quantity(''268435456'')))'
                          message: expected 1KB to 256MiB, as a number with a unit, e.g. 10MB or 16MiB
                        default: 4MiB
                      buffer:
                        description: Reassembly memory per peer.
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
                        default: 8MiB
                      timeout:
                        description: Reassembly timeout. An unreliable sample is dropped if its next fragment does not arrive
                          within this time.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 3600000
                          message: expected 100ms to 1h, as a number with a unit, e.g. 500ms, 5m or 10d
                        default: 10s
                    x-kubernetes-validations:
                    - rule: '!(has(self.maxSample) && has(self.buffer) && (type(self.maxSample) == int || isQuantity(self.maxSample.replace(''KB'',
                        ''k'').replace(''B'', ''''))) && (type(self.buffer) == int || isQuantity(self.buffer.replace(''KB'',
                        ''k'').replace(''B'', '''')))) || (type(self.maxSample) == int ? quantity(''0'').add(self.maxSample)
                        : quantity(self.maxSample.replace(''KB'', ''k'').replace(''B'', ''''))).compareTo((type(self.buffer)
                        == int ? quantity(''0'').add(self.buffer) : quantity(self.buffer.replace(''KB'', ''k'').replace(''B'',
                        '''')))) <= 0'
                      message: must not exceed buffer; lower it or raise buffer
                      fieldPath: .maxSample
                    default:
                      enabled: true
                      maxSample: 4MiB
                      buffer: 8MiB
                      timeout: 10s
                default:
                  longNumbers: true
                  history: true
                  liveliness: true
                  queries: true
                  fragments:
                    enabled: true
                    maxSample: 4MiB
                    buffer: 8MiB
                    timeout: 10s
              authentication:
                description: Datagram authentication with a keyed hash (MAC), and the rights of devices. The traffic is not
                  encrypted. If omitted, the node admits only the peers that have the key in the Secret `forebay-conduit-key`,
                  which the operator generates for the namespace's nodes. Outside Kubernetes, it then admits only peers on
                  loopback.
                type: object
                properties:
                  keys:
                    description: Shared keys that authenticate datagrams. A peer that has one may use every URI and peer ID.
                      The node's other pods are such peers. The first key signs outgoing datagrams; any key is accepted on
                      incoming ones. To rotate keys, append the new key on all nodes, then move it to the front on all nodes,
                      then remove the old key.
                    type: array
                    items:
                      type: object
                      properties:
                        id:
                          description: Number that identifies the key on all nodes.
                          type: integer
                          minimum: 0
                          maximum: 255
                        keyFrom:
                          description: Source of the key.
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
                                    message: expected lower-case letters, digits, '-' and '.', starting and ending with a
                                      letter or digit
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
                      - id
                      - keyFrom
                    maxItems: 8
                    minItems: 1
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys:
                    - id
                  tolerance:
                    description: Maximum clock skew between two nodes.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 3600000
                      message: expected 1s to 1h, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 30s
                  devices:
                    description: 'Access rules for devices: peers that have their own identity, and may use only certain URIs.
                      Changes need no restart.'
                    type: array
                    items:
                      type: object
                      properties:
                        name:
                          description: Name of the rule. Devices that the rule admits through `networks` also get this name.
                          type: string
                          maxLength: 16
                          x-kubernetes-validations:
                          - rule: self.matches("^[A-Za-z0-9_-]{1,16}$")
                            message: expected 1 to 16 letters, digits, '_' and '-', e.g. ovens
                        keysFrom:
                          description: Source of the devices' names and keys. A device must use its name as its peer ID.
                          type: object
                          properties:
                            secretRef:
                              description: Secret key whose value has a line `NAME:KEY` for each device. A name has 1 to 16
                                letters, digits, `_` and `-`, and a key has 16 to 64 ASCII characters without spaces. A device
                                may have two lines while its key is rotated. A changed line affects only its own device.
                              type: object
                              properties:
                                name:
                                  description: Name of the Secret.
                                  type: string
                                  maxLength: 253
                                  x-kubernetes-validations:
                                  - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                                    message: expected lower-case letters, digits, '-' and '.', starting and ending with a
                                      letter or digit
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
                        networks:
                          description: Source networks from which peers without a key, such as zhe clients, may connect. They
                            are not authenticated, because an address can be forged. The first rule that contains an address
                            applies.
                          type: array
                          items:
                            type: string
                            maxLength: 49
                            x-kubernetes-validations:
                            - rule: self.matches("^((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3}/([12]?[0-9]|3[0-2])|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*/([1-9]?[0-9]|1[01][0-9]|12[0-8]))$")
                                && !(self.matches(":.*:") && (!self.matches("(?i)^(([0-9a-f]{1,4}:){6}([0-9a-f]{1,4}:[0-9a-f]{1,4}|(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3})|([0-9a-f]{1,4}(:[0-9a-f]{1,4})*)?::([0-9a-f]{1,4}(:[0-9a-f]{1,4})*|([0-9a-f]{1,4}:)*(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3})?)(/|$)")
                                || self.contains('::') && self.matches("([^:]+:+){7}[^:/]|([^:]+:+){6}[0-9]+[.]")))
                              message: expected a network with a prefix length, e.g. 192.0.2.0/24 or 2001:db8::/32
                          maxItems: 32
                          minItems: 1
                          x-kubernetes-list-type: atomic
                        publish:
                          description: URIs and patterns on which a device may publish, answer queries and declare liveliness
                            tokens. `{device}` stands for the device's name.
                          type: array
                          items:
                            type: string
                            maxLength: 256
                            x-kubernetes-validations:
                            - rule: self.matches("^(/(([?]+[*]{0,2}|[*]{1,2})|([?]+[*]{0,2}|[*]{1,2})?(([A-Za-z0-9_-]|[{]device[}])([?]+[*]{0,2}|[*]{1,2})?)+)|[*][*](([A-Za-z0-9_-]|[{]device[}])([?]+[*]{0,2}|[*]{1,2})?)*)(/(([?]+[*]{0,2}|[*]{1,2})|([?]+[*]{0,2}|[*]{1,2})?(([A-Za-z0-9_-]|[{]device[}])([?]+[*]{0,2}|[*]{1,2})?)+))*$")
                              message: 'expected a URI or pattern such as /plant/{device}/**: letters, digits, ''_'', ''-''
                                and single slashes, not ending with ''/''; ''?'', ''*'' and ''**'' are wildcards'
                          maxItems: 16
                          x-kubernetes-list-type: atomic
                        subscribe:
                          description: URIs and patterns that a device may read. It may receive their samples and history,
                            query them, and see their liveliness tokens. `{device}` stands for the device's name.
                          type: array
                          items:
                            type: string
                            maxLength: 256
                            x-kubernetes-validations:
                            - rule: self.matches("^(/(([?]+[*]{0,2}|[*]{1,2})|([?]+[*]{0,2}|[*]{1,2})?(([A-Za-z0-9_-]|[{]device[}])([?]+[*]{0,2}|[*]{1,2})?)+)|[*][*](([A-Za-z0-9_-]|[{]device[}])([?]+[*]{0,2}|[*]{1,2})?)*)(/(([?]+[*]{0,2}|[*]{1,2})|([?]+[*]{0,2}|[*]{1,2})?(([A-Za-z0-9_-]|[{]device[}])([?]+[*]{0,2}|[*]{1,2})?)+))*$")
                              message: 'expected a URI or pattern such as /plant/{device}/**: letters, digits, ''_'', ''-''
                                and single slashes, not ending with ''/''; ''?'', ''*'' and ''**'' are wildcards'
                          maxItems: 16
                          x-kubernetes-list-type: atomic
                      required:
                      - name
                      x-kubernetes-validations:
                      - rule: (has(self.keysFrom)) || (has(self.networks) && self.networks.size() > 0)
                        message: is required; set one of keysFrom or networks
                        reason: FieldValueRequired
                        fieldPath: .keysFrom
                      - rule: '!(has(self.keysFrom) && has(self.networks) && self.networks.size() > 0)'
                        message: cannot be set together with keysFrom; remove one of them
                        reason: FieldValueForbidden
                        fieldPath: .networks
                    maxItems: 64
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys:
                    - name
                required:
                - keys
              allowAnonymous:
                description: 'Whether anyone who can reach the node may publish and subscribe, without a key. Default: false.'
                type: boolean
              congestion:
                description: Congestion handling for publishers that do not specify their own.
                type: object
                properties:
                  policy:
                    description: Action when the send window is full. `block` waits for capacity, `drop` drops and counts
                      the sample, `error` returns an error to the publisher, and `spill` queues the sample in the Spill.
                    type: string
                    enum:
                    - block
                    - drop
                    - error
                    - spill
                    default: block
                  deadline:
                    description: Maximum time that `block` waits before the publisher gets an error. `0s` means no limit.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
                      message: expected 0s to 24h, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 0s
                default:
                  policy: block
                  deadline: 0s
              spillRef:
                description: Spill (Redis server) that stores durable subscriptions and the retained samples of persistent
                  resources. It also queues the samples of publishers with the congestion policy `spill`. If omitted, durable
                  subscriptions and that policy are refused.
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
              resources:
                description: Resources (URIs that samples are published to) that the node declares at startup.
                type: array
                items:
                  type: object
                  properties:
                    uri:
                      description: URI of the resource.
                      type: string
                      maxLength: 256
                      x-kubernetes-validations:
                      - rule: self.matches("^(\\*\\*([A-Za-z0-9_?*-/]*[A-Za-z0-9_?*-])?|/[A-Za-z0-9_?*-/]*[A-Za-z0-9_?*-])$")
                        message: 'expected a URI such as /plant/oven-1/temp: letters, digits, ''_'', ''-'' and ''/'', not
                          ending with ''/''; ''?'', ''*'' and ''**'' are wildcards'
                    id:
                      description: Numeric ID that all nodes use for the resource. If omitted, the node picks an unused one.
                      type: integer
                      minimum: 1
                      maximum: 2147483647
                    reliable:
                      description: Whether samples of the resource are delivered reliably. If omitted, nothing is advertised
                        and each publisher decides.
                      type: boolean
                    durability:
                      description: How long the publishing node retains recent samples for late subscribers that request `history`.
                        `volatile` retains none. `transient` retains them while the resource has a publisher. `persistent`
                        retains them indefinitely, and across restarts if the node has a Spill. If omitted, the node advertises
                        no durability to its peers.
                      type: string
                      enum:
                      - volatile
                      - transient
                      - persistent
                    unicast:
                      description: Whether only one subscriber may subscribe to this URI. Additional subscribers are refused
                        with a reason.
                      type: boolean
                      default: false
                  required:
                  - uri
                maxItems: 1000
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - uri
              limits:
                description: Limits on peers, declarations and buffers.
                type: object
                properties:
                  peers:
                    description: Maximum number of concurrent peers. Further peers are refused.
                    type: integer
                    minimum: 1
                    maximum: 4096
                    default: 256
                  conduits:
                    description: Maximum number of conduits (ordered streams of samples) that the node receives from each
                      peer. Traffic on further conduits is ignored.
                    type: integer
                    minimum: 1
                    maximum: 255
                    default: 16
                  declarations:
                    description: Maximum number of declarations stored per peer. Further declarations are refused.
                    type: integer
                    minimum: 16
                    maximum: 1000000
                    default: 16384
                  pendingDeclarations:
                    description: Maximum number of declarations, such as subscriptions, that a peer may send in one transaction.
                      A larger transaction is refused as a whole.
                    type: integer
                    minimum: 1
                    maximum: 100000
                    default: 1024
                  resources:
                    description: Maximum number of resources (URIs) and selections (URI patterns) that gRPC clients can declare.
                      Their bindings, liveliness tokens and query handlers count too.
                    type: integer
                    minimum: 1
                    maximum: 1000000
                    default: 10000
                  publishers:
                    description: Maximum number of publishers that gRPC clients can declare.
                    type: integer
                    minimum: 1
                    maximum: 1000000
                    default: 10000
                  subscribers:
                    description: Maximum number of subscribers that gRPC clients can declare.
                    type: integer
                    minimum: 1
                    maximum: 1000000
                    default: 10000
                  queries:
                    description: Maximum number of this node's queries that are awaiting replies.
                    type: integer
                    minimum: 1
                    maximum: 100000
                    default: 1024
                  uriLength:
                    description: Maximum length of a URI. Programs built on zhe accept 100 characters, or 40 in small configurations.
                    type: integer
                    minimum: 16
                    maximum: 4096
                    default: 256
                  queuedSamples:
                    description: Maximum number of samples queued for one gRPC subscriber. Beyond it, publishers wait by default,
                      and a subscriber that reads nothing for 30 seconds is ended. A subscriber can choose another policy
                      with its `slow` option.
                    type: integer
                    minimum: 1
                    maximum: 1000000
                    default: 16384
                  queuedSize:
                    description: Maximum total size of the samples queued for one gRPC subscriber. Beyond it, the subscriber's
                      `slow` option decides what happens.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1000 && self <= 17179869184 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''1000'')) && !size.isGreaterThan(quantity(''17179869184'')))'
                      message: expected 1KB to 16GiB, as a number with a unit, e.g. 10MB or 16MiB
                    default: 64MiB
                  pulledSamples:
                    description: Maximum number of samples buffered for each pull or periodic subscriber. Older samples are
                      dropped.
                    type: integer
                    minimum: 1
                    maximum: 100000
                    default: 64
                  history:
                    description: Maximum total size of the recent samples of one resource that are retained for late-joining
                      subscribers.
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
                    default: 1MiB
                  retainedSamples:
                    description: Number of recent samples that each transient or persistent resource retains for late subscribers.
                      `history` limits their total size.
                    type: integer
                    minimum: 1
                    maximum: 100000
                    default: 100
                  retained:
                    description: Maximum total size of the samples that all persistent resources retain for late subscribers.
                      Beyond it, the least recently written are evicted.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1048576 && self <= 268435456 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''1048576'')) && !size.isGreaterThan(quantity(''268435456'')))'
                      message: expected 1MiB to 256MiB, as a number with a unit, e.g. 10MB or 16MiB
                    default: 64MiB
                  durableSubscriptions:
                    description: Maximum number of durable subscriptions on each pod.
                    type: integer
                    minimum: 1
                    maximum: 512
                    default: 64
                  aside:
                    description: Maximum memory per publisher for samples that wait to be written to the Spill, or for room
                      in the send window. It applies to publishers with the congestion policy `spill`.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 65536 && self <= 4294967296 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''65536'')) && !size.isGreaterThan(quantity(''4294967296'')))'
                      message: expected 64KiB to 4GiB, as a number with a unit, e.g. 10MB or 16MiB
                    default: 16MiB
                  socketBuffer:
                    description: Requested size of the socket receive buffer. The operating system may grant less.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 65536 && self <= 268435456 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''65536'')) && !size.isGreaterThan(quantity(''268435456'')))'
                      message: expected 64KiB to 256MiB, as a number with a unit, e.g. 10MB or 16MiB
                    default: 4MiB
                x-kubernetes-validations:
                - rule: '!(has(self.pendingDeclarations) && has(self.declarations)) || self.pendingDeclarations <= self.declarations'
                  message: must not exceed declarations; lower it or raise declarations
                  fieldPath: .pendingDeclarations
                default:
                  peers: 256
                  conduits: 16
                  declarations: 16384
                  pendingDeclarations: 1024
                  resources: 10000
                  publishers: 10000
                  subscribers: 10000
                  queries: 1024
                  uriLength: 256
                  queuedSamples: 16384
                  queuedSize: 64MiB
                  pulledSamples: 64
                  history: 1MiB
                  retainedSamples: 100
                  retained: 64MiB
                  durableSubscriptions: 64
                  aside: 16MiB
                  socketBuffer: 4MiB
              offloadReplies:
                description: Whether acknowledgements and retransmissions wait for the node's next periodic task. Otherwise
                  they are sent immediately.
                type: boolean
                default: false
              memory:
                description: Memory limit of the container in Kubernetes.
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
            - rule: '!(has(self.listeners) && has(self.listeners.multicast) && has(self.authentication) && has(self.authentication.devices))'
              message: cannot be set together with listeners.multicast; remove one of them
              reason: FieldValueForbidden
              fieldPath: .authentication.devices
            - rule: '!(self.congestion.policy in ["spill"]) || has(self.spillRef)'
              message: is required when congestion.policy is spill; set it or change congestion.policy
              reason: FieldValueRequired
              fieldPath: .spillRef
            - rule: '!(has(self.authentication) && has(self.allowAnonymous))'
              message: cannot be set together with authentication; remove one of them
              reason: FieldValueForbidden
              fieldPath: .allowAnonymous
            - rule: '!self.hostNetwork || self.?listeners.?grpc.?port.orValue(1024) >= 1024'
              message: must be at least 1024 with hostNetwork
              fieldPath: .listeners.grpc.port
            - rule: '!self.hostNetwork || self.?listeners.?health.?port.orValue(1024) >= 1024'
              message: must be at least 1024 with hostNetwork
              fieldPath: .listeners.health.port
            - rule: '!self.hostNetwork || self.?listeners.?udp.?port.orValue(1024) >= 1024'
              message: must be at least 1024 with hostNetwork
              fieldPath: .listeners.udp.port
            - rule: '!self.hostNetwork || self.?listeners.?tcp.?port.orValue(1024) >= 1024'
              message: must be at least 1024 with hostNetwork
              fieldPath: .listeners.tcp.port
            - rule: '!self.hostNetwork || self.?listeners.?multicast.?port.orValue(1024) >= 1024'
              message: must be at least 1024 with hostNetwork
              fieldPath: .listeners.multicast.port
            - rule: '!self.?pod.?resources.?requests.?memory.hasValue() && !self.?pod.?resources.?limits.?memory.hasValue()'
              message: cannot set memory; use spec.memory
              fieldPath: .pod.resources
            - rule: '!has(oldSelf.spillRef) || (has(self.spillRef) && self.spillRef == oldSelf.spillRef)'
              message: cannot be changed or removed once set, because spilled samples are stored in that Spill; revert it
                or create a new resource
              reason: FieldValueForbidden
              fieldPath: .spillRef
          status:
            description: Observed state of a ConduitNode.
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
              peers:
                description: Number of distinct peers of all pods, excluding this resource's own pods. Rounded to two significant
                  digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              resources:
                description: Number of resources (URIs for samples) that the node knows. Rounded to two significant digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              undelivered:
                description: Number of samples dropped or timed out since the pods started. Rounded to two significant digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              readers:
                description: The durable subscriptions that Shovels read, each with its Shovel. At most 2,000 are listed.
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
    selectableFields:
    - jsonPath: .spec.spillRef.name
