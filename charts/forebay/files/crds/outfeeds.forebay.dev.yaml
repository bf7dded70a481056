# Made by charts/forebay/generate_crds.py from services/forebay/api; change those, then run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: outfeeds.forebay.dev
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
      description: Peers that are connected, of all
      jsonPath: .status.peers
    - name: Backlog
      type: integer
      description: Articles that wait for its peers
      jsonPath: .status.backlog
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    schema:
      openAPIV3Schema:
        description: A service that takes articles in once and feeds them to its peers.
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
            description: An outfeed service.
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
              spillRef:
                description: The Spill that takes what peers can't take now.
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
                        default: 7119
                    default:
                      port: 7119
                  nntp:
                    description: 'Where NNTP peers may feed us. Left out: nowhere.'
                    type: object
                    properties:
                      address:
                        description: 'Address to listen on. NNTP knows nobody: whoever can connect can feed. Left out: 127.0.0.1;
                          in a cluster every address, where a NetworkPolicy lets in only Forebay''s own pods of the namespace.'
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
                        default: 1119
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
                        default: 9119
                    default:
                      port: 9119
                x-kubernetes-validations:
                - rule: '!(has(self.nntp) && has(self.nntp.port) && has(self.grpc) && has(self.grpc.port)) || self.nntp.port
                    != self.grpc.port'
                  message: is the same as grpc.port; name another
                  fieldPath: .nntp.port
                - rule: '!(has(self.health) && has(self.health.port) && has(self.grpc) && has(self.grpc.port)) || self.health.port
                    != self.grpc.port'
                  message: is the same as grpc.port; name another
                  fieldPath: .health.port
                - rule: '!(has(self.health) && has(self.health.port) && has(self.nntp) && has(self.nntp.port)) || self.health.port
                    != self.nntp.port'
                  message: is the same as nntp.port; name another
                  fieldPath: .health.port
                default:
                  grpc:
                    port: 7119
                  health:
                    port: 9119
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
                  logLimit:
                    description: Size of the feed log, about 100 octets an article, that ends the intake while the spill is
                      away.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 16777216 && self <= 1099511627776 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''16777216''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''1099511627776''))'
                      message: does not fit; give 16MiB to 1TiB, as a number with its unit, such as 10MB or 16MiB
                    default: 1GiB
                  detachedRetention:
                    description: How long the articles of a Peerfeed that has left the configuration are retained. Only time
                      during which the service runs is counted.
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
                default:
                  size: 20GiB
                  logLimit: 1GiB
                  detachedRetention: 7d
              history:
                description: What is known to have been seen.
                type: object
                properties:
                  remember:
                    description: How long a message-id counts as seen.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 3600000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 31536000000
                      message: does not fit; give 1h to 365d, as a number with its unit, such as 500ms, 5m or 10d
                    default: 10d
                  rejectOld:
                    description: Reject articles dated before what is remembered, since nobody can tell whether they were
                      seen.
                    type: boolean
                    default: true
                default:
                  remember: 10d
                  rejectOld: true
              articles:
                description: What an article may be like.
                type: object
                properties:
                  maxSize:
                    description: Largest article, in octets on the wire; a gRPC message holds no more than the bound.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1000 && self <= 15728640 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''1000''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''15728640''))'
                      message: does not fit; give 1KB to 15MiB, as a number with its unit, such as 10MB or 16MiB
                    default: 1MB
                  maxHeaderSize:
                    description: Largest header of an article, all its lines together.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1000 && self <= 1048576 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''1000''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''1048576''))'
                      message: does not fit; give 1KB to 1MiB, as a number with its unit, such as 10MB or 16MiB
                    default: 64KiB
                x-kubernetes-validations:
                - rule: '!(has(self.maxHeaderSize) && has(self.maxSize) && (type(self.maxHeaderSize) == int || isQuantity(self.maxHeaderSize.replace(''iB'',
                    ''i'').replace(''KB'', ''k'').replace(''B'', ''''))) && (type(self.maxSize) == int || isQuantity(self.maxSize.replace(''iB'',
                    ''i'').replace(''KB'', ''k'').replace(''B'', '''')))) || (type(self.maxHeaderSize) == int ? quantity(''0'').add(self.maxHeaderSize)
                    : quantity(self.maxHeaderSize.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', ''''))).compareTo((type(self.maxSize)
                    == int ? quantity(''0'').add(self.maxSize) : quantity(self.maxSize.replace(''iB'', ''i'').replace(''KB'',
                    ''k'').replace(''B'', '''')))) <= 0'
                  message: is above maxSize; lower it, or raise maxSize
                  fieldPath: .maxHeaderSize
                default:
                  maxSize: 1MB
                  maxHeaderSize: 64KiB
              defaults:
                description: 'What counts for all its peers that do not say otherwise: fields of a Peerfeed, but for those
                  of that peer alone (`outfeedRef`, `hosts`, `target`, `pathIdentity`, `hashfeed`, `pause`). Objects are taken
                  field by field, lists whole.'
                type: object
                properties:
                  port:
                    description: Port of the hosts. A target is fed on its own port.
                    type: integer
                    minimum: 1
                    maximum: 65535
                  tls:
                    description: 'How connections are secured. Left out: not at all.'
                    type: object
                    properties:
                      mode:
                        description: 'When TLS begins: at once, as on port 563 (`implicit`), or after STARTTLS (`starttls`).'
                        type: string
                        enum:
                        - implicit
                        - starttls
                      serverName:
                        description: 'Name in the peer''s certificate. Left out: that of the host.'
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$")
                          message: does not fit; give a host name or an IP address; the port has a field of its own
                      authoritiesFrom:
                        description: 'Whose certificates are believed. Left out: those that the system believes.'
                        type: object
                        properties:
                          secretRef:
                            description: The key of a Secret whose value is the certificates, as PEM.
                            type: object
                            properties:
                              name:
                                description: Name of the Secret.
                                type: string
                                maxLength: 253
                                x-kubernetes-validations:
                                - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                                  message: does not fit; give lower-case letters, digits, '-' and '.', with a letter or digit
                                    at both ends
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
                      verify:
                        description: Whether the peer's certificate is checked. Without it anyone may stand in the peer's
                          place.
                        type: boolean
                    required:
                    - mode
                  auth:
                    description: 'How we make ourselves known to the peer. Left out: not at all.'
                    type: object
                    properties:
                      username:
                        description: The user name.
                        type: string
                        maxLength: 128
                        x-kubernetes-validations:
                        - rule: self.matches("^[^\\x00-\\x20\\x7f]+$")
                          message: does not fit; give a user name without blanks
                      passwordFrom:
                        description: Where the password is.
                        type: object
                        properties:
                          secretRef:
                            description: The key of a Secret whose value is the password.
                            type: object
                            properties:
                              name:
                                description: Name of the Secret.
                                type: string
                                maxLength: 253
                                x-kubernetes-validations:
                                - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                                  message: does not fit; give lower-case letters, digits, '-' and '.', with a letter or digit
                                    at both ends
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
                    - username
                    - passwordFrom
                  connections:
                    description: Connections to the peer.
                    type: object
                    properties:
                      max:
                        description: Most at once. While all are busy and articles wait, another is opened each second.
                        type: integer
                        minimum: 1
                        maximum: 100
                      initial:
                        description: 'How many are opened at the start though nothing waits, if that many may be. They stay
                          as long as they are needed, as all others do. 0: none before there is something to send.'
                        type: integer
                        minimum: 0
                        maximum: 100
                      growth:
                        description: 'What bounds their number below `max`: nothing (`free`), articles a second (`rate`),
                          how full the queue in memory is (`queue`), or `both`, by the share of articles that the peer takes.'
                        type: string
                        enum:
                        - free
                        - rate
                        - queue
                        - both
                      low:
                        description: Fullness of the queue below which there is one less, where `growth` goes by it.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 0.0 && self <= 100.0
                          message: does not fit; give 0 to 100
                      high:
                        description: Fullness of the queue above which there may be one more, where `growth` goes by it.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 0.0 && self <= 100.0
                          message: does not fit; give 0 to 100
                      filter:
                        description: How much of the fullness is that of a second ago; the more, the slower the number follows
                          it.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 0.0 && self <= 0.999
                          message: does not fit; give 0 to 0.999
                      startDelay:
                        description: How long the first connection waits after the start of the service, or after the peer
                          was added to it.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 3600000
                          message: does not fit; give 0s to 1h, as a number with its unit, such as 500ms, 5m or 10d
                    x-kubernetes-validations:
                    - rule: '!(has(self.low) && has(self.high)) || self.low <= self.high'
                      message: is above high; lower it, or raise high
                      fieldPath: .low
                  window:
                    description: Commands that may be unanswered at once on one connection.
                    type: integer
                    minimum: 1
                    maximum: 10000
                  compress:
                    description: Whether connections are compressed (COMPRESS DEFLATE) where the peer offers that. It costs
                      time on both sides.
                    type: boolean
                  streaming:
                    description: Whether articles go by CHECK and TAKETHIS, many at once; without it, and to a peer that declines
                      MODE STREAM, they go one by one by IHAVE.
                    type: boolean
                  headfeed:
                    description: Whether articles go without their bodies (MODE HEADFEED); a Bytes header tells the size that
                      each had.
                    type: boolean
                  noCheck:
                    description: When articles go out by TAKETHIS without a CHECK before.
                    type: object
                    properties:
                      enabled:
                        description: Whether CHECK may be left out.
                        type: boolean
                      high:
                        description: Share of articles that the peer takes, above which CHECK is left out.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 0.0 && self <= 100.0
                          message: does not fit; give 0 to 100
                      low:
                        description: Share of articles that the peer takes, below which CHECK comes back.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 0.0 && self <= 100.0
                          message: does not fit; give 0 to 100
                      filter:
                        description: How many of the last answers count, about.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 1.0 && self <= 10000.0
                          message: does not fit; give 1 to 10000
                    x-kubernetes-validations:
                    - rule: '!(has(self.low) && has(self.high)) || self.low <= self.high'
                      message: is above high; lower it, or raise high
                      fieldPath: .low
                  groups:
                    description: 'Newsgroups that the peer wants, as uwildmat: the last pattern that matches a group decides.
                      `!` before a pattern leaves the group out, `@` leaves out the whole article.'
                    type: array
                    items:
                      type: string
                      maxLength: 512
                      x-kubernetes-validations:
                      - rule: self.matches("^[!@]?(\\\\[^\\x00-\\x20\\x7f]|\\[\\^?(\\]|[^\\]\\x00-\\x20\\x7f,^])[^\\]\\x00-\\x20\\x7f,]*\\]|[^\\x00-\\x20\\x7f,\\\\\\[!@])+$")
                        message: does not fit; give one pattern an item, as misc.*, !misc.jobs or @*.binaries, each [ with
                          its ]
                    maxItems: 1000
                    minItems: 1
                    x-kubernetes-list-type: atomic
                  requiredGroups:
                    description: 'Patterns of newsgroups; an article has to be posted to one of these too. Empty: none is
                      required.'
                    type: array
                    items:
                      type: string
                      maxLength: 512
                      x-kubernetes-validations:
                      - rule: self.matches("^[!@]?(\\\\[^\\x00-\\x20\\x7f]|\\[\\^?(\\]|[^\\]\\x00-\\x20\\x7f,^])[^\\]\\x00-\\x20\\x7f,]*\\]|[^\\x00-\\x20\\x7f,\\\\\\[!@])+$")
                        message: does not fit; give one pattern an item, as misc.*, !misc.jobs or @*.binaries, each [ with
                          its ]
                    maxItems: 1000
                    x-kubernetes-list-type: atomic
                  distributions:
                    description: 'Distributions that the peer wants, with `!` before those it does not; with such alone it
                      wants all others. Empty: all. An article without a Distribution header passes.'
                    type: array
                    items:
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^!?[^\\x00-\\x20\\x7f,!@/]+$")
                        message: does not fit; give one distribution an item, as world or !local
                    maxItems: 1000
                    x-kubernetes-list-type: set
                  needsDistribution:
                    description: Send only articles that have a Distribution header.
                    type: boolean
                  excludePath:
                    description: Articles that passed one of these sites (their Path says so) are not sent.
                    type: array
                    items:
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[0-9A-Za-z._:-]+$")
                        message: does not fit; give a path identity, as news.example.com
                    maxItems: 1000
                    x-kubernetes-list-type: set
                  minSize:
                    description: 'Smallest article that the peer wants. Left out: no limit.'
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1 && self <= 67108864 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''1''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''67108864''))'
                      message: does not fit; give 1B to 64MiB, as a number with its unit, such as 10MB or 16MiB
                  maxSize:
                    description: 'Largest article that the peer wants. Left out: no limit.'
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1 && self <= 67108864 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''1''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''67108864''))'
                      message: does not fit; give 1B to 64MiB, as a number with its unit, such as 10MB or 16MiB
                  minCrossposts:
                    description: 'Fewest newsgroups of an article that the peer wants. Left out: no limit.'
                    type: integer
                    minimum: 1
                    maximum: 1000
                  maxCrossposts:
                    description: 'Most newsgroups of an article that the peer wants. Left out: no limit.'
                    type: integer
                    minimum: 1
                    maximum: 1000
                  maxFollowups:
                    description: 'Most newsgroups that a followup would go to; where no Followup-To says otherwise, those
                      of the article. Left out: no limit.'
                    type: integer
                    minimum: 0
                    maximum: 1000
                  maxSpread:
                    description: 'Most that the newsgroups of an article, plus the square of those that a followup would go
                      to, may come to. 30 allows 5 newsgroups without a Followup-To, or 29 with one to a single newsgroup.
                      Left out: no limit.'
                    type: integer
                    minimum: 1
                    maximum: 1000000
                  minHops:
                    description: 'Fewest sites in the Path of an article that the peer wants. Left out: no limit.'
                    type: integer
                    minimum: 1
                    maximum: 1000
                  maxHops:
                    description: 'Most sites in the Path of an article that the peer wants. Left out: no limit.'
                    type: integer
                    minimum: 1
                    maximum: 1000
                  articleTypes:
                    description: 'Kinds of articles that the peer wants, with `!` before those it does not: the last that
                      an article is decides; with such alone it wants all others. `binary` is any of `yenc`, `uuencode`, `base64`
                      and `binhex`, `text` none of them; `approved` has an Approved header, as all in moderated groups. Empty:
                      all.'
                    type: array
                    items:
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^!?(all|approved|binary|base64|binhex|cancel|control|html|mime|multipart|partial|pgp|postscript|text|uuencode|yenc)$")
                        message: does not fit; give all, text, binary, yenc, uuencode, base64, binhex, mime, multipart, partial,
                          html, pgp, postscript, control, cancel or approved; ! before what is not wanted
                    maxItems: 1000
                    x-kubernetes-list-type: set
                  originators:
                    description: 'Who may have injected an article. Left out: anyone.'
                    type: object
                    properties:
                      patterns:
                        description: 'Patterns of names, as uwildmat: the last that matches decides, and with `!` or `@` before
                          it, it leaves out.'
                        type: array
                        items:
                          type: string
                          maxLength: 512
                          x-kubernetes-validations:
                          - rule: self.matches("^[!@]?(\\\\[^\\x00-\\x20\\x7f]|\\[\\^?(\\]|[^\\]\\x00-\\x20\\x7f,^])[^\\]\\x00-\\x20\\x7f,]*\\]|[^\\x00-\\x20\\x7f,\\\\\\[!@])+$")
                            message: does not fit; give one pattern an item, as misc.*, !misc.jobs or @*.binaries, each [
                              with its ]
                        maxItems: 1000
                        minItems: 1
                        x-kubernetes-list-type: atomic
                      unnamed:
                        description: Whether articles that tell no originator are sent too.
                        type: boolean
                    required:
                    - patterns
                    x-kubernetes-validations:
                    - rule: '!(has(self.patterns) && self.patterns.size() > 0) || self.patterns.exists(item, !item.startsWith(''!'')
                        && !item.startsWith(''@''))'
                      message: only excludes and so matches nothing; begin it with '*', or with what is wanted
                      fieldPath: .patterns
                  delay:
                    description: How long an article rests after its arrival before it goes to the peer, which may have got
                      it elsewhere by then. Until then it is in the feed log of the Outfeed, whose `storage.logLimit` it counts
                      against.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 2592000000
                      message: does not fit; give 0s to 30d, as a number with its unit, such as 500ms, 5m or 10d
                  queue:
                    description: Articles that wait in memory.
                    type: object
                    properties:
                      size:
                        description: Most articles.
                        type: integer
                        minimum: 10
                        maximum: 1000000
                      spillFraction:
                        description: Part of a full queue, the oldest, that goes to the backlog at once.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 0.05 && self <= 1.0
                          message: does not fit; give 0.05 to 1
                  backlog:
                    description: Articles that wait on Redis.
                    type: object
                    properties:
                      enabled:
                        description: Whether there is one. Without it, what the queue in memory can't take is dropped and
                          counted, the oldest first; what the peer put off rests on Redis all the same.
                        type: boolean
                      first:
                        description: 'Whether it goes before what comes in, so that the peer gets all in order but for what
                          it put off. That needs `connections.max: 1`. Left out: what comes in goes first, and the backlog
                          when there is room.'
                        type: boolean
                      rotateBytes:
                        description: A stream of this size is closed and another opened, if it was open for `rotateAge`.
                        anyOf:
                        - type: integer
                        - type: string
                        x-kubernetes-int-or-string: true
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: 'type(self) == int ? self >= 1000 && self <= 1000000000 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                            && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''1000''))
                            && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''1000000000''))'
                          message: does not fit; give 1KB to 1GB, as a number with its unit, such as 10MB or 16MiB
                      rotateAge:
                        description: How long a stream stays open at least.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 86400000
                          message: does not fit; give 1s to 1d, as a number with its unit, such as 500ms, 5m or 10d
                      maxBytes:
                        description: 'Limit of all streams; the oldest entries are dropped. Left out: none. An entry has about
                          70 octets.'
                        anyOf:
                        - type: integer
                        - type: string
                        x-kubernetes-int-or-string: true
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: 'type(self) == int ? self >= 4000 && self <= 1000000000000 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                            && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''4000''))
                            && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''1000000000000''))'
                          message: does not fit; give 4KB to 1TB, as a number with its unit, such as 10MB or 16MiB
                      maxAge:
                        description: 'Age of an article beyond which it is not sent any more. Left out: none.'
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 31536000000
                          message: does not fit; give 1m to 365d, as a number with its unit, such as 500ms, 5m or 10d
                  deferral:
                    description: What the peer put off.
                    type: object
                    properties:
                      minAge:
                        description: How long put-off articles rest before they are offered again.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 86400000
                          message: does not fit; give 1s to 1d, as a number with its unit, such as 500ms, 5m or 10d
                      factor:
                        description: What the rest is multiplied with each time that the same articles are put off again,
                          as long as no others are.
                        type: number
                        x-kubernetes-validations:
                        - rule: self >= 1.0 && self <= 100.0
                          message: does not fit; give 1 to 100
                      longest:
                        description: The longest rest that `factor` leads to.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 86400000
                          message: does not fit; give 1s to 1d, as a number with its unit, such as 500ms, 5m or 10d
                      maxTries:
                        description: 'Times an article is put off before it is given up as a dead letter. Left out: no end.'
                        type: integer
                        minimum: 1
                        maximum: 65535
                      maxAge:
                        description: 'Age of an article at which it is given up as a dead letter when it is put off once more.
                          Left out: no end.'
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 31536000000
                          message: does not fit; give 1m to 365d, as a number with its unit, such as 500ms, 5m or 10d
                    x-kubernetes-validations:
                    - rule: '!(has(self.minAge) && has(self.longest) && self.minAge.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                        && self.longest.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"))
                        || (int(''0'' + self.minAge.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000 + duration(self.minAge.find(''([0-9]+[hms]+)*$'')
                        + ''0s'').getMilliseconds()) <= (int(''0'' + self.longest.find(''^[0-9]+d'').replace(''d'', ''''))
                        * 86400000 + duration(self.longest.find(''([0-9]+[hms]+)*$'') + ''0s'').getMilliseconds())'
                      message: is above longest; lower it, or raise longest
                      fieldPath: .minAge
                  deadLetter:
                    description: Articles that the peer answers with an error.
                    type: object
                    properties:
                      maxTries:
                        description: Errors about one article before it is given up as a dead letter.
                        type: integer
                        minimum: 1
                        maximum: 1000
                  reconnect:
                    description: Waiting before a lost or refused connection is tried again.
                    type: object
                    properties:
                      initial:
                        description: The first wait.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 3600000
                          message: does not fit; give 100ms to 1h, as a number with its unit, such as 500ms, 5m or 10d
                      maximum:
                        description: The longest wait.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 86400000
                          message: does not fit; give 100ms to 1d, as a number with its unit, such as 500ms, 5m or 10d
                    x-kubernetes-validations:
                    - rule: '!(has(self.initial) && has(self.maximum) && self.initial.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                        && self.maximum.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"))
                        || (int(''0'' + self.initial.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000 + duration(self.initial.find(''([0-9]+[hms]+)*$'')
                        + ''0s'').getMilliseconds()) <= (int(''0'' + self.maximum.find(''^[0-9]+d'').replace(''d'', ''''))
                        * 86400000 + duration(self.maximum.find(''([0-9]+[hms]+)*$'') + ''0s'').getMilliseconds())'
                      message: is above maximum; lower it, or raise maximum
                      fieldPath: .initial
                  timeouts:
                    description: How long the peer may take.
                    type: object
                    properties:
                      connect:
                        description: For a connection to be made and the greeting to come.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 600000
                          message: does not fit; give 100ms to 10m, as a number with its unit, such as 500ms, 5m or 10d
                      response:
                        description: For the next answer, while one is due.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 3600000
                          message: does not fit; give 100ms to 1h, as a number with its unit, such as 500ms, 5m or 10d
                      idle:
                        description: How long a connection with nothing to send stays open.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 86400000
                          message: does not fit; give 1s to 1d, as a number with its unit, such as 500ms, 5m or 10d
                      lifetime:
                        description: How long a connection lasts at most; for the next one the name is looked up anew.
                        type: string
                        minLength: 2
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                            && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                            + '0s').getMilliseconds()) >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000
                            + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds()) <= 31536000000
                          message: does not fit; give 1m to 365d, as a number with its unit, such as 500ms, 5m or 10d
                  network:
                    description: How connections to the peer are made on our side.
                    type: object
                    properties:
                      bind:
                        description: Addresses of ours that they come from, one of IPv4, one of IPv6 or both. Of a family
                          without one the kernel chooses.
                        type: array
                        items:
                          type: string
                          maxLength: 253
                          x-kubernetes-validations:
                          - rule: self.matches("^([0-9]{1,3}(\\.[0-9]{1,3}){3}|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*)$")
                            message: does not fit; give an IP address of this machine, as 192.0.2.1 or 2001:db8::1
                        maxItems: 2
                        x-kubernetes-list-type: set
                      family:
                        description: 'Which addresses of the peer are used: those of IPv4, of IPv6 or any.'
                        type: string
                        enum:
                        - any
                        - ipv4
                        - ipv6
                      pacingRate:
                        description: 'Most octets a second on one connection; the kernel spreads them evenly. Left out: no
                          limit.'
                        anyOf:
                        - type: integer
                        - type: string
                        x-kubernetes-int-or-string: true
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: 'type(self) == int ? self >= 1000 && self <= 4000000000 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                            && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''1000''))
                            && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''4000000000''))'
                          message: does not fit; give 1KB to 4GB, as a number with its unit, such as 10MB or 16MiB
                      congestionControl:
                        description: 'Algorithm of TCP that the kernel has. Left out: its default.'
                        type: string
                        maxLength: 15
                        x-kubernetes-validations:
                        - rule: self.matches("^[a-z][a-z0-9_]*$")
                          message: does not fit; give a name, as bbr or cubic
                      dscp:
                        description: 'How routers are to treat what is sent (RFC 2474): 8 is a bulk transfer of low priority.
                          Left out: as all else.'
                        type: integer
                        minimum: 0
                        maximum: 63
                      sendBuffer:
                        description: 'What the kernel keeps of each connection for sending. Left out: as much as it sees fit.'
                        anyOf:
                        - type: integer
                        - type: string
                        x-kubernetes-int-or-string: true
                        maxLength: 40
                        x-kubernetes-validations:
                        - rule: 'type(self) == int ? self >= 4096 && self <= 67108864 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                            && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''4096''))
                            && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''67108864''))'
                          message: does not fit; give 4KiB to 64MiB, as a number with its unit, such as 10MB or 16MiB
                  maxRate:
                    description: 'Most articles that go to the peer, over all its connections. Left out: no limit.'
                    type: number
                    x-kubernetes-validations:
                    - rule: self >= 0.001 && self <= 1000000.0
                      message: does not fit; give 0.001 to 1e+06
                  hours:
                    description: 'When the peer may be fed; at other times articles for it are kept in its backlog. Left out:
                      always.'
                    type: object
                    properties:
                      windows:
                        description: Times in any of which it may.
                        type: array
                        items:
                          type: object
                          properties:
                            days:
                              description: 'Days on which it begins. Empty: every day.'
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
                              description: When it begins.
                              type: string
                              maxLength: 5
                              x-kubernetes-validations:
                              - rule: self.matches("^([01][0-9]|2[0-3]):[0-5][0-9]$")
                                message: does not fit; give a time of day between quotes, as '22:30'
                            end:
                              description: When it ends; on the next day where that is not after the start.
                              type: string
                              maxLength: 5
                              x-kubernetes-validations:
                              - rule: self.matches("^([01][0-9]|2[0-3]):[0-5][0-9]$")
                                message: does not fit; give a time of day between quotes, as '22:30'
                          required:
                          - start
                          - end
                        maxItems: 50
                        minItems: 1
                        x-kubernetes-list-type: atomic
                      zone:
                        description: Time zone of these times.
                        type: string
                        maxLength: 64
                        x-kubernetes-validations:
                        - rule: self.matches("^[A-Za-z][A-Za-z0-9_+-]*(/[A-Za-z0-9_+-]+)*$")
                          message: does not fit; give a time zone, as UTC or Europe/Berlin
                    required:
                    - windows
                x-kubernetes-validations:
                - rule: '!(has(self.minSize) && has(self.maxSize) && (type(self.minSize) == int || isQuantity(self.minSize.replace(''iB'',
                    ''i'').replace(''KB'', ''k'').replace(''B'', ''''))) && (type(self.maxSize) == int || isQuantity(self.maxSize.replace(''iB'',
                    ''i'').replace(''KB'', ''k'').replace(''B'', '''')))) || (type(self.minSize) == int ? quantity(''0'').add(self.minSize)
                    : quantity(self.minSize.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', ''''))).compareTo((type(self.maxSize)
                    == int ? quantity(''0'').add(self.maxSize) : quantity(self.maxSize.replace(''iB'', ''i'').replace(''KB'',
                    ''k'').replace(''B'', '''')))) <= 0'
                  message: is above maxSize; lower it, or raise maxSize
                  fieldPath: .minSize
                - rule: '!(has(self.minCrossposts) && has(self.maxCrossposts)) || self.minCrossposts <= self.maxCrossposts'
                  message: is above maxCrossposts; lower it, or raise maxCrossposts
                  fieldPath: .minCrossposts
                - rule: '!(has(self.minHops) && has(self.maxHops)) || self.minHops <= self.maxHops'
                  message: is above maxHops; lower it, or raise maxHops
                  fieldPath: .minHops
                - rule: '!(has(self.groups) && self.groups.size() > 0) || self.groups.exists(item, !item.startsWith(''!'')
                    && !item.startsWith(''@''))'
                  message: only excludes and so matches nothing; begin it with '*', or with what is wanted
                  fieldPath: .groups
                - rule: '!(has(self.requiredGroups) && self.requiredGroups.size() > 0) || self.requiredGroups.exists(item,
                    !item.startsWith(''!'') && !item.startsWith(''@''))'
                  message: only excludes and so matches nothing; begin it with '*', or with what is wanted
                  fieldPath: .requiredGroups
              patterns:
                description: Patterns of newsgroups under names. Its Peerfeeds write `$NAME` for them among their `groups`
                  and `requiredGroups`; `!` or `@` before it counts for each.
                type: array
                items:
                  type: object
                  properties:
                    name:
                      description: Their name.
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches("^[A-Za-z][A-Za-z0-9_]*$")
                        message: does not fit; give letters, digits and '_', beginning with a letter
                    groups:
                      description: The patterns, one an item.
                      type: array
                      items:
                        type: string
                        maxLength: 512
                        x-kubernetes-validations:
                        - rule: self.matches("^[!@]?(\\\\[^\\x00-\\x20\\x7f]|\\[\\^?(\\]|[^\\]\\x00-\\x20\\x7f,^])[^\\]\\x00-\\x20\\x7f,]*\\]|[^\\x00-\\x20\\x7f,\\\\\\[!@])+$")
                          message: does not fit; give one pattern an item, as misc.*, !misc.jobs or @*.binaries, each [ with
                            its ]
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
            required:
            - spillRef
            x-kubernetes-validations:
            - rule: '!(has(self.listeners) && has(self.listeners.nntp) && has(self.service) && has(self.service.type) && self.service.type
                in ["NodePort", "LoadBalancer"])'
              message: cannot be NodePort or LoadBalancer while listeners.nntp is set, because NNTP has no authentication;
                remove one of them
              reason: FieldValueForbidden
              fieldPath: .service.type
            - rule: self.spillRef == oldSelf.spillRef
              message: can't be changed, since the backlogs of its peers lie there; keep it, or create another resource with
                it
              reason: FieldValueForbidden
              fieldPath: .spillRef
          status:
            description: How an Outfeed is.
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
                description: Peers that are connected, of all.
                type: string
                maxLength: 32
                x-kubernetes-validations:
                - rule: self.matches("^[0-9]+/[0-9]+$")
                  message: does not fit; give connected and all, as 2/3
              backlog:
                description: Articles that wait for its peers.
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
