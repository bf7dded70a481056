# Made by charts/forebay/generate_crds.py from services/forebay/api; change those, then run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: announcers.forebay.dev
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: Announcer
    listKind: AnnouncerList
    plural: announcers
    singular: announcer
    shortNames:
    - an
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
    - name: Torrents
      type: integer
      description: Torrents that have clients
      jsonPath: .status.torrents
    - name: Peers
      type: integer
      description: Clients that announce, of all torrents
      jsonPath: .status.peers
    - name: Forwarders
      type: string
      description: Forwarders that get announces, of all
      jsonPath: .status.forwarders
      priority: 1
    - name: Queued
      type: integer
      description: Jobs that wait for a worker
      jsonPath: .status.queued
      priority: 1
    - name: Fill
      type: integer
      description: How full the job queue is, in per cent
      jsonPath: .status.fill
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    schema:
      openAPIV3Schema:
        description: A service that answers BitTorrent announces and passes them on to other trackers.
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
            description: An announcer service.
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
                  http:
                    description: 'Where clients announce over HTTP: `/announce`, `/scrape`, and `/stats` for people.'
                    type: object
                    properties:
                      enabled:
                        description: Whether clients can announce by this protocol.
                        type: boolean
                        default: true
                      address:
                        description: 'Address to listen on; `::` takes IPv4 too. Left out: 127.0.0.1; in a cluster every address.'
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9A-Za-z.-]+|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$")
                          message: does not fit; give an IP address or a host name, as 127.0.0.1 or ::; the port has a field
                            of its own
                      port:
                        description: Port to listen on. UDP and HTTP may have the same.
                        type: integer
                        minimum: 1
                        maximum: 65535
                        default: 6969
                    default:
                      enabled: true
                      port: 6969
                  udp:
                    description: Where clients announce over UDP.
                    type: object
                    properties:
                      enabled:
                        description: Whether clients can announce by this protocol.
                        type: boolean
                        default: true
                      address:
                        description: 'Address to listen on; `::` takes IPv4 too. Left out: 127.0.0.1; in a cluster every address.'
                        type: string
                        maxLength: 253
                        x-kubernetes-validations:
                        - rule: self.matches("^([0-9A-Za-z.-]+|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$")
                          message: does not fit; give an IP address or a host name, as 127.0.0.1 or ::; the port has a field
                            of its own
                      port:
                        description: Port to listen on. UDP and HTTP may have the same.
                        type: integer
                        minimum: 1
                        maximum: 65535
                        default: 6969
                    default:
                      enabled: true
                      port: 6969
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
                        default: 7969
                    default:
                      port: 7969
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
                        default: 9969
                    default:
                      port: 9969
                x-kubernetes-validations:
                - rule: '!(has(self.health) && has(self.health.port) && has(self.grpc) && has(self.grpc.port)) || self.health.port
                    != self.grpc.port'
                  message: is the same as grpc.port; name another
                  fieldPath: .health.port
                - rule: '!(has(self.http) && has(self.http.port) && has(self.grpc) && has(self.grpc.port)) || self.http.port
                    != self.grpc.port'
                  message: is the same as grpc.port; name another
                  fieldPath: .http.port
                - rule: '!(has(self.http) && has(self.http.port) && has(self.health) && has(self.health.port)) || self.http.port
                    != self.health.port'
                  message: is the same as health.port; name another
                  fieldPath: .http.port
                default:
                  http:
                    enabled: true
                    port: 6969
                  udp:
                    enabled: true
                    port: 6969
                  grpc:
                    port: 7969
                  health:
                    port: 9969
              externalService:
                description: The Kubernetes Service `NAME-announce`, for BitTorrent clients.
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
              spillRef:
                description: 'The Spill that keeps scheduled and pending jobs over a restart. Left out: a restart forgets
                  them, and clients'' next announces bring them back.'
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
              storage:
                description: Space on disk, for snapshots of the swarms.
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
                    description: Size of the volume in a cluster. A snapshot takes about 100 octets a peer.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1073741824 && self <= 1099511627776 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''1073741824''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''1099511627776''))'
                      message: does not fit; give 1GiB to 1TiB, as a number with its unit, such as 10MB or 16MiB
                    default: 1GiB
                default:
                  size: 1GiB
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
              announces:
                description: What clients are told, and how many are served.
                type: object
                properties:
                  interval:
                    description: Time from one announce of a client to the next.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 10000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
                      message: does not fit; give 10s to 24h, as a number with its unit, such as 500ms, 5m or 10d
                    default: 30m
                  minInterval:
                    description: Time that a client has to let pass between announces. Told over HTTP only.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
                      message: does not fit; give 0s to 24h, as a number with its unit, such as 500ms, 5m or 10d
                    default: 15m
                  numwant:
                    description: Peers that a client gets which does not say how many it wants.
                    type: integer
                    minimum: 0
                    maximum: 1000
                    default: 50
                  maxNumwant:
                    description: Most peers that a client gets at once. Over UDP no answer is above 1400 octets, whatever
                      this says.
                    type: integer
                    minimum: 1
                    maximum: 1000
                    default: 200
                  trackerId:
                    description: 'What clients send back with their next announces. Empty: nothing. Told over HTTP only.'
                    type: string
                    maxLength: 64
                    x-kubernetes-validations:
                    - rule: self.matches("^[!-~]*$")
                      message: does not fit; give printable ASCII without blanks
                    default: ''
                  maxConnections:
                    description: Connections of HTTP at a time; more are closed as they come.
                    type: integer
                    minimum: 1
                    maximum: 1000000
                    default: 20000
                  trustedProxies:
                    description: 'Networks of proxies whose `X-Forwarded-For` tells the address of the client. Empty: nobody''s
                      does.'
                    type: array
                    items:
                      type: string
                      maxLength: 49
                      x-kubernetes-validations:
                      - rule: self.matches("^([0-9]{1,3}(\\.[0-9]{1,3}){3}(/[0-9]{1,2})?|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*(/[0-9]{1,3})?)$")
                        message: does not fit; give an address or a network, as 10.0.0.0/8 or fd00::/8
                    maxItems: 100
                    x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - rule: '!(has(self.minInterval) && has(self.interval) && self.minInterval.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                    && self.interval.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"))
                    || (int(''0'' + self.minInterval.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000 + duration(self.minInterval.find(''([0-9]+[hms]+)*$'')
                    + ''0s'').getMilliseconds()) <= (int(''0'' + self.interval.find(''^[0-9]+d'').replace(''d'', '''')) *
                    86400000 + duration(self.interval.find(''([0-9]+[hms]+)*$'') + ''0s'').getMilliseconds())'
                  message: is above interval; lower it, or raise interval
                  fieldPath: .minInterval
                - rule: '!(has(self.numwant) && has(self.maxNumwant)) || self.numwant <= self.maxNumwant'
                  message: is above maxNumwant; lower it, or raise maxNumwant
                  fieldPath: .numwant
                default:
                  interval: 30m
                  minInterval: 15m
                  numwant: 50
                  maxNumwant: 200
                  trackerId: ''
                  maxConnections: 20000
              swarms:
                description: What is remembered of who has what.
                type: object
                properties:
                  peerAge:
                    description: Time after which a client that has not announced again is forgotten.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 604800000
                      message: does not fit; give 1m to 7d, as a number with its unit, such as 500ms, 5m or 10d
                    default: 3h
                  maxPeers:
                    description: Most peers of all torrents, about 300 octets of memory each. New clients beyond it are told
                      to come back.
                    type: integer
                    minimum: 1000
                    maximum: 100000000
                    default: 1000000
                  maxSwarms:
                    description: Most torrents, about 1500 octets of memory each.
                    type: integer
                    minimum: 100
                    maximum: 10000000
                    default: 250000
                  snapshotInterval:
                    description: How often all of it is written to disk, so that it is there after a restart.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 10000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
                      message: does not fit; give 10s to 24h, as a number with its unit, such as 500ms, 5m or 10d
                    default: 1m
                default:
                  peerAge: 3h
                  maxPeers: 1000000
                  maxSwarms: 250000
                  snapshotInterval: 1m
              torrents:
                description: Which torrents are tracked.
                type: object
                properties:
                  mode:
                    description: '`off`: all torrents are tracked. `allow`: only the listed ones. `deny`: all but the listed
                      ones.'
                    type: string
                    enum:
                    - 'off'
                    - allow
                    - deny
                    default: 'off'
                  infoHashes:
                    description: Info hashes, as 40 hexadecimal digits each.
                    type: array
                    items:
                      type: string
                      maxLength: 40
                      x-kubernetes-validations:
                      - rule: self.matches("^[0-9A-Fa-f]{40}$")
                        message: does not fit; give an info hash as 40 hexadecimal digits
                    maxItems: 1000
                    x-kubernetes-list-type: set
                default:
                  mode: 'off'
              forwarding:
                description: How announces are passed on.
                type: object
                properties:
                  queueSize:
                    description: Most jobs that wait in memory for a worker.
                    type: integer
                    minimum: 10
                    maximum: 1000000
                    default: 10000
                  workers:
                    description: Workers that always run. Each carries out one job at a time.
                    type: integer
                    minimum: 1
                    maximum: 1000
                    default: 10
                  maxWorkers:
                    description: 'Most workers while the queue is long. Left out: twice `workers`.'
                    type: integer
                    minimum: 1
                    maximum: 2000
                  scaleThreshold:
                    description: Fill of the queue at which another worker starts, one a second. Below 40 % one leaves.
                    type: integer
                    minimum: 1
                    maximum: 100
                    default: 60
                  rateLimitThreshold:
                    description: Fill of the queue at which first announces of clients are limited to a rate.
                    type: integer
                    minimum: 1
                    maximum: 100
                    default: 80
                  rateLimitPerSecond:
                    description: First announces a second while they are limited.
                    type: number
                    x-kubernetes-validations:
                    - rule: self >= 0.1 && self <= 100000.0
                      message: does not fit; give 0.1 to 100000
                    default: 100.0
                  rateLimitBurst:
                    description: First announces that may come at once while they are limited.
                    type: integer
                    minimum: 1
                    maximum: 1000000
                    default: 200
                  throttleThreshold:
                    description: Fill of the queue at which an announce goes to `throttleTop` forwarders only.
                    type: integer
                    minimum: 1
                    maximum: 100
                    default: 60
                  throttleTop:
                    description: 'Forwarders, drawn at random, that get an announce while the queue is long. 0: no such limit.'
                    type: integer
                    minimum: 0
                    maximum: 10000
                    default: 20
                  maxForwarders:
                    description: Forwarders, drawn at random, that get an announce at any time.
                    type: integer
                    minimum: 1
                    maximum: 10000
                    default: 100
                  retryPeriod:
                    description: When a client comes back whose first announce was refused. It is told in minutes.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
                      message: does not fit; give 1m to 24h, as a number with its unit, such as 500ms, 5m or 10d
                    default: 5m
                  suspension:
                    description: How long a forwarder rests that answers 429, unless it says itself how long.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
                      message: does not fit; give 1s to 24h, as a number with its unit, such as 500ms, 5m or 10d
                    default: 5m
                  attempts:
                    description: How often a request is sent that fails for a reason which may pass.
                    type: integer
                    minimum: 1
                    maximum: 20
                    default: 5
                  retryBase:
                    description: The n-th repetition waits this long times 2 to the power of n.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 10 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 60000
                      message: does not fit; give 10ms to 1m, as a number with its unit, such as 500ms, 5m or 10d
                    default: 500ms
                  failThreshold:
                    description: 'Requests that failed in a row, all attempts of each, after which a forwarder is disabled.
                      0: never.'
                    type: integer
                    minimum: 0
                    maximum: 1000
                    default: 10
                  overflow:
                    description: 'What happens to jobs for which the queue has no room. `drop`: a client''s first announce
                      is refused with a time to retry, a later one is not passed on. `spill`: they wait in the Spill, in order.'
                    type: string
                    enum:
                    - drop
                    - spill
                    default: drop
                default:
                  queueSize: 10000
                  workers: 10
                  scaleThreshold: 60
                  rateLimitThreshold: 80
                  rateLimitPerSecond: 100.0
                  rateLimitBurst: 200
                  throttleThreshold: 60
                  throttleTop: 20
                  maxForwarders: 100
                  retryPeriod: 5m
                  suspension: 5m
                  attempts: 5
                  retryBase: 500ms
                  failThreshold: 10
                  overflow: drop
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
            - rule: '!(self.forwarding.overflow in ["spill"]) || has(self.spillRef)'
              message: is missing for forwarding.overflow spill; add it, or give another forwarding.overflow
              reason: FieldValueRequired
              fieldPath: .spillRef
            - rule: '!has(oldSelf.spillRef) || (has(self.spillRef) && self.spillRef == oldSelf.spillRef)'
              message: can't be changed or removed once it is given, since the jobs that wait lie there; keep it, or create
                another resource
              reason: FieldValueForbidden
              fieldPath: .spillRef
          status:
            description: How an Announcer is.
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
                description: Clients that announce, of all torrents.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              torrents:
                description: Torrents that have any.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              forwarders:
                description: Forwarders that get announces, of all.
                type: string
                maxLength: 32
                x-kubernetes-validations:
                - rule: self.matches("^[0-9]+/[0-9]+$")
                  message: does not fit; give enabled and all, as 2/3
              queued:
                description: Jobs that wait for a worker.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              fill:
                description: How full the job queue is.
                type: integer
                minimum: 0
                maximum: 100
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
