# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: outfeeds.forebay.dev
  labels:
    app.kubernetes.io/part-of: forebay
  annotations:
    forebay.dev/checksum: sha256:14330b1e91a14170dbd6f22346d94e49353d21db140d2aadf7541f3bf3ac226e
    helm.sh/resource-policy: keep
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: Outfeed
    listKind: OutfeedList
    plural: outfeeds
    singular: outfeed
    shortNames:
    - of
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
      type: string
      description: Connected peers / total peers
      jsonPath: .status.peers
    - name: Backlog
      type: integer
      description: Number of articles queued for all peers
      jsonPath: .status.backlog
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
        description: A service that accepts each Usenet article once and feeds it to NNTP peers. This schema is from Forebay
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
            description: Desired state of an Outfeed.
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
              spillRef:
                description: Spill that stores the backlogs of slow or unavailable peers.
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
                        default: 7119
                    default:
                      port: 7119
                  nntp:
                    description: NNTP listener for incoming articles. Disabled if omitted.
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
                        default: 1119
                      allow:
                        description: Addresses and networks that may connect. In Kubernetes, the NetworkPolicy admits these
                          networks too. With only `users`, all addresses may connect. With neither, only loopback may. In
                          Kubernetes, such a listener instead requires a generated password, which the Peerfeeds that name
                          this Outfeed in `target` send.
                        type: array
                        items:
                          type: string
                          maxLength: 49
                          x-kubernetes-validations:
                          - rule: self.matches("^((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3}(/([0-2]?[0-9]|3[0-2]))?|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*(/(0?[0-9]?[0-9]|1[01][0-9]|12[0-8]))?)$")
                              && !(self.matches(":.*:") && (!self.matches("(?i)^(([0-9a-f]{1,4}:){6}([0-9a-f]{1,4}:[0-9a-f]{1,4}|(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3})|([0-9a-f]{1,4}(:[0-9a-f]{1,4})*)?::([0-9a-f]{1,4}(:[0-9a-f]{1,4})*|([0-9a-f]{1,4}:)*(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3})?)(/|$)")
                              || self.contains('::') && self.matches("([^:]+:+){7}[^:/]|([^:]+:+){6}[0-9]+[.]")))
                            message: expected an address or a network, e.g. 10.0.0.0/8 or fd00::/8
                        maxItems: 256
                        minItems: 1
                        x-kubernetes-list-type: atomic
                      users:
                        description: Accounts for feeders, which log in with AUTHINFO. If only `allow` is set, no login is
                          required.
                        type: array
                        items:
                          type: object
                          properties:
                            username:
                              description: User name.
                              type: string
                              maxLength: 128
                              x-kubernetes-validations:
                              - rule: self.matches("^[^\\x00-\\x20\\x7f]+$")
                                message: expected a user name without spaces
                            passwordFrom:
                              description: Source of the password.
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
                                        message: expected lower-case letters, digits, '-' and '.', starting and ending with
                                          a letter or digit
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
                          - username
                          - passwordFrom
                        maxItems: 100
                        minItems: 1
                        x-kubernetes-list-type: map
                        x-kubernetes-list-map-keys:
                        - username
                      tls:
                        description: TLS settings. If set, every feeder must use TLS. If omitted, connections are not encrypted.
                          A listener with a generated password then still offers STARTTLS, with the service's own certificate.
                        type: object
                        properties:
                          mode:
                            description: '`implicit` starts TLS immediately after connecting, as on port 563. `starttls` requires
                              feeders to send STARTTLS before they log in or offer articles.'
                            type: string
                            enum:
                            - implicit
                            - starttls
                          certificateFrom:
                            description: The server's certificate, followed by any intermediate certificates.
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
                                      message: expected lower-case letters, digits, '-' and '.', starting and ending with
                                        a letter or digit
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
                                      message: expected lower-case letters, digits, '-' and '.', starting and ending with
                                        a letter or digit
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
                        - mode
                        - certificateFrom
                        - keyFrom
                      maxConnections:
                        description: Maximum number of connections of all feeders together.
                        type: integer
                        minimum: 1
                        maximum: 10000
                        default: 200
                      maxConnectionsPerFeeder:
                        description: Maximum number of connections from one feeder (a server that sends articles). Connections
                          that have logged in are counted by user, and the others by IP address.
                        type: integer
                        minimum: 1
                        maximum: 10000
                        default: 100
                      idleTimeout:
                        description: Time without a command after which a connection is closed.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 86400000
                          message: expected 1s to 1d, as a number with a unit, e.g. 500ms, 5m or 10d
                        default: 10m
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
                        default: 9119
                    default:
                      port: 9119
                x-kubernetes-validations:
                - rule: '!(has(self.nntp) && has(self.nntp.port) && has(self.grpc) && has(self.grpc.port)) || self.nntp.port
                    != self.grpc.port'
                  message: must differ from grpc.port; change one of them
                  fieldPath: .nntp.port
                - rule: '!(has(self.health) && has(self.health.port) && has(self.grpc) && has(self.grpc.port)) || self.health.port
                    != self.grpc.port'
                  message: must differ from grpc.port; change one of them
                  fieldPath: .health.port
                - rule: '!(has(self.health) && has(self.health.port) && has(self.nntp) && has(self.nntp.port)) || self.health.port
                    != self.nntp.port'
                  message: must differ from nntp.port; change one of them
                  fieldPath: .health.port
                default:
                  grpc:
                    port: 7119
                  health:
                    port: 9119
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
                  logLimit:
                    description: 'Maximum size of the feed log, which records accepted articles on disk, at about 100 bytes
                      each. If the log reaches this size while the Spill is unavailable or full, the service stops accepting
                      articles. With `whenFull: drop-oldest`, only the volume limits the log.'
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 16777216 && self <= 1099511627776 : [quantity(self.replace(''KB'',
                        ''k'').replace(''B'', ''''))].all(size, !size.isLessThan(quantity(''16777216'')) && !size.isGreaterThan(quantity(''1099511627776'')))'
                      message: expected 16MiB to 1TiB, as a number with a unit, e.g. 10MB or 16MiB
                    default: 1GiB
                  whenFull:
                    description: Action to take when the volume runs out of space. `refuse` stops accepting articles. It loses
                      nothing, but one peer's backlog can then stop the feed to all peers. `drop-oldest` drops and counts
                      the oldest articles of all backlogs before intake has to stop.
                    type: string
                    enum:
                    - refuse
                    - drop-oldest
                    default: refuse
                  detachedRetention:
                    description: Time for which the undelivered articles of a Peerfeed are kept after it is removed from the
                      configuration. Only time during which the service runs is counted.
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
                default:
                  size: 20GiB
                  logLimit: 1GiB
                  whenFull: refuse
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
              history:
                description: Duplicate detection by message-id.
                type: object
                properties:
                  remember:
                    description: Time for which a message-id is remembered.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 3600000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 31536000000
                      message: expected 1h to 365d, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 10d
                  rejectOld:
                    description: Whether to reject articles whose date is more than `remember` in the past, over a day in
                      the future, or invalid. Such articles cannot be checked for duplicates.
                    type: boolean
                    default: true
                default:
                  remember: 10d
                  rejectOld: true
              articles:
                description: Size limits of articles.
                type: object
                properties:
                  maxSize:
                    description: Maximum size of an article in wire format. The upper bound is set by the gRPC message size
                      limit.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1000 && self <= 15728640 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''1000'')) && !size.isGreaterThan(quantity(''15728640'')))'
                      message: expected 1KB to 15MiB, as a number with a unit, e.g. 10MB or 16MiB
                    default: 1MB
                  maxHeaderSize:
                    description: Maximum total size of an article's headers.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1000 && self <= 1048576 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''1000'')) && !size.isGreaterThan(quantity(''1048576'')))'
                      message: expected 1KB to 1MiB, as a number with a unit, e.g. 10MB or 16MiB
                    default: 64KiB
                x-kubernetes-validations:
                - rule: '!(has(self.maxHeaderSize) && has(self.maxSize) && (type(self.maxHeaderSize) == int || isQuantity(self.maxHeaderSize.replace(''KB'',
                    ''k'').replace(''B'', ''''))) && (type(self.maxSize) == int || isQuantity(self.maxSize.replace(''KB'',
                    ''k'').replace(''B'', '''')))) || (type(self.maxHeaderSize) == int ? quantity(''0'').add(self.maxHeaderSize)
                    : quantity(self.maxHeaderSize.replace(''KB'', ''k'').replace(''B'', ''''))).compareTo((type(self.maxSize)
                    == int ? quantity(''0'').add(self.maxSize) : quantity(self.maxSize.replace(''KB'', ''k'').replace(''B'',
                    '''')))) <= 0'
                  message: must not exceed maxSize; lower it or raise maxSize
                  fieldPath: .maxHeaderSize
                default:
                  maxSize: 1MB
                  maxHeaderSize: 64KiB
              pathIdentity:
                description: Name to add to the front of every article's Path header, as a relaying agent must. Set it unless
                  a news server in front of the Outfeed adds the site's name. If omitted, articles are not modified.
                type: string
                maxLength: 253
                x-kubernetes-validations:
                - rule: self.matches("^[0-9A-Za-z][0-9A-Za-z._-]*$")
                  message: expected a site name, e.g. news.example.com
              defaults:
                description: Defaults for all Peerfeeds of this Outfeed. Accepts the fields of a Peerfeed spec except `outfeedRef`,
                  `hosts`, `target`, `pathIdentity`, `hashfeed` and `pause`. A Peerfeed overrides objects field by field and
                  replaces lists as a whole.
                type: object
                properties:
                  port:
                    description: Port of the peer's hosts. Ignored with `target`, whose own NNTP port is used.
                    type: integer
                    minimum: 1
                    maximum: 65535
                  tls:
                    description: TLS settings. If omitted, connections use STARTTLS if they send a password, and no TLS otherwise.
                    type: object
                    properties:
                      mode:
                        description: '`implicit` starts TLS immediately after connecting, as on port 563. `starttls` upgrades
                          the connection with STARTTLS. `none` sends everything in plain text, including the password, and
                          overrides the other TLS settings.'
                        type: string
                        enum:
                        - implicit
                        - starttls
                        - none
                      serverName:
                        description: Name expected in the peer's certificate. Defaults to the host name.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$")
                          message: expected a host name or IP address without a port
                      authoritiesFrom:
                        description: CA bundle used to verify the peer's certificate. Defaults to the system trust store.
                        type: object
                        properties:
                          secretRef:
                            description: Secret key that contains the PEM-encoded CA certificates.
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
                      verify:
                        description: Whether to verify the peer's certificate. Without verification, anyone can impersonate
                          the peer.
                        type: boolean
                    required:
                    - mode
                  auth:
                    description: Credentials for the peer (AUTHINFO USER and PASS). If omitted, none are sent.
                    type: object
                    properties:
                      username:
                        description: User name.
                        type: string
                        maxLength: 128
                        x-kubernetes-validations:
                        - rule: self.matches("^[^\\x00-\\x20\\x7f]+$")
                          message: expected a user name without spaces
                      passwordFrom:
                        description: Source of the password.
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
                    - username
                    - passwordFrom
                  connections:
                    description: Number and scaling of connections to the peer.
                    type: object
                    properties:
                      max:
                        description: Maximum number of connections. While all are busy and articles are waiting, one is added
                          per second.
                        type: integer
                        minimum: 1
                        maximum: 100
                      initial:
                        description: Number of connections opened at startup even if no articles are waiting, up to the current
                          limit. They are closed when idle, like any other. With 0, none is opened until there is an article
                          to send.
                        type: integer
                        minimum: 0
                        maximum: 100
                      growth:
                        description: Method of raising the number of connections up to `max`. `free` adds connections on demand.
                          `rate` adds them only while that increases throughput. `queue` follows the utilization of the in-memory
                          queue. `both` uses a weighted average of `queue` and `rate`, in which the weight of `queue` is the
                          fraction of offered articles that the peer accepts.
                        type: string
                        enum:
                        - free
                        - rate
                        - queue
                        - both
                      low:
                        description: Queue utilization below which the `queue` method lowers its connection limit by one.
                          Applies if `growth` is `queue` or `both`.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 0.0 && self <= 100.0
                          message: expected 0 to 100
                      high:
                        description: Queue utilization above which the `queue` method raises its connection limit by one.
                          Applies if `growth` is `queue` or `both`.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 0.0 && self <= 100.0
                          message: expected 0 to 100
                      filter:
                        description: 'Smoothing factor for queue utilization: the weight of the previous second''s value.
                          Higher values react more slowly.'
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 0.0 && self <= 0.999
                          message: expected 0 to 0.999
                      startDelay:
                        description: Delay before the first connection after the service starts or the peer is added.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 3600000
                          message: expected 0s to 1h, as a number with a unit, e.g. 500ms, 5m or 10d
                    x-kubernetes-validations:
                    - rule: '!(has(self.low) && has(self.high)) || self.low <= self.high'
                      message: must not exceed high; lower it or raise high
                      fieldPath: .low
                  window:
                    description: Maximum number of unanswered commands per connection.
                    type: integer
                    minimum: 1
                    maximum: 10000
                  compress:
                    description: Whether to use COMPRESS DEFLATE if the peer offers it. Compression costs CPU time on both
                      sides.
                    type: boolean
                  streaming:
                    description: Whether to pipeline articles with CHECK and TAKETHIS. If false, or if the peer declines MODE
                      STREAM, articles are sent one at a time with IHAVE.
                    type: boolean
                  headfeed:
                    description: Whether to send headers only (MODE HEADFEED). A Bytes header carries the original size of
                      each article.
                    type: boolean
                  noCheck:
                    description: 'No-CHECK mode: while the peer accepts nearly all articles, send TAKETHIS without a preceding
                      CHECK.'
                    type: object
                    properties:
                      enabled:
                        description: Whether no-CHECK mode may be used.
                        type: boolean
                      high:
                        description: Percentage of articles accepted by the peer above which they are sent without a preceding
                          CHECK.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 0.0 && self <= 100.0
                          message: expected 0 to 100
                      low:
                        description: Percentage of articles accepted by the peer below which each is again offered with CHECK
                          first.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 0.0 && self <= 100.0
                          message: expected 0 to 100
                      filter:
                        description: Approximate number of recent responses over which the acceptance rate is averaged.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 1.0 && self <= 10000.0
                          message: expected 1 to 10000
                    x-kubernetes-validations:
                    - rule: '!(has(self.low) && has(self.high)) || self.low <= self.high'
                      message: must not exceed high; lower it or raise high
                      fieldPath: .low
                  groups:
                    description: Newsgroups to send, as uwildmat patterns. The last pattern that matches a group decides.
                      The prefix `!` excludes the group, and `@` excludes any article posted to it.
                    type: array
                    items:
                      type: string
                      maxLength: 512
                      x-kubernetes-validations:
                      - rule: self.matches("^[!@]?(\\\\[^\\x00-\\x20\\x7f]|\\[\\^?(\\]|[^\\]\\x00-\\x20\\x7f,^])[^\\]\\x00-\\x20\\x7f,]*\\]|[^\\x00-\\x20\\x7f,\\\\\\[!@])+$")
                        message: expected one pattern per item, with balanced brackets, e.g. misc.*, !misc.jobs or @*.binaries
                    maxItems: 1000
                    minItems: 1
                    x-kubernetes-list-type: atomic
                  controlGroups:
                    description: Whether `groups` is also matched against the `control.*` pseudo-newsgroup of a control message.
                      As in the news server INN, that is `control.cancel`, `control.checkgroups`, `control.newgroup` or `control.rmgroup`,
                      or else `control`. A `@` pattern that matches the message's own newsgroups still excludes it.
                    type: boolean
                  requiredGroups:
                    description: A second newsgroup filter, in addition to `groups`. At least one of an article's newsgroups
                      must be selected by these patterns. Ignored if empty.
                    type: array
                    items:
                      type: string
                      maxLength: 512
                      x-kubernetes-validations:
                      - rule: self.matches("^[!@]?(\\\\[^\\x00-\\x20\\x7f]|\\[\\^?(\\]|[^\\]\\x00-\\x20\\x7f,^])[^\\]\\x00-\\x20\\x7f,]*\\]|[^\\x00-\\x20\\x7f,\\\\\\[!@])+$")
                        message: expected one pattern per item, with balanced brackets, e.g. misc.*, !misc.jobs or @*.binaries
                    maxItems: 1000
                    x-kubernetes-list-type: atomic
                  distributions:
                    description: Distributions to send. The prefix `!` excludes one; a list with only exclusions allows all
                      others. If empty, all are sent. Articles without a Distribution header pass this filter.
                    type: array
                    items:
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^!?[^\\x00-\\x20\\x7f,!@/]+$")
                        message: expected one distribution per item, e.g. world or !local
                    maxItems: 1000
                    x-kubernetes-list-type: set
                  needsDistribution:
                    description: Whether to send only articles that have a Distribution header.
                    type: boolean
                  excludePath:
                    description: Sites to exclude. An article whose Path header contains one of them is not sent.
                    type: array
                    items:
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[0-9A-Za-z._:-]+$")
                        message: expected a path identity, e.g. news.example.com
                    maxItems: 1000
                    x-kubernetes-list-type: set
                  minSize:
                    description: Minimum size of an article to send. No limit if omitted.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1 && self <= 67108864 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''1'')) && !size.isGreaterThan(quantity(''67108864'')))'
                      message: expected 1B to 64MiB, as a number with a unit, e.g. 10MB or 16MiB
                  maxSize:
                    description: Maximum size of an article to send. No limit if omitted.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1 && self <= 67108864 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''1'')) && !size.isGreaterThan(quantity(''67108864'')))'
                      message: expected 1B to 64MiB, as a number with a unit, e.g. 10MB or 16MiB
                  minCrossposts:
                    description: Minimum number of newsgroups that an article must be posted to. No limit if omitted.
                    type: integer
                    minimum: 1
                    maximum: 1000
                  maxCrossposts:
                    description: Maximum number of newsgroups that an article may be posted to. No limit if omitted.
                    type: integer
                    minimum: 1
                    maximum: 1000
                  maxFollowups:
                    description: 'Maximum number of followup newsgroups: those in Followup-To, or the article''s own if it
                      has no such header. No limit if omitted.'
                    type: integer
                    minimum: 0
                    maximum: 1000
                  maxSpread:
                    description: 'Limit on crossposting: the maximum of N + F * F for an article that is sent. No limit if
                      omitted. N is the number of the article''s newsgroups, and F is the number of its followup newsgroups.
                      For example, 30 allows 5 newsgroups without Followup-To, or 29 with followups to one newsgroup.'
                    type: integer
                    minimum: 1
                    maximum: 1000000
                  minHops:
                    description: Minimum number of sites in an article's Path header. No limit if omitted.
                    type: integer
                    minimum: 1
                    maximum: 1000
                  maxHops:
                    description: Maximum number of sites in an article's Path header. No limit if omitted.
                    type: integer
                    minimum: 1
                    maximum: 1000
                  articleTypes:
                    description: Article types to send. The prefix `!` excludes a type, and the last matching entry decides;
                      a list with only exclusions allows all other types. `binary` is any of `yenc`, `uuencode`, `base64`
                      and `binhex`, and `text` is none of them. `approved` matches articles with an Approved header, as in
                      moderated groups. If empty, all types are sent.
                    type: array
                    items:
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^!?(all|approved|binary|base64|binhex|cancel|control|html|mime|multipart|partial|pgp|postscript|text|uuencode|yenc)$")
                        message: expected all, text, binary, yenc, uuencode, base64, binhex, mime, multipart, partial, html,
                          pgp, postscript, control, cancel or approved, with an optional ! prefix to exclude it
                    maxItems: 1000
                    x-kubernetes-list-type: set
                  originators:
                    description: Filter on the site that injected an article. If omitted, all originators are allowed.
                    type: object
                    properties:
                      patterns:
                        description: Uwildmat patterns for the site that injected an article. The site is the first word of
                          the Injection-Info header, or else of X-Trace. The last matching pattern decides. A pattern with
                          the prefix `!` or `@` excludes the article.
                        type: array
                        items:
                          type: string
                          maxLength: 512
                          x-kubernetes-validations:
                          - rule: self.matches("^[!@]?(\\\\[^\\x00-\\x20\\x7f]|\\[\\^?(\\]|[^\\]\\x00-\\x20\\x7f,^])[^\\]\\x00-\\x20\\x7f,]*\\]|[^\\x00-\\x20\\x7f,\\\\\\[!@])+$")
                            message: expected one pattern per item, with balanced brackets, e.g. misc.*, !misc.jobs or @*.binaries
                        maxItems: 1000
                        minItems: 1
                        x-kubernetes-list-type: atomic
                      unnamed:
                        description: Whether to also send articles whose headers do not say which site injected them.
                        type: boolean
                    required:
                    - patterns
                    x-kubernetes-validations:
                    - rule: '!(has(self.patterns) && self.patterns.size() > 0) || self.patterns.exists(item, !item.startsWith(''!'')
                        && !item.startsWith(''@''))'
                      message: has only exclusions and matches nothing; start with '*' or another positive pattern
                      fieldPath: .patterns
                  delay:
                    description: Time to wait after an article's arrival before it is offered to the peer. Meanwhile, the
                      peer may receive it from another server. Waiting articles stay in the Outfeed's on-disk feed log and
                      count against its `storage.logLimit`.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 2592000000
                      message: expected 0s to 30d, as a number with a unit, e.g. 500ms, 5m or 10d
                  queue:
                    description: In-memory queue of articles for the peer.
                    type: object
                    properties:
                      size:
                        description: Maximum number of articles in the queue.
                        type: integer
                        minimum: 10
                        maximum: 1000000
                      spillFraction:
                        description: Fraction of a full queue that is moved to the backlog at once, oldest first.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 0.05 && self <= 1.0
                          message: expected 0.05 to 1
                  backlog:
                    description: Backlog of articles for the peer, stored in the Spill.
                    type: object
                    properties:
                      enabled:
                        description: Whether the peer has a backlog. If false, the oldest articles are dropped and counted
                          when the in-memory queue overflows. Deferred articles are stored in the Spill either way.
                        type: boolean
                      first:
                        description: 'Whether the backlog is sent before new articles, so that the peer receives articles
                          in order. Ordering requires `connections.max: 1`, and does not cover articles that the peer defers.
                          By default new articles go first, and the backlog uses spare capacity.'
                        type: boolean
                      rotateBytes:
                        description: Size at which the backlog's current Redis stream is closed and a new one is started.
                          The stream must also be older than `rotateAge`.
                        anyOf:
                        - type: integer
                        - type: string
                        x-kubernetes-int-or-string: true
                        maxLength: 40
                        pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                        x-kubernetes-validations:
                        - rule: 'type(self) == int ? self >= 1000 && self <= 1000000000 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                            ''''))].all(size, !size.isLessThan(quantity(''1000'')) && !size.isGreaterThan(quantity(''1000000000'')))'
                          message: expected 1KB to 1GB, as a number with a unit, e.g. 10MB or 16MiB
                      rotateAge:
                        description: Minimum time for which the backlog is appended to one Redis stream before a new one is
                          started.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 86400000
                          message: expected 1s to 1d, as a number with a unit, e.g. 500ms, 5m or 10d
                      maxBytes:
                        description: Maximum size of the backlog's entries in the Spill, at about 70 bytes per article. The
                          oldest entries beyond it are dropped. No limit if omitted. To limit disk use, set `maxArticleBytes`.
                        anyOf:
                        - type: integer
                        - type: string
                        x-kubernetes-int-or-string: true
                        maxLength: 40
                        pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                        x-kubernetes-validations:
                        - rule: 'type(self) == int ? self >= 4000 && self <= 1000000000000 : [quantity(self.replace(''KB'',
                            ''k'').replace(''B'', ''''))].all(size, !size.isLessThan(quantity(''4000'')) && !size.isGreaterThan(quantity(''1000000000000'')))'
                          message: expected 4KB to 1TB, as a number with a unit, e.g. 10MB or 16MiB
                      maxArticleBytes:
                        description: Maximum total size of the articles that are kept on disk for the peer, including dead
                          letters. Beyond it, dead letters are dropped first, and then the oldest articles. Articles that
                          are being sent are not dropped. No limit if omitted.
                        anyOf:
                        - type: integer
                        - type: string
                        x-kubernetes-int-or-string: true
                        maxLength: 40
                        pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                        x-kubernetes-validations:
                        - rule: 'type(self) == int ? self >= 1000000 && self <= 70368744177664 : [quantity(self.replace(''KB'',
                            ''k'').replace(''B'', ''''))].all(size, !size.isLessThan(quantity(''1000000'')) && !size.isGreaterThan(quantity(''70368744177664'')))'
                          message: expected 1MB to 64TiB, as a number with a unit, e.g. 10MB or 16MiB
                      maxAge:
                        description: Maximum age of an article that is still sent to the peer. No limit if omitted. The age
                          is the time since the article's arrival, minus the configured `delay`.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 31536000000
                          message: expected 1m to 365d, as a number with a unit, e.g. 500ms, 5m or 10d
                  deferral:
                    description: Retry settings for articles that the peer defers.
                    type: object
                    properties:
                      minAge:
                        description: Delay before deferred articles are offered again.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 86400000
                          message: expected 1s to 1d, as a number with a unit, e.g. 500ms, 5m or 10d
                      factor:
                        description: Factor by which the retry delay grows each time that the peer defers the same articles
                          again. The delay does not grow if the peer also defers other articles.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 1.0 && self <= 100.0
                          message: expected 1 to 100
                      longest:
                        description: Maximum delay before a deferred article is offered again, when `factor` makes the delay
                          grow.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 86400000
                          message: expected 1s to 1d, as a number with a unit, e.g. 500ms, 5m or 10d
                      maxTries:
                        description: Number of deferrals after which an article is dead-lettered instead of retried. Attempts
                          that ended in an error do not count. No limit if omitted.
                        type: integer
                        minimum: 1
                        maximum: 65535
                      maxAge:
                        description: Age after which an article is dead-lettered on its next deferral. No limit if omitted.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 31536000000
                          message: expected 1m to 365d, as a number with a unit, e.g. 500ms, 5m or 10d
                    x-kubernetes-validations:
                    - rule: '!(has(self.minAge) && has(self.longest) && self.minAge.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                        && self.longest.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"))
                        || (int(''0'' + self.minAge.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000 + duration(self.minAge.find(''([0-9]+[hms]+)*$'')
                        + ''0s'').getMilliseconds()) <= (int(''0'' + self.longest.find(''^[0-9]+d'').replace(''d'', ''''))
                        * 86400000 + duration(self.longest.find(''([0-9]+[hms]+)*$'') + ''0s'').getMilliseconds())'
                      message: must not exceed longest; lower it or raise longest
                      fieldPath: .minAge
                  deadLetter:
                    description: Retry limit for articles that the peer answers with an error.
                    type: object
                    properties:
                      maxTries:
                        description: Number of error responses after which an article is dead-lettered. Attempts that the
                          peer deferred do not count.
                        type: integer
                        minimum: 1
                        maximum: 1000
                  reconnect:
                    description: Backoff before a lost or refused connection is retried.
                    type: object
                    properties:
                      initial:
                        description: Delay before the first retry. It doubles after each failure and is randomly shortened.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 3600000
                          message: expected 100ms to 1h, as a number with a unit, e.g. 500ms, 5m or 10d
                      maximum:
                        description: Maximum delay between retries.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 86400000
                          message: expected 100ms to 1d, as a number with a unit, e.g. 500ms, 5m or 10d
                    x-kubernetes-validations:
                    - rule: '!(has(self.initial) && has(self.maximum) && self.initial.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                        && self.maximum.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"))
                        || (int(''0'' + self.initial.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000 + duration(self.initial.find(''([0-9]+[hms]+)*$'')
                        + ''0s'').getMilliseconds()) <= (int(''0'' + self.maximum.find(''^[0-9]+d'').replace(''d'', ''''))
                        * 86400000 + duration(self.maximum.find(''([0-9]+[hms]+)*$'') + ''0s'').getMilliseconds())'
                      message: must not exceed maximum; lower it or raise maximum
                      fieldPath: .initial
                  timeouts:
                    description: Connection timeouts.
                    type: object
                    properties:
                      connect:
                        description: Timeout for connecting and receiving the greeting.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 600000
                          message: expected 100ms to 10m, as a number with a unit, e.g. 500ms, 5m or 10d
                      response:
                        description: Timeout for the next response while a command is outstanding.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 3600000
                          message: expected 100ms to 1h, as a number with a unit, e.g. 500ms, 5m or 10d
                      idle:
                        description: Time after which an idle connection is closed.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 86400000
                          message: expected 1s to 1d, as a number with a unit, e.g. 500ms, 5m or 10d
                      lifetime:
                        description: Maximum age of a connection. The host name is resolved again for its replacement.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 31536000000
                          message: expected 1m to 365d, as a number with a unit, e.g. 500ms, 5m or 10d
                  network:
                    description: Socket options for connections to the peer.
                    type: object
                    properties:
                      bind:
                        description: 'Local source addresses: one IPv4 address, one IPv6 address, or both. If no address is
                          listed for an IP version, the kernel chooses one.'
                        type: array
                        items:
                          type: string
                          maxLength: 253
                          x-kubernetes-validations:
                          - rule: self.matches("^([0-9]{1,3}(\\.[0-9]{1,3}){3}|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*)$")
                            message: expected a local IP address, e.g. 192.0.2.1 or 2001:db8::1
                        maxItems: 2
                        x-kubernetes-list-type: set
                      family:
                        description: IP address family used to reach the peer.
                        type: string
                        enum:
                        - any
                        - ipv4
                        - ipv6
                      pacingRate:
                        description: Maximum bytes per second on each connection, paced by the kernel. Unlimited if omitted.
                        anyOf:
                        - type: integer
                        - type: string
                        x-kubernetes-int-or-string: true
                        maxLength: 40
                        pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                        x-kubernetes-validations:
                        - rule: 'type(self) == int ? self >= 1000 && self <= 4000000000 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                            ''''))].all(size, !size.isLessThan(quantity(''1000'')) && !size.isGreaterThan(quantity(''4000000000'')))'
                          message: expected 1KB to 4GB, as a number with a unit, e.g. 10MB or 16MiB
                      congestionControl:
                        description: TCP congestion control algorithm, which the kernel must provide. Defaults to the kernel's
                          setting.
                        type: string
                        maxLength: 15
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z][a-z0-9_]*$")
                          message: expected an algorithm name, e.g. bbr or cubic
                      dscp:
                        description: DSCP value of outgoing packets (RFC 2474); 8 marks low-priority bulk traffic. If omitted,
                          packets are not marked.
                        type: integer
                        minimum: 0
                        maximum: 63
                      sendBuffer:
                        description: Size of each connection's socket send buffer. If omitted, the kernel tunes it.
                        anyOf:
                        - type: integer
                        - type: string
                        x-kubernetes-int-or-string: true
                        maxLength: 40
                        pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                        x-kubernetes-validations:
                        - rule: 'type(self) == int ? self >= 4096 && self <= 67108864 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                            ''''))].all(size, !size.isLessThan(quantity(''4096'')) && !size.isGreaterThan(quantity(''67108864'')))'
                          message: expected 4KiB to 64MiB, as a number with a unit, e.g. 10MB or 16MiB
                  maxRate:
                    description: Maximum rate at which articles are sent, across all connections. No limit if omitted.
                    type: number
                    x-kubernetes-validations:
                    - rule: self >= 0.001 && self <= 1000000.0
                      message: expected 0.001 to 1e+06
                  hours:
                    description: Schedule during which the peer is fed. Outside it, articles accumulate in the backlog. If
                      omitted, the peer is always fed.
                    type: object
                    properties:
                      windows:
                        description: Time windows during which the peer is fed.
                        type: array
                        items:
                          type: object
                          properties:
                            days:
                              description: Days on which the window starts. If empty, every day.
                              type: array
                              items:
                                type: string
                                enum:
                                - Mon
                                - Tue
                                - Wed
                                - Thu
                                - Fri
                                - Sat
                                - Sun
                              maxItems: 7
                              x-kubernetes-list-type: atomic
                            start:
                              description: Start time of the window.
                              type: string
                              maxLength: 5
                              x-kubernetes-validations:
                              - rule: self.matches("^([01][0-9]|2[0-3]):[0-5][0-9]$")
                                message: expected a quoted time of day, e.g. '22:30'
                            end:
                              description: End time of the window. If it is not later than `start`, the window ends on the
                                next day.
                              type: string
                              maxLength: 5
                              x-kubernetes-validations:
                              - rule: self.matches("^([01][0-9]|2[0-3]):[0-5][0-9]$")
                                message: expected a quoted time of day, e.g. '22:30'
                          required:
                          - start
                          - end
                        maxItems: 50
                        minItems: 1
                        x-kubernetes-list-type: atomic
                      zone:
                        description: Time zone of the windows.
                        type: string
                        maxLength: 64
                        x-kubernetes-validations:
                        - rule: self.matches("^[A-Za-z][A-Za-z0-9_+-]*(/[A-Za-z0-9_+-]+)*$") && timestamp('2026-01-01T00:00:00Z').getHours(self)
                            >= 0
                          message: expected a time zone, e.g. UTC or Europe/Berlin
                    required:
                    - windows
                x-kubernetes-validations:
                - rule: '!(has(self.minSize) && has(self.maxSize) && (type(self.minSize) == int || isQuantity(self.minSize.replace(''KB'',
                    ''k'').replace(''B'', ''''))) && (type(self.maxSize) == int || isQuantity(self.maxSize.replace(''KB'',
                    ''k'').replace(''B'', '''')))) || (type(self.minSize) == int ? quantity(''0'').add(self.minSize) : quantity(self.minSize.replace(''KB'',
                    ''k'').replace(''B'', ''''))).compareTo((type(self.maxSize) == int ? quantity(''0'').add(self.maxSize)
                    : quantity(self.maxSize.replace(''KB'', ''k'').replace(''B'', '''')))) <= 0'
                  message: must not exceed maxSize; lower it or raise maxSize
                  fieldPath: .minSize
                - rule: '!(has(self.minCrossposts) && has(self.maxCrossposts)) || self.minCrossposts <= self.maxCrossposts'
                  message: must not exceed maxCrossposts; lower it or raise maxCrossposts
                  fieldPath: .minCrossposts
                - rule: '!(has(self.minHops) && has(self.maxHops)) || self.minHops <= self.maxHops'
                  message: must not exceed maxHops; lower it or raise maxHops
                  fieldPath: .minHops
                - rule: '!(has(self.groups) && self.groups.size() > 0) || self.groups.exists(item, !item.startsWith(''!'')
                    && !item.startsWith(''@''))'
                  message: has only exclusions and matches nothing; start with '*' or another positive pattern
                  fieldPath: .groups
                - rule: '!(has(self.requiredGroups) && self.requiredGroups.size() > 0) || self.requiredGroups.exists(item,
                    !item.startsWith(''!'') && !item.startsWith(''@''))'
                  message: has only exclusions and matches nothing; start with '*' or another positive pattern
                  fieldPath: .requiredGroups
              patterns:
                description: Named lists of newsgroup patterns. A Peerfeed refers to one as `$NAME` in `groups` or `requiredGroups`.
                  A `!` or `@` before the name applies to each pattern in the list.
                type: array
                items:
                  type: object
                  properties:
                    name:
                      description: Name of the list.
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches("^[A-Za-z][A-Za-z0-9_]*$")
                        message: expected letters, digits and '_', starting with a letter
                    groups:
                      description: Newsgroup patterns, one per item.
                      type: array
                      items:
                        type: string
                        maxLength: 512
                        x-kubernetes-validations:
                        - rule: self.matches("^[!@]?(\\\\[^\\x00-\\x20\\x7f]|\\[\\^?(\\]|[^\\]\\x00-\\x20\\x7f,^])[^\\]\\x00-\\x20\\x7f,]*\\]|[^\\x00-\\x20\\x7f,\\\\\\[!@])+$")
                          message: expected one pattern per item, with balanced brackets, e.g. misc.*, !misc.jobs or @*.binaries
                      maxItems: 100
                      minItems: 1
                      x-kubernetes-list-type: atomic
                  required:
                  - name
                  - groups
                maxItems: 16
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - name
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
            required:
            - spillRef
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
            - rule: '!(has(self.listeners) && has(self.listeners.nntp) && has(self.service) && has(self.service.type) && self.service.type
                in ["NodePort", "LoadBalancer"]) || has(self.listeners) && has(self.listeners.nntp) && has(self.listeners.nntp.allow)
                || has(self.listeners) && has(self.listeners.nntp) && has(self.listeners.nntp.users)'
              message: cannot be NodePort or LoadBalancer while listeners.nntp is set without listeners.nntp.allow or listeners.nntp.users,
                because no feeder outside the cluster could log in; add one of these
              reason: FieldValueForbidden
              fieldPath: .service.type
            - rule: self.spillRef == oldSelf.spillRef
              message: is immutable because the peers' backlogs are stored in that Spill; revert it or create a new resource
              reason: FieldValueForbidden
              fieldPath: .spillRef
          status:
            description: Observed state of an Outfeed.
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
                description: Connected peers and total peers, e.g. 2/3.
                type: string
                maxLength: 32
                x-kubernetes-validations:
                - rule: self.matches("^[0-9]+/[0-9]+$")
                  message: expected connected/total, e.g. 2/3
              backlog:
                description: Number of articles queued for all peers. Rounded to two significant digits.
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
