# Made by charts/forebay/generate_crds.py from services/forebay/api; change those, then run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: conduitnodes.forebay.dev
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
      description: Peers of all its pods
      jsonPath: .status.peers
    - name: Undelivered
      type: integer
      description: Samples that were dropped, or whose time to wait was over
      jsonPath: .status.undelivered
    - name: Resources
      type: integer
      description: Resources that are known
      jsonPath: .status.resources
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    schema:
      openAPIV3Schema:
        description: Nodes of conduit, that exchange samples with peers over networks that lose datagrams.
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
            description: Nodes of conduit.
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
              peerId:
                description: 'Id by which peers know the node, over restarts too. In a cluster the first pod has this one,
                  and each other pod has its number behind it as one more octet. Left out: it is made of the resource''s uid,
                  and of the pod''s number.'
                type: string
                maxLength: 30
                x-kubernetes-validations:
                - rule: self.matches("^([0-9a-f]{2}){1,15}$")
                  message: does not fit; give 1 to 15 octets as pairs of hexadecimal digits, as 0a1b2c
              replicas:
                description: 'Nodes that a cluster runs as pods, each the peer of each. Nodes do not pass samples on for others:
                  peers outside have a session with each, by a Service of its own. Without a cluster there is one, and `peers`
                  names others.'
                type: integer
                minimum: 1
                maximum: 16
                default: 1
              hostNetwork:
                description: In a cluster the pods have the addresses and ports of their hosts, one pod a host, which multicast
                  needs where the network of pods does not know it.
                type: boolean
                default: false
              listeners:
                description: Where it listens.
                type: object
                properties:
                  udp:
                    description: Where datagrams of peers come in, and from where datagrams are sent.
                    type: object
                    properties:
                      address:
                        description: 'Address to listen on. Left out: 127.0.0.1; in a cluster every address.'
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
                        default: 7448
                    default:
                      port: 7448
                  multicast:
                    description: 'The group over which peers find each other, and get what is for all of them. Left out: there
                      is none, and what is for all goes to each peer by itself. Few networks of pods know multicast: give
                      `hostNetwork` too.'
                    type: object
                    properties:
                      group:
                        description: IPv4 address of the group.
                        type: string
                        maxLength: 15
                        x-kubernetes-validations:
                        - rule: self.matches("^(22[4-9]|23[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3}$")
                          message: does not fit; give an IPv4 address of 224.0.0.0 to 239.255.255.255
                        default: 239.255.0.1
                      port:
                        description: Port of the group.
                        type: integer
                        minimum: 1
                        maximum: 65535
                        default: 7447
                      interface:
                        description: 'Interface by which the group is joined and sent to. Left out: the system chooses.'
                        type: string
                        maxLength: 15
                        x-kubernetes-validations:
                        - rule: self.matches("^(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3}$")
                          message: does not fit; give the IPv4 address of an interface, as 192.0.2.7
                  tcp:
                    description: 'Where streams of peers come in. Left out: nowhere, though the node opens some to `tcp/`
                      peers.'
                    type: object
                    properties:
                      address:
                        description: 'Address to listen on. Left out: 127.0.0.1; in a cluster every address.'
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9A-Za-z.-]+|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$")
                          message: does not fit; give an IP address or a host name, as 127.0.0.1 or ::; the port has a field
                            of its own
                      port:
                        description: Port to listen on. It may be that of UDP.
                        type: integer
                        minimum: 1
                        maximum: 65535
                        default: 7448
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
                        default: 7449
                    default:
                      port: 7449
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
                        default: 9449
                    default:
                      port: 9449
                x-kubernetes-validations:
                - rule: '!(has(self.health) && has(self.health.port) && has(self.grpc) && has(self.grpc.port)) || self.health.port
                    != self.grpc.port'
                  message: is the same as grpc.port; name another
                  fieldPath: .health.port
                - rule: '!(has(self.tcp) && has(self.tcp.port) && has(self.grpc) && has(self.grpc.port)) || self.tcp.port
                    != self.grpc.port'
                  message: is the same as grpc.port; name another
                  fieldPath: .tcp.port
                - rule: '!(has(self.tcp) && has(self.tcp.port) && has(self.health) && has(self.health.port)) || self.tcp.port
                    != self.health.port'
                  message: is the same as health.port; name another
                  fieldPath: .tcp.port
                - rule: '!(has(self.multicast) && has(self.multicast.port) && has(self.udp) && has(self.udp.port)) || self.multicast.port
                    != self.udp.port'
                  message: is the same as udp.port; name another
                  fieldPath: .multicast.port
                default:
                  udp:
                    port: 7448
                  grpc:
                    port: 7449
                  health:
                    port: 9449
              externalService:
                description: The Kubernetes Services `NAME-conduit-N`, one for each pod, which exist unless `hostNetwork`
                  is set.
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
              peers:
                description: Places of peers that are looked for one by one, beside the pods of this resource and the multicast
                  group. Host names are looked up again and again, and stand for all their addresses.
                type: array
                items:
                  type: string
                  maxLength: 300
                  x-kubernetes-validations:
                  - rule: self.matches("^(udp|tcp)/([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|\\[[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*\\]):([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])$")
                    message: does not fit; give udp/HOST:PORT or tcp/HOST:PORT, as udp/press.example.com:7448 or tcp/[2001:db8::7]:7448
                maxItems: 256
                x-kubernetes-list-type: set
              scouting:
                description: How peers are looked for.
                type: object
                properties:
                  enabled:
                    description: Whether the node looks for peers. Those that look for it are answered in any case.
                    type: boolean
                    default: true
                  interval:
                    description: Time from one SCOUT to the next.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 3600000
                      message: does not fit; give 100ms to 1h, as a number with its unit, such as 500ms, 5m or 10d
                    default: 3s
                  count:
                    description: 'SCOUTs after which it stops looking. 0: it never stops.'
                    type: integer
                    minimum: 0
                    maximum: 1000000
                    default: 0
                  resolveInterval:
                    description: How often host names of `peers` are looked up again. A name stands for all its addresses.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 3600000
                      message: does not fit; give 1s to 1h, as a number with its unit, such as 500ms, 5m or 10d
                    default: 30s
                default:
                  enabled: true
                  interval: 3s
                  count: 0
                  resolveInterval: 30s
              lease:
                description: 'How long peers take the node for alive after its last datagram, in steps of 100 ms; it sends
                  one four times as often. 0s: for ever. Each peer is judged by the lease that it tells itself.'
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 86400000
                  message: does not fit; give 0s to 24h, as a number with its unit, such as 500ms, 5m or 10d
                default: 5s
              opening:
                description: How a session is asked for.
                type: object
                properties:
                  interval:
                    description: Time between two OPENs to a peer that does not answer.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 300000
                      message: does not fit; give 100ms to 5m, as a number with its unit, such as 500ms, 5m or 10d
                    default: 1s
                  tries:
                    description: OPENs after which such a peer is given up until it is heard of again.
                    type: integer
                    minimum: 1
                    maximum: 1000
                    default: 5
                default:
                  interval: 1s
                  tries: 5
              numbers:
                description: 'How far samples are counted. `standard`: 14 bits, as all programs with zhe''s protocol do. `long`:
                  28 bits, for networks that delay datagrams for long; peers have to be set so too, or they are refused.'
                type: string
                enum:
                - standard
                - long
                default: standard
              conduits:
                description: 'The conduits to all peers, by their number from 0; publishers choose one. Each has a window
                  of its own, so what waits in one holds up nothing of another. All nodes should have as many. Left out: two.'
                type: array
                items:
                  type: object
                  properties:
                    window:
                      description: What may be on its way, not acknowledged yet.
                      type: object
                      properties:
                        size:
                          description: Octets of samples with their headers.
                          anyOf:
                          - type: integer
                          - type: string
                          x-kubernetes-int-or-string: true
                          maxLength: 40
                          x-kubernetes-validations:
                          - rule: 'type(self) == int ? self >= 256 && self <= 268435456 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                              && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''256''))
                              && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''268435456''))'
                            message: does not fit; give 256B to 256MiB, as a number with its unit, such as 10MB or 16MiB
                          default: 16KiB
                        samples:
                          description: 'Samples: below 8,192 with standard `numbers`, and so in the conduit to one peer without
                            `extras.longNumbers`.'
                          type: integer
                          minimum: 1
                          maximum: 1000000
                          default: 1600
                        drainTo:
                          description: 'A window that was full takes samples again once this part of its size is left in it.
                            0: once it is empty.'
                          type: number
                          x-kubernetes-validations:
                          - rule: self >= 0.0 && self <= 1.0
                            message: does not fit; give 0 to 1
                          default: 0.0
                      default:
                        size: 16KiB
                        samples: 1600
                        drainTo: 0.0
                    latencyBudget:
                      description: 'How long a sample may wait for others to share its datagram. 0s: it goes at once.'
                      type: string
                      minLength: 2
                      maxLength: 40
                      x-kubernetes-validations:
                      - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") &&
                          (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                          + '0s').getMilliseconds()) >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                          + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 60000
                        message: does not fit; give 0s to 1m, as a number with its unit, such as 500ms, 5m or 10d
                      default: 10ms
                    packetSize:
                      description: Octets of the largest datagram.
                      type: integer
                      minimum: 128
                      maximum: 65507
                      default: 1472
                    synch:
                      description: How soon the sender asks peers what they have.
                      type: object
                      properties:
                        interval:
                          description: Time after samples were sent and nobody answered.
                          type: string
                          minLength: 2
                          maxLength: 40
                          x-kubernetes-validations:
                          - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                              && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                              + '0s').getMilliseconds()) >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                              + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 60000
                            message: does not fit; give 1ms to 1m, as a number with its unit, such as 500ms, 5m or 10d
                          default: 10ms
                        longest:
                          description: What that grows to, doubling, while no answer comes.
                          type: string
                          minLength: 2
                          maxLength: 40
                          x-kubernetes-validations:
                          - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                              && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                              + '0s').getMilliseconds()) >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                              + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 300000
                            message: does not fit; give 1ms to 5m, as a number with its unit, such as 500ms, 5m or 10d
                          default: 1s
                      x-kubernetes-validations:
                      - rule: '!(has(self.interval) && has(self.longest) && self.interval.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                          && self.longest.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"))
                          || (int(''0'' + self.interval.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000 + duration(self.interval.find(''([0-9]+[hms]+)*$'')
                          + ''0s'').getMilliseconds()) <= (int(''0'' + self.longest.find(''^[0-9]+d'').replace(''d'', ''''))
                          * 86400000 + duration(self.longest.find(''([0-9]+[hms]+)*$'') + ''0s'').getMilliseconds())'
                        message: is above longest; lower it, or raise longest
                        fieldPath: .interval
                      default:
                        interval: 10ms
                        longest: 1s
                    roundTrip:
                      description: 'Estimate of a round trip: requests and repeats are at least so far apart.'
                      type: string
                      minLength: 2
                      maxLength: 40
                      x-kubernetes-validations:
                      - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") &&
                          (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                          + '0s').getMilliseconds()) >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                          + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 60000
                        message: does not fit; give 0s to 1m, as a number with its unit, such as 500ms, 5m or 10d
                      default: 1ms
                    reorderSamples:
                      description: 'Samples that are kept of a peer while one before them is missing. 0: they are asked for
                        again, too.'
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
                description: The conduit to each peer alone.
                type: object
                properties:
                  window:
                    description: What may be on its way, not acknowledged yet.
                    type: object
                    properties:
                      size:
                        description: Octets of samples with their headers.
                        anyOf:
                        - type: integer
                        - type: string
                        x-kubernetes-int-or-string: true
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: 'type(self) == int ? self >= 256 && self <= 268435456 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                            && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''256''))
                            && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''268435456''))'
                          message: does not fit; give 256B to 256MiB, as a number with its unit, such as 10MB or 16MiB
                        default: 64KiB
                      samples:
                        description: 'Samples: below 8,192 with standard `numbers`, and so in the conduit to one peer without
                          `extras.longNumbers`.'
                        type: integer
                        minimum: 1
                        maximum: 1000000
                        default: 1600
                      drainTo:
                        description: 'A window that was full takes samples again once this part of its size is left in it.
                          0: once it is empty.'
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 0.0 && self <= 1.0
                          message: does not fit; give 0 to 1
                        default: 0.0
                    default:
                      size: 64KiB
                      samples: 1600
                      drainTo: 0.0
                  latencyBudget:
                    description: 'How long a sample may wait for others to share its datagram. 0s: it goes at once.'
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 60000
                      message: does not fit; give 0s to 1m, as a number with its unit, such as 500ms, 5m or 10d
                    default: 10ms
                  packetSize:
                    description: Octets of the largest datagram.
                    type: integer
                    minimum: 128
                    maximum: 65507
                    default: 1472
                  synch:
                    description: How soon the sender asks peers what they have.
                    type: object
                    properties:
                      interval:
                        description: Time after samples were sent and nobody answered.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 60000
                          message: does not fit; give 1ms to 1m, as a number with its unit, such as 500ms, 5m or 10d
                        default: 10ms
                      longest:
                        description: What that grows to, doubling, while no answer comes.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 300000
                          message: does not fit; give 1ms to 5m, as a number with its unit, such as 500ms, 5m or 10d
                        default: 1s
                    x-kubernetes-validations:
                    - rule: '!(has(self.interval) && has(self.longest) && self.interval.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                        && self.longest.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"))
                        || (int(''0'' + self.interval.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000 + duration(self.interval.find(''([0-9]+[hms]+)*$'')
                        + ''0s'').getMilliseconds()) <= (int(''0'' + self.longest.find(''^[0-9]+d'').replace(''d'', ''''))
                        * 86400000 + duration(self.longest.find(''([0-9]+[hms]+)*$'') + ''0s'').getMilliseconds())'
                      message: is above longest; lower it, or raise longest
                      fieldPath: .interval
                    default:
                      interval: 10ms
                      longest: 1s
                  roundTrip:
                    description: 'Estimate of a round trip: requests and repeats are at least so far apart.'
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 60000
                      message: does not fit; give 0s to 1m, as a number with its unit, such as 500ms, 5m or 10d
                    default: 1ms
                  reorderSamples:
                    description: 'Samples that are kept of a peer while one before them is missing. 0: they are asked for
                      again, too.'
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
                description: Peers whose conduit is another.
                type: array
                items:
                  type: object
                  properties:
                    window:
                      description: What may be on its way, not acknowledged yet.
                      type: object
                      properties:
                        size:
                          description: Octets of samples with their headers.
                          anyOf:
                          - type: integer
                          - type: string
                          x-kubernetes-int-or-string: true
                          maxLength: 40
                          x-kubernetes-validations:
                          - rule: 'type(self) == int ? self >= 256 && self <= 268435456 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                              && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''256''))
                              && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''268435456''))'
                            message: does not fit; give 256B to 256MiB, as a number with its unit, such as 10MB or 16MiB
                          default: 64KiB
                        samples:
                          description: 'Samples: below 8,192 with standard `numbers`, and so in the conduit to one peer without
                            `extras.longNumbers`.'
                          type: integer
                          minimum: 1
                          maximum: 1000000
                          default: 1600
                        drainTo:
                          description: 'A window that was full takes samples again once this part of its size is left in it.
                            0: once it is empty.'
                          type: number
                          x-kubernetes-validations:
                          - rule: self >= 0.0 && self <= 1.0
                            message: does not fit; give 0 to 1
                          default: 0.0
                      default:
                        size: 64KiB
                        samples: 1600
                        drainTo: 0.0
                    latencyBudget:
                      description: 'How long a sample may wait for others to share its datagram. 0s: it goes at once.'
                      type: string
                      minLength: 2
                      maxLength: 40
                      x-kubernetes-validations:
                      - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") &&
                          (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                          + '0s').getMilliseconds()) >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                          + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 60000
                        message: does not fit; give 0s to 1m, as a number with its unit, such as 500ms, 5m or 10d
                      default: 10ms
                    packetSize:
                      description: Octets of the largest datagram.
                      type: integer
                      minimum: 128
                      maximum: 65507
                      default: 1472
                    synch:
                      description: How soon the sender asks peers what they have.
                      type: object
                      properties:
                        interval:
                          description: Time after samples were sent and nobody answered.
                          type: string
                          minLength: 2
                          maxLength: 40
                          x-kubernetes-validations:
                          - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                              && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                              + '0s').getMilliseconds()) >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                              + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 60000
                            message: does not fit; give 1ms to 1m, as a number with its unit, such as 500ms, 5m or 10d
                          default: 10ms
                        longest:
                          description: What that grows to, doubling, while no answer comes.
                          type: string
                          minLength: 2
                          maxLength: 40
                          x-kubernetes-validations:
                          - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                              && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                              + '0s').getMilliseconds()) >= 1 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                              + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 300000
                            message: does not fit; give 1ms to 5m, as a number with its unit, such as 500ms, 5m or 10d
                          default: 1s
                      x-kubernetes-validations:
                      - rule: '!(has(self.interval) && has(self.longest) && self.interval.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                          && self.longest.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"))
                          || (int(''0'' + self.interval.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000 + duration(self.interval.find(''([0-9]+[hms]+)*$'')
                          + ''0s'').getMilliseconds()) <= (int(''0'' + self.longest.find(''^[0-9]+d'').replace(''d'', ''''))
                          * 86400000 + duration(self.longest.find(''([0-9]+[hms]+)*$'') + ''0s'').getMilliseconds())'
                        message: is above longest; lower it, or raise longest
                        fieldPath: .interval
                      default:
                        interval: 10ms
                        longest: 1s
                    roundTrip:
                      description: 'Estimate of a round trip: requests and repeats are at least so far apart.'
                      type: string
                      minLength: 2
                      maxLength: 40
                      x-kubernetes-validations:
                      - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") &&
                          (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                          + '0s').getMilliseconds()) >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                          + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 60000
                        message: does not fit; give 0s to 1m, as a number with its unit, such as 500ms, 5m or 10d
                      default: 1ms
                    reorderSamples:
                      description: 'Samples that are kept of a peer while one before them is missing. 0: they are asked for
                        again, too.'
                      type: integer
                      minimum: 0
                      maximum: 8191
                      default: 256
                    peerId:
                      description: Id of the peer, as `forebay conduit peers` shows it.
                      type: string
                      maxLength: 32
                      x-kubernetes-validations:
                      - rule: self.matches("^([0-9a-f]{2}){1,16}$")
                        message: does not fit; give 1 to 16 octets as pairs of hexadecimal digits, as 0a1b2c
                  required:
                  - peerId
                maxItems: 256
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - peerId
              extras:
                description: What is offered to nodes of our own kind.
                type: object
                properties:
                  longNumbers:
                    description: Samples to one peer alone are counted in 28 bits, for fast or slow networks.
                    type: boolean
                    default: true
                  history:
                    description: Subscribers that come later get the last samples that they ask for.
                    type: boolean
                    default: true
                  liveliness:
                    description: Tokens that tell who is alive.
                    type: boolean
                    default: true
                  queries:
                    description: Selections, bindings, queries and pulls.
                    type: boolean
                    default: true
                  fragments:
                    description: Samples larger than a datagram.
                    type: object
                    properties:
                      enabled:
                        description: Whether such samples are sent and taken.
                        type: boolean
                        default: true
                      maxSample:
                        description: Largest sample that is taken in pieces, and told to others.
                        anyOf:
                        - type: integer
                        - type: string
                        x-kubernetes-int-or-string: true
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: 'type(self) == int ? self >= 1000 && self <= 268435456 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                            && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''1000''))
                            && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''268435456''))'
                          message: does not fit; give 1KB to 256MiB, as a number with its unit, such as 10MB or 16MiB
                        default: 4MiB
                      buffer:
                        description: Memory for samples of one peer that are being put together.
                        anyOf:
                        - type: integer
                        - type: string
                        x-kubernetes-int-or-string: true
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: 'type(self) == int ? self >= 1000 && self <= 1073741824 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                            && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''1000''))
                            && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''1073741824''))'
                          message: does not fit; give 1KB to 1GiB, as a number with its unit, such as 10MB or 16MiB
                        default: 8MiB
                      timeout:
                        description: A sample that may be lost is, when its next piece does not come for so long.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 3600000
                          message: does not fit; give 100ms to 1h, as a number with its unit, such as 500ms, 5m or 10d
                        default: 10s
                    x-kubernetes-validations:
                    - rule: '!(has(self.maxSample) && has(self.buffer) && (type(self.maxSample) == int || isQuantity(self.maxSample.replace(''iB'',
                        ''i'').replace(''KB'', ''k'').replace(''B'', ''''))) && (type(self.buffer) == int || isQuantity(self.buffer.replace(''iB'',
                        ''i'').replace(''KB'', ''k'').replace(''B'', '''')))) || (type(self.maxSample) == int ? quantity(''0'').add(self.maxSample)
                        : quantity(self.maxSample.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', ''''))).compareTo((type(self.buffer)
                        == int ? quantity(''0'').add(self.buffer) : quantity(self.buffer.replace(''iB'', ''i'').replace(''KB'',
                        ''k'').replace(''B'', '''')))) <= 0'
                      message: is above buffer; lower it, or raise buffer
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
                description: 'Datagrams sealed by a keyed hash, which programs with zhe''s protocol alone do not know. Left
                  out: they are not, and whoever reaches the node may take part.'
                type: object
                properties:
                  keys:
                    description: The first one seals what is sent; what comes in is sealed with any. To change keys, add the
                      new one at the end everywhere, then move it to the front everywhere, then remove the old one.
                    type: array
                    items:
                      type: object
                      properties:
                        id:
                          description: Number by which nodes tell keys apart.
                          type: integer
                          minimum: 0
                          maximum: 255
                        keyFrom:
                          description: Where the key is.
                          type: object
                          properties:
                            secretRef:
                              description: The key of a Secret whose value is the text that datagrams are sealed with, of
                                16 to 64 octets.
                              type: object
                              properties:
                                name:
                                  description: Name of the Secret.
                                  type: string
                                  maxLength: 253
                                  x-kubernetes-validations:
                                  - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                                    message: does not fit; give lower-case letters, digits, '-' and '.', with a letter or
                                      digit at both ends
                                key:
                                  description: The key in its data.
                                  type: string
                                  maxLength: 253
                                  x-kubernetes-validations:
                                  - rule: self.matches("^[-._a-zA-Z0-9]+$")
                                    message: does not fit; give letters, digits, '-', '_' and '.'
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
                    description: How far the clocks of two nodes may be apart.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 3600000
                      message: does not fit; give 1s to 1h, as a number with its unit, such as 500ms, 5m or 10d
                    default: 30s
                required:
                - keys
              congestion:
                description: What holds for publishers that do not say.
                type: object
                properties:
                  policy:
                    description: 'What becomes of samples that the window has no room for. `block`: they wait until there
                      is. `drop`: they are dropped, and counted. `error`: whoever publishes them gets an error. `spill`: they
                      wait in the Spill.'
                    type: string
                    enum:
                    - block
                    - drop
                    - error
                    - spill
                    default: block
                  deadline:
                    description: 'How long they wait with `block`, before whoever publishes them gets an error. 0s: for ever.'
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
                      message: does not fit; give 0s to 24h, as a number with its unit, such as 500ms, 5m or 10d
                    default: 0s
                default:
                  policy: block
                  deadline: 0s
              spillRef:
                description: 'The Spill that takes samples of publishers with `spill`, and gives them back in order. Left
                  out: none may say so.'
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
              resources:
                description: Resources that the node declares as it starts.
                type: array
                items:
                  type: object
                  properties:
                    uri:
                      description: Its URI.
                      type: string
                      maxLength: 256
                      x-kubernetes-validations:
                      - rule: self.matches("^(\\*\\*([A-Za-z0-9_?*-/]*[A-Za-z0-9_?*-])?|/[A-Za-z0-9_?*-/]*[A-Za-z0-9_?*-])$")
                        message: 'does not fit; give a URI as /plant/oven-1/temp: letters, digits, ''_'', ''-'' and ''/'',
                          the last one not ''/''; ''?'', ''*'' and ''**'' stand for others'
                    id:
                      description: 'Its number, which all nodes then use for it. Left out: the node takes a free one.'
                      type: integer
                      minimum: 1
                      maximum: 2147483647
                    reliable:
                      description: 'Whether its samples may not be lost. Left out: nothing is told, and each publisher says
                        so itself.'
                      type: boolean
                    durability:
                      description: 'How long its samples are kept for those who come later: `volatile`, `transient` or `persistent`.
                        Left out: nothing is told.'
                      type: string
                      enum:
                      - volatile
                      - transient
                      - persistent
                    unicast:
                      description: Whether it has one subscriber at most; others are refused, with a reason.
                      type: boolean
                      default: false
                  required:
                  - uri
                maxItems: 1000
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - uri
              limits:
                description: The most that is taken and kept.
                type: object
                properties:
                  peers:
                    description: Peers at a time; more are refused.
                    type: integer
                    minimum: 1
                    maximum: 4096
                    default: 256
                  conduits:
                    description: Conduits that are received of each peer; what comes over others is ignored.
                    type: integer
                    minimum: 1
                    maximum: 255
                    default: 16
                  declarations:
                    description: Declarations that are kept of each peer; more are refused.
                    type: integer
                    minimum: 16
                    maximum: 1000000
                    default: 16384
                  pendingDeclarations:
                    description: Declarations in one transaction of a peer; more are refused.
                    type: integer
                    minimum: 1
                    maximum: 100000
                    default: 1024
                  resources:
                    description: Resources and selections that clients declare over gRPC.
                    type: integer
                    minimum: 1
                    maximum: 1000000
                    default: 10000
                  publishers:
                    description: Publishers that clients declare over gRPC.
                    type: integer
                    minimum: 1
                    maximum: 1000000
                    default: 10000
                  subscribers:
                    description: Subscribers that clients declare over gRPC.
                    type: integer
                    minimum: 1
                    maximum: 1000000
                    default: 10000
                  queries:
                    description: Queries of the node that wait for answers.
                    type: integer
                    minimum: 1
                    maximum: 100000
                    default: 1024
                  uriLength:
                    description: Characters of a URI. Programs with zhe take 100, small ones 40.
                    type: integer
                    minimum: 16
                    maximum: 4096
                    default: 256
                  queuedSamples:
                    description: Samples that wait for one subscriber to take them; more stay with their senders.
                    type: integer
                    minimum: 1
                    maximum: 1000000
                    default: 16384
                  pulledSamples:
                    description: Samples that are kept for each subscriber that pulls, or gets them at times; older ones are
                      dropped.
                    type: integer
                    minimum: 1
                    maximum: 100000
                    default: 64
                  history:
                    description: Octets that the last samples of one resource have together, that are kept for subscribers
                      which come later.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1000 && self <= 1073741824 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''1000''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''1073741824''))'
                      message: does not fit; give 1KB to 1GiB, as a number with its unit, such as 10MB or 16MiB
                    default: 1MiB
                  aside:
                    description: Memory for samples of one publisher that wait for the Spill or for room.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 65536 && self <= 4294967296 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''65536''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''4294967296''))'
                      message: does not fit; give 64KiB to 4GiB, as a number with its unit, such as 10MB or 16MiB
                    default: 16MiB
                  socketBuffer:
                    description: What the system is asked to keep of datagrams that come in. It may keep less.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 65536 && self <= 268435456 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''65536''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''268435456''))'
                      message: does not fit; give 64KiB to 256MiB, as a number with its unit, such as 10MB or 16MiB
                    default: 4MiB
                x-kubernetes-validations:
                - rule: '!(has(self.pendingDeclarations) && has(self.declarations)) || self.pendingDeclarations <= self.declarations'
                  message: is above declarations; lower it, or raise declarations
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
                  pulledSamples: 64
                  history: 1MiB
                  aside: 16MiB
                  socketBuffer: 4MiB
              offloadReplies:
                description: Whether acknowledgements and repeats wait for the next round of housekeeping, rather than being
                  sent at once.
                type: boolean
                default: false
              memory:
                description: Memory that the container may take in a cluster.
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
            - rule: '!(self.congestion.policy in ["spill"]) || has(self.spillRef)'
              message: is missing for congestion.policy spill; add it, or give another congestion.policy
              reason: FieldValueRequired
              fieldPath: .spillRef
            - rule: '!has(oldSelf.spillRef) || (has(self.spillRef) && self.spillRef == oldSelf.spillRef)'
              message: can't be changed or removed once it is given, since the samples that wait lie there; keep it, or create
                another resource
              reason: FieldValueForbidden
              fieldPath: .spillRef
          status:
            description: How a ConduitNode is.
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
              peers:
                description: Peers of all its pods, each counted once; its own pods are not among them.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              resources:
                description: Resources that are known.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              undelivered:
                description: Samples that were dropped, or whose time to wait was over, since the pods were started.
                type: integer
                minimum: 0
                maximum: 9007199254740992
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
    selectableFields:
    - jsonPath: .spec.spillRef.name
