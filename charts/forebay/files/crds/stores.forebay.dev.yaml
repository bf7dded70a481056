# Made by charts/forebay/generate_crds.py from services/forebay/api; change those, then run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: stores.forebay.dev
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
      description: Queues that are running, of all
      jsonPath: .status.queues
    - name: Messages
      type: integer
      description: Messages in its queues
      jsonPath: .status.messages
    - name: In sync
      type: string
      description: Pods that have all that was confirmed, of all
      jsonPath: .status.inSync
      priority: 1
    - name: Primary
      type: string
      description: Pod that is primary
      jsonPath: .status.primary
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    schema:
      openAPIV3Schema:
        description: A service that keeps messages in queues until they are acknowledged.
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
            description: A store service.
            type: object
            properties:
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
                        description: Nodes to run on.
                        type: object
                        properties:
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: Nodes that the pod must run on.
                            type: object
                            properties:
                              nodeSelectorTerms:
                                description: The alternatives.
                                type: array
                                items:
                                  type: object
                                  properties:
                                    matchExpressions:
                                      description: Conditions on labels.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: The label or field.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: The comparison.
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
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      description: Conditions on fields.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: The label or field.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: The comparison.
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
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                maxItems: 1000
                                x-kubernetes-list-type: atomic
                            required:
                            - nodeSelectorTerms
                          preferredDuringSchedulingIgnoredDuringExecution:
                            description: Nodes that it should run on.
                            type: array
                            items:
                              type: object
                              properties:
                                weight:
                                  description: The strength of the preference.
                                  type: integer
                                  minimum: 1
                                  maximum: 100
                                preference:
                                  description: The nodes.
                                  type: object
                                  properties:
                                    matchExpressions:
                                      description: Conditions on labels.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: The label or field.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: The comparison.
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
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                    matchFields:
                                      description: Conditions on fields.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: The label or field.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: The comparison.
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
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                              required:
                              - weight
                              - preference
                            maxItems: 1000
                            x-kubernetes-list-type: atomic
                      podAffinity:
                        description: Pods to run near.
                        type: object
                        properties:
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: Rules that must hold.
                            type: array
                            items:
                              type: object
                              properties:
                                topologyKey:
                                  description: The node label that defines a domain.
                                  type: string
                                  maxLength: 317
                                labelSelector:
                                  description: The pods.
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
                                      description: Conditions on labels.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: The label.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: The comparison.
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
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                namespaces:
                                  description: Their namespaces, by name.
                                  type: array
                                  items:
                                    type: string
                                    maxLength: 253
                                  maxItems: 1000
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  description: Their namespaces, by label.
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
                                      description: Conditions on labels.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: The label.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: The comparison.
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
                                      maxItems: 1000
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
                            description: Rules that should hold.
                            type: array
                            items:
                              type: object
                              properties:
                                weight:
                                  description: The strength of the preference.
                                  type: integer
                                  minimum: 1
                                  maximum: 100
                                podAffinityTerm:
                                  description: The pods and their domains.
                                  type: object
                                  properties:
                                    topologyKey:
                                      description: The node label that defines a domain.
                                      type: string
                                      maxLength: 317
                                    labelSelector:
                                      description: The pods.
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
                                          description: Conditions on labels.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: The label.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: The comparison.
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
                                          maxItems: 1000
                                          x-kubernetes-list-type: atomic
                                    namespaces:
                                      description: Their namespaces, by name.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 253
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      description: Their namespaces, by label.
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
                                          description: Conditions on labels.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: The label.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: The comparison.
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
                                          maxItems: 1000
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
                        description: Pods to keep away from.
                        type: object
                        properties:
                          requiredDuringSchedulingIgnoredDuringExecution:
                            description: Rules that must hold.
                            type: array
                            items:
                              type: object
                              properties:
                                topologyKey:
                                  description: The node label that defines a domain.
                                  type: string
                                  maxLength: 317
                                labelSelector:
                                  description: The pods.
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
                                      description: Conditions on labels.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: The label.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: The comparison.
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
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                namespaces:
                                  description: Their namespaces, by name.
                                  type: array
                                  items:
                                    type: string
                                    maxLength: 253
                                  maxItems: 1000
                                  x-kubernetes-list-type: atomic
                                namespaceSelector:
                                  description: Their namespaces, by label.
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
                                      description: Conditions on labels.
                                      type: array
                                      items:
                                        type: object
                                        properties:
                                          key:
                                            description: The label.
                                            type: string
                                            maxLength: 317
                                          operator:
                                            description: The comparison.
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
                                      maxItems: 1000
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
                            description: Rules that should hold.
                            type: array
                            items:
                              type: object
                              properties:
                                weight:
                                  description: The strength of the preference.
                                  type: integer
                                  minimum: 1
                                  maximum: 100
                                podAffinityTerm:
                                  description: The pods and their domains.
                                  type: object
                                  properties:
                                    topologyKey:
                                      description: The node label that defines a domain.
                                      type: string
                                      maxLength: 317
                                    labelSelector:
                                      description: The pods.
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
                                          description: Conditions on labels.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: The label.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: The comparison.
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
                                          maxItems: 1000
                                          x-kubernetes-list-type: atomic
                                    namespaces:
                                      description: Their namespaces, by name.
                                      type: array
                                      items:
                                        type: string
                                        maxLength: 253
                                      maxItems: 1000
                                      x-kubernetes-list-type: atomic
                                    namespaceSelector:
                                      description: Their namespaces, by label.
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
                                          description: Conditions on labels.
                                          type: array
                                          items:
                                            type: object
                                            properties:
                                              key:
                                                description: The label.
                                                type: string
                                                maxLength: 317
                                              operator:
                                                description: The comparison.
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
                                          maxItems: 1000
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
                          description: 'The key of the taint. Default: any.'
                          type: string
                          maxLength: 317
                        operator:
                          description: 'The comparison. Default: `Equal`.'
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
                          description: 'How long the pod stays on a node with a `NoExecute` taint. Default: forever.'
                          type: integer
                          minimum: 0
                          maximum: 2147483647
                    maxItems: 1000
                    x-kubernetes-list-type: atomic
                  topologySpreadConstraints:
                    description: Spread constraints, as in a Pod. One without `labelSelector` counts the pods of this resource.
                    type: array
                    items:
                      type: object
                      properties:
                        maxSkew:
                          description: The largest difference between the numbers of pods in two domains.
                          type: integer
                          minimum: 1
                          maximum: 2147483647
                        topologyKey:
                          description: The node label that defines a domain.
                          type: string
                          maxLength: 317
                        whenUnsatisfiable:
                          description: What happens to a pod that would exceed the skew.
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
                              description: Conditions on labels.
                              type: array
                              items:
                                type: object
                                properties:
                                  key:
                                    description: The label.
                                    type: string
                                    maxLength: 317
                                  operator:
                                    description: The comparison.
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
                              maxItems: 1000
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
                          description: The minimum number of domains.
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
                    description: The PriorityClass.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                      message: does not fit; give lower-case letters, digits, '-' and '.', with a letter or digit at both
                        ends
                  securityContext:
                    description: Replaces the default user and group 10001. With `{}` the platform assigns them, as OpenShift
                      requires.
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
              service:
                description: The Kubernetes Service with the gRPC and health ports.
                type: object
                properties:
                  type:
                    description: 'Default: `ClusterIP` in `spec.service`, `LoadBalancer` in `spec.externalService`.'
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
              listeners:
                description: Where it listens.
                type: object
                properties:
                  grpc:
                    description: Where gRPC is served.
                    type: object
                    properties:
                      address:
                        description: 'Address to listen on. Left out: 127.0.0.1 without TLS, every address with it.'
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9A-Za-z.-]+|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$")
                          message: does not fit; give an IP address or a host name, as 127.0.0.1 or ::; the port has a field
                            of its own
                      port:
                        description: Port to listen on.
                        type: integer
                        minimum: 1
                        maximum: 65535
                        default: 7672
                    default:
                      port: 7672
                  health:
                    description: Where health and metrics are shown, in plain HTTP.
                    type: object
                    properties:
                      address:
                        description: 'Address to listen on. Left out: 127.0.0.1 without TLS, every address with it.'
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9A-Za-z.-]+|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$")
                          message: does not fit; give an IP address or a host name, as 127.0.0.1 or ::; the port has a field
                            of its own
                      port:
                        description: Port to listen on.
                        type: integer
                        minimum: 1
                        maximum: 65535
                        default: 9672
                    default:
                      port: 9672
                x-kubernetes-validations:
                - rule: '!(has(self.health) && has(self.health.port) && has(self.grpc) && has(self.grpc.port)) || self.health.port
                    != self.grpc.port'
                  message: is the same as grpc.port; name another
                  fieldPath: .health.port
                default:
                  grpc:
                    port: 7672
                  health:
                    port: 9672
              tls:
                description: 'The certificate that gRPC is served with, and whose clients are let in beside ours. Left out:
                  the operator issues one; without a cluster the command line names the files.'
                type: object
                properties:
                  secretRef:
                    description: A Secret as cert-manager makes it, with the keys `tls.crt`, `tls.key` and `ca.crt`. Used
                      in a cluster alone.
                    type: object
                    properties:
                      name:
                        description: Name of the Secret.
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                          message: does not fit; give lower-case letters, digits, '-' and '.', with a letter or digit at both
                            ends
                    required:
                    - name
                required:
                - secretRef
              storage:
                description: Space on disk.
                type: object
                properties:
                  storageClassName:
                    description: 'The StorageClass of new volumes in a cluster; existing volumes keep theirs. Default: the
                      chart''s value.'
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                      message: does not fit; give lower-case letters, digits, '-' and '.', with a letter or digit at both
                        ends
                  size:
                    description: Size of the volume in a cluster.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1073741824 && self <= 70368744177664 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''1073741824''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''70368744177664''))'
                      message: does not fit; give 1GiB to 64TiB, as a number with its unit, such as 10MB or 16MiB
                    default: 20GiB
                  freeLimit:
                    description: Free space on the disk below which an alarm is raised and publishers wait. Consumers go on.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 67108864 && self <= 1099511627776 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''67108864''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''1099511627776''))'
                      message: does not fit; give 64MiB to 1TiB, as a number with its unit, such as 10MB or 16MiB
                    default: 512MiB
                  detachedRetention:
                    description: How long the messages of a StoreQueue that has left the configuration are retained. Only
                      time during which the service runs is counted.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 31536000000
                      message: does not fit; give 1s to 365d, as a number with its unit, such as 500ms, 5m or 10d
                    default: 7d
                x-kubernetes-validations:
                - rule: '!(has(self.freeLimit) && has(self.size) && (type(self.freeLimit) == int || isQuantity(self.freeLimit.replace(''iB'',
                    ''i'').replace(''KB'', ''k'').replace(''B'', ''''))) && (type(self.size) == int || isQuantity(self.size.replace(''iB'',
                    ''i'').replace(''KB'', ''k'').replace(''B'', '''')))) || (type(self.freeLimit) == int ? quantity(''0'').add(self.freeLimit)
                    : quantity(self.freeLimit.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', ''''))).compareTo((type(self.size)
                    == int ? quantity(''0'').add(self.size) : quantity(self.size.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'',
                    '''')))) <= 0'
                  message: is above size; lower it, or raise size
                  fieldPath: .freeLimit
                default:
                  size: 20GiB
                  freeLimit: 512MiB
                  detachedRetention: 7d
              fsync:
                description: When a message is confirmed.
                type: object
                properties:
                  mode:
                    description: '`always`: when it is on disk, which a power loss does not take. `interval`: when it is written,
                      and on disk every so often. `none`: when it is written, and on disk whenever the operating system puts
                      it there. The end of the process alone loses nothing that was confirmed.'
                    type: string
                    enum:
                    - always
                    - interval
                    - none
                    default: always
                  interval:
                    description: How often what is written is put on disk in the mode `interval`.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 60000
                      message: does not fit; give 1ms to 1m, as a number with its unit, such as 500ms, 5m or 10d
                    default: 200ms
                default:
                  mode: always
                  interval: 200ms
              memory:
                description: Messages in memory.
                type: object
                properties:
                  limit:
                    description: Memory that the service may take, as the limit of its container in a cluster.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 134217728 && self <= 1099511627776 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''134217728''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''1099511627776''))'
                      message: does not fit; give 128MiB to 1TiB, as a number with its unit, such as 10MB or 16MiB
                    default: 1GiB
                  highWatermark:
                    description: Part of it that messages may take; beyond it an alarm is raised and publishers wait. At half
                      of it queues begin to leave messages on disk alone.
                    type: number
                    x-kubernetes-validations:
                    - rule: self >= 0.1 && self <= 0.9
                      message: does not fit; give 0.1 to 0.9
                    default: 0.4
                default:
                  limit: 1GiB
                  highWatermark: 0.4
              messages:
                description: What a message may be like.
                type: object
                properties:
                  maxSize:
                    description: Largest message, its headers included. A larger one is refused.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1000 && self <= 67108864 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''1000''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''67108864''))'
                      message: does not fit; give 1KB to 64MiB, as a number with its unit, such as 10MB or 16MiB
                    default: 16MiB
                default:
                  maxSize: 16MiB
              index:
                description: 'Where the places of messages are kept: in `memory`, or on `disk`, which is slower, for more
                  messages than memory has room for. A change takes effect at a restart, which the operator does.'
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
              access:
                description: 'Who may call what over TLS. Empty: whoever has a certificate of our authority may call everything.'
                type: array
                items:
                  type: object
                  properties:
                    principal:
                      description: Name in the caller's certificate (a DNS name or URI of its subject alternative names),
                        or a glob of names.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x20\\x7f]+$")
                        message: does not fit; give a name or a glob of names, as *.feeds.example
                    methods:
                      description: 'Methods, or globs of methods: `Offer`, `OutfeedService/*` or `forebay.outfeed.v1.OutfeedService/Offer`.'
                      type: array
                      items:
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^[A-Za-z0-9_.*?/]+$")
                          message: does not fit; give a method or a glob of methods, as Offer or OutfeedService/*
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
                description: Names for which the operator issues client certificates, each into a Secret.
                type: array
                items:
                  type: string
                  maxLength: 63
                  x-kubernetes-validations:
                  - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
                    message: does not fit; give lower-case letters, digits and '-', with a letter or digit at both ends
                maxItems: 1000
                x-kubernetes-list-type: set
            x-kubernetes-validations:
            - rule: '!(has(oldSelf.mirrors) && oldSelf.mirrors > 0) || (has(self.mirrors) && self.mirrors > 0)'
              message: can't go back to 0, since the pod that would stay may lack messages; give 1 or more, or create another
                resource
              reason: FieldValueForbidden
              fieldPath: .mirrors
          status:
            description: How a Store is.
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
              queues:
                description: Queues that are running, of all.
                type: string
                maxLength: 32
                x-kubernetes-validations:
                - rule: self.matches("^[0-9]+/[0-9]+$")
                  message: does not fit; give running and all, as 2/3
              messages:
                description: Messages in its queues, those that consumers hold among them.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              primary:
                description: The primary pod of a Store with mirrors; absent while there is none.
                type: string
                maxLength: 253
                x-kubernetes-validations:
                - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                  message: does not fit; give lower-case letters, digits, '-' and '.', with a letter or digit at both ends
              members:
                description: The in-sync replicas, the primary first. Each holds every confirmed message and can take over.
                type: array
                items:
                  type: string
                  maxLength: 253
                  x-kubernetes-validations:
                  - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                    message: does not fit; give lower-case letters, digits, '-' and '.', with a letter or digit at both ends
                maxItems: 16
                x-kubernetes-list-type: atomic
              inSync:
                description: How many of its pods those are, of all.
                type: string
                maxLength: 32
                x-kubernetes-validations:
                - rule: self.matches("^[0-9]+/[0-9]+$")
                  message: does not fit; give in sync and all, as 2/3
              revision:
                description: Revision of its configuration that was written last.
                type: integer
                minimum: 0
                maximum: 9007199254740992
        x-kubernetes-validations:
        - rule: self.metadata.name.size() <= 40 && self.metadata.name.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
          message: does not fit; give lower-case letters, digits and '-', with a letter or digit at both ends, at most 40
            of them
          fieldPath: .metadata.name
