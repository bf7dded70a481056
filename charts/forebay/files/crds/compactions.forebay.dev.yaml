# Made by charts/forebay/generate_crds.py from services/forebay/api; change those, then run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: compactions.forebay.dev
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: Compaction
    listKind: CompactionList
    plural: compactions
    singular: compaction
    shortNames:
    - cpt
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
    - name: Last run
      type: string
      description: How far the newest run is
      jsonPath: .status.lastRun.state
    - name: Next run
      type: string
      description: When the next one starts
      jsonPath: .status.nextRun
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    schema:
      openAPIV3Schema:
        description: A Spark job on a Spill or an Outfeed.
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
            description: What is done to what, when, and by what.
            type: object
            properties:
              job:
                description: 'What is done: `compact-spill`, `compact-outcomes`, `feed-report` (of what compact-outcomes has
                  made) or `verify-messages`.'
                type: string
                enum:
                - compact-spill
                - compact-outcomes
                - feed-report
                - verify-messages
              targetRef:
                description: What it is done to.
                type: object
                properties:
                  kind:
                    description: Its kind.
                    type: string
                    enum:
                    - Spill
                    - Outfeed
                  name:
                    description: Its name.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                      message: does not fit; give lower-case letters, digits, '-' and '.', with a letter or digit at both
                        ends
                required:
                - kind
                - name
              schedule:
                description: 'When runs start, as cron has it. Left out: by `threshold`; without either, once for each change
                  of this spec.'
                type: string
                maxLength: 200
                x-kubernetes-validations:
                - rule: self.matches("^(@(hourly|daily|midnight|weekly|monthly|yearly|annually)|(\\*|[0-5]?[0-9](-[0-5]?[0-9])?)(/[1-9][0-9]?)?(,(\\*|[0-5]?[0-9](-[0-5]?[0-9])?)(/[1-9][0-9]?)?)*
                    +(\\*|([01]?[0-9]|2[0-3])(-([01]?[0-9]|2[0-3]))?)(/[1-9][0-9]?)?(,(\\*|([01]?[0-9]|2[0-3])(-([01]?[0-9]|2[0-3]))?)(/[1-9][0-9]?)?)*
                    +(\\*|(0?[1-9]|[12][0-9]|3[01])(-(0?[1-9]|[12][0-9]|3[01]))?)(/[1-9][0-9]?)?(,(\\*|(0?[1-9]|[12][0-9]|3[01])(-(0?[1-9]|[12][0-9]|3[01]))?)(/[1-9][0-9]?)?)*
                    +(\\*|(0?[1-9]|1[0-2]|(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec))(-(0?[1-9]|1[0-2]|(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)))?)(/[1-9][0-9]?)?(,(\\*|(0?[1-9]|1[0-2]|(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec))(-(0?[1-9]|1[0-2]|(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)))?)(/[1-9][0-9]?)?)*
                    +(\\*|([0-7]|(?i:sun|mon|tue|wed|thu|fri|sat))(-([0-7]|(?i:sun|mon|tue|wed|thu|fri|sat)))?)(/[1-9][0-9]?)?(,(\\*|([0-7]|(?i:sun|mon|tue|wed|thu|fri|sat))(-([0-7]|(?i:sun|mon|tue|wed|thu|fri|sat)))?)(/[1-9][0-9]?)?)*)$")
                  message: does not fit; give minute, hour, day of the month, month and day of the week as cron has them,
                    as 30 2 * * *, or @daily
              timeZone:
                description: The time zone of the schedule.
                type: string
                maxLength: 64
                x-kubernetes-validations:
                - rule: self.matches("^[A-Za-z0-9_+-]+(/[A-Za-z0-9_+-]+){0,2}$")
                  message: does not fit; give a name of IANA's, as Europe/Berlin
                default: Etc/UTC
              suspend:
                description: Start no runs. One that is active goes on, and what is due meanwhile is left out.
                type: boolean
                default: false
              concurrency:
                description: 'When a run is due while another is active: `Forbid` leaves it out, `Replace` ends the active
                  one.'
                type: string
                enum:
                - Forbid
                - Replace
                default: Forbid
              threshold:
                description: 'A size that starts a run, beside the schedule. For compact-spill alone. Left out: none does.'
                type: object
                properties:
                  size:
                    description: A run starts when what is spilled for one peer has this size. An entry has about 70 octets.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1000000 && self <= 1000000000000 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''1000000''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''1000000000000''))'
                      message: does not fit; give 1MB to 1TB, as a number with its unit, such as 10MB or 16MiB
                  gap:
                    description: 'Time between the start of any run and one by size, at least: what is still wanted stays,
                      however large.'
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 2592000000
                      message: does not fit; give 1m to 30d, as a number with its unit, such as 500ms, 5m or 10d
                    default: 15m
                required:
                - size
              limits:
                description: 'What is dropped beside repeats. For compact-spill alone. Left out: nothing.'
                type: object
                properties:
                  maxAge:
                    description: 'Entries of articles that arrived longer ago are dropped. Left out: none.'
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 31536000000
                      message: does not fit; give 1m to 365d, as a number with its unit, such as 500ms, 5m or 10d
                  maxSize:
                    description: 'Size of one peer''s entries beyond which the oldest are dropped. Left out: none.'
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
              output:
                description: Folder of the Parquet and of the page that the jobs of an Outfeed write; by default on its own
                  volume. It may lie on one of `volumes`.
                type: string
                maxLength: 253
                x-kubernetes-validations:
                - rule: self.matches("^(/[0-9A-Za-z._-]+)+$")
                  message: does not fit; give an absolute path, as /mnt/reports
                default: /var/lib/forebay/reports
              volumes:
                description: PersistentVolumeClaims that driver and executors see beside that of the Outfeed, which is at
                  `/var/lib/forebay`.
                type: array
                items:
                  type: object
                  properties:
                    claim:
                      description: Its name.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                        message: does not fit; give lower-case letters, digits, '-' and '.', with a letter or digit at both
                          ends
                    path:
                      description: Where they see it.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^(/[0-9A-Za-z._-]+)+$")
                        message: does not fit; give an absolute path, as /mnt/reports
                    readOnly:
                      description: Whether they may only read it.
                      type: boolean
                      default: false
                  required:
                  - claim
                  - path
                maxItems: 20
                x-kubernetes-list-type: map
                x-kubernetes-list-map-keys:
                - path
              engine:
                description: 'What runs it: `SparkApplication`, for a Spark operator, or `Job`, one pod of Kubernetes'' own.'
                type: string
                enum:
                - SparkApplication
                - Job
                default: SparkApplication
              image:
                description: 'Container image with Spark and Forebay''s jobs. Left out: that of the operator''s settings.'
                type: string
                maxLength: 512
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x20\\x7f]+$")
                  message: does not fit; give the name of a container image
              sparkVersion:
                description: 'Version of Spark in that image. Left out: that of the operator''s settings.'
                type: string
                maxLength: 20
                x-kubernetes-validations:
                - rule: self.matches("^[0-9]+\\.[0-9]+\\.[0-9]+$")
                  message: does not fit; give three numbers, as 4.3.0
              driver:
                description: The pod that leads a run; with the engine Job, the one that does it all.
                type: object
                properties:
                  cores:
                    description: Tasks at once where it does them itself, as with the engine Job.
                    type: integer
                    minimum: 1
                    maximum: 64
                    default: 1
                  coreRequest:
                    description: Processor time that is reserved for it.
                    type: string
                    maxLength: 8
                    x-kubernetes-validations:
                    - rule: self.matches("^([1-9][0-9]{0,5}m|[1-9][0-9]{0,3}(\\.[0-9]{1,3})?)$")
                      message: does not fit; give cores, as 100m or 1.5
                    default: 100m
                  memory:
                    description: Its Java heap. The pod gets two fifths more, and 384 MiB at least, for Python.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 536870912 && self <= 1099511627776 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''536870912''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''1099511627776''))'
                      message: does not fit; give 512MiB to 1TiB, as a number with its unit, such as 10MB or 16MiB
                    default: 1GiB
                default:
                  cores: 1
                  coreRequest: 100m
                  memory: 1GiB
              executor:
                description: The pods that do the work of a run. The engine Job has none.
                type: object
                properties:
                  instances:
                    description: How many there are.
                    type: integer
                    minimum: 1
                    maximum: 1000
                    default: 1
                  cores:
                    description: Tasks at once in each.
                    type: integer
                    minimum: 1
                    maximum: 64
                    default: 1
                  coreRequest:
                    description: Processor time that is reserved for each.
                    type: string
                    maxLength: 8
                    x-kubernetes-validations:
                    - rule: self.matches("^([1-9][0-9]{0,5}m|[1-9][0-9]{0,3}(\\.[0-9]{1,3})?)$")
                      message: does not fit; give cores, as 100m or 1.5
                    default: 100m
                  memory:
                    description: Java heap of each. The pod gets two fifths more, and 384 MiB at least, for Python.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 536870912 && self <= 1099511627776 : self.matches("^[0-9]{1,15}(B|[KMGT]B|[KMGT]iB)$")
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isLessThan(quantity(''536870912''))
                        && !quantity(self.replace(''iB'', ''i'').replace(''KB'', ''k'').replace(''B'', '''')).isGreaterThan(quantity(''1099511627776''))'
                      message: does not fit; give 512MiB to 1TiB, as a number with its unit, such as 10MB or 16MiB
                    default: 1GiB
                default:
                  instances: 1
                  cores: 1
                  coreRequest: 100m
                  memory: 1GiB
              pod:
                description: Metadata, placement and identity of the driver and executors. A job on an Outfeed takes `tolerations`
                  and `securityContext` from the Outfeed's `spec.pod` unless they are set here.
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
              sparkConf:
                description: Further configuration of Spark.
                type: object
                additionalProperties:
                  type: string
                  maxLength: 4096
                maxProperties: 100
                x-kubernetes-validations:
                - rule: self.all(key, key.startsWith("spark.")) && ["spark.master", "spark.app.name", "spark.kubernetes.namespace",
                    "spark.kubernetes.container.image", "spark.kubernetes.driver.container.image", "spark.kubernetes.executor.container.image",
                    "spark.kubernetes.driver.master", "spark.kubernetes.driver.pod.name", "spark.kubernetes.driver.podTemplateFile",
                    "spark.kubernetes.executor.podTemplateFile", "spark.kubernetes.authenticate.serviceAccountName", "spark.kubernetes.authenticate.oauthToken",
                    "spark.kubernetes.authenticate.oauthTokenFile", "spark.kubernetes.authenticate.driver.serviceAccountName",
                    "spark.kubernetes.authenticate.driver.oauthToken", "spark.kubernetes.authenticate.driver.oauthTokenFile",
                    "spark.kubernetes.authenticate.executor.serviceAccountName", "spark.kubernetes.authenticate.executor.oauthToken",
                    "spark.kubernetes.authenticate.executor.oauthTokenFile"].all(key, !(key in self))
                  message: does not fit; give keys that begin with spark. and that the operator does not set itself
                default: {}
              retries:
                description: Further tries of a run that failed, with growing waits.
                type: integer
                minimum: 0
                maximum: 20
                default: 2
              deadline:
                description: Time after which a run is given up, all its tries together.
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 604800000
                  message: does not fit; give 1m to 7d, as a number with its unit, such as 500ms, 5m or 10d
                default: 6h
              history:
                description: Runs that stay to be looked at.
                type: object
                properties:
                  succeeded:
                    description: How many of those that went well.
                    type: integer
                    minimum: 0
                    maximum: 100
                    default: 3
                  failed:
                    description: How many of those that did not.
                    type: integer
                    minimum: 0
                    maximum: 100
                    default: 3
                  keep:
                    description: How long they stay at most.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 3600000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 31536000000
                      message: does not fit; give 1h to 365d, as a number with its unit, such as 500ms, 5m or 10d
                    default: 7d
                default:
                  succeeded: 3
                  failed: 3
                  keep: 7d
            required:
            - job
            - targetRef
            x-kubernetes-validations:
            - rule: self.job != "compact-spill" || self.targetRef.kind == "Spill"
              message: does not go with job compact-spill; give Spill, or another job
              fieldPath: .targetRef.kind
            - rule: self.job != "compact-outcomes" || self.targetRef.kind == "Outfeed"
              message: does not go with job compact-outcomes; give Outfeed, or another job
              fieldPath: .targetRef.kind
            - rule: self.job != "feed-report" || self.targetRef.kind == "Outfeed"
              message: does not go with job feed-report; give Outfeed, or another job
              fieldPath: .targetRef.kind
            - rule: self.job != "verify-messages" || self.targetRef.kind == "Outfeed"
              message: does not go with job verify-messages; give Outfeed, or another job
              fieldPath: .targetRef.kind
            - rule: '!(has(self.threshold)) || self.job in ["compact-spill"]'
              message: means nothing here; remove it, or give job compact-spill
              reason: FieldValueForbidden
              fieldPath: .threshold
            - rule: '!(has(self.limits)) || self.job in ["compact-spill"]'
              message: means nothing here; remove it, or give job compact-spill
              reason: FieldValueForbidden
              fieldPath: .limits
          status:
            description: How a Compaction is.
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
              lastRun:
                description: The newest run.
                type: object
                properties:
                  name:
                    description: Name of its SparkApplication or Job.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                      message: does not fit; give lower-case letters, digits, '-' and '.', with a letter or digit at both
                        ends
                  trigger:
                    description: 'What started it: the schedule, a size, or a change of the spec.'
                    type: string
                    enum:
                    - Schedule
                    - Threshold
                    - Change
                  generation:
                    description: Generation of the spec that it was started by.
                    type: integer
                    minimum: 0
                    maximum: 9007199254740992
                  due:
                    description: The time of the schedule that it is for; without one, when it was started.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                      message: does not fit; give a time as 2026-01-31T12:00:00Z
                  state:
                    description: 'How far it is: Pending, Starting, Running, Retrying, SubmissionFailed, Suspended or Unknown,
                      and in the end Succeeded, Failed, DeadlineExceeded or Cancelled.'
                    type: string
                    maxLength: 63
                    x-kubernetes-validations:
                    - rule: self.matches("^[A-Z][A-Za-z]*$")
                      message: does not fit; give a word that begins with a capital
                  attempts:
                    description: Tries so far.
                    type: integer
                    minimum: 0
                    maximum: 9007199254740992
                    default: 0
                  created:
                    description: When it was made.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                      message: does not fit; give a time as 2026-01-31T12:00:00Z
                  started:
                    description: When it was begun.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                      message: does not fit; give a time as 2026-01-31T12:00:00Z
                  ended:
                    description: When it had ended.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                      message: does not fit; give a time as 2026-01-31T12:00:00Z
                  message:
                    description: Why it failed, or what keeps it.
                    type: string
                    maxLength: 4096
                    x-kubernetes-validations:
                    - rule: self.matches("^[^\\x00]*$")
                      message: does not fit; give text
                    default: ''
                  figures:
                    description: 'What it did, as the job tells it: entries and octets in and out, what was dropped by reason,
                      seconds.'
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    default: {}
                  failures:
                    description: 'What a job that failed in part did not do, and why: as many as it had room for.'
                    type: array
                    items:
                      type: string
                      maxLength: 4096
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00]*$")
                        message: does not fit; give text
                    maxItems: 100
                    x-kubernetes-list-type: atomic
                  failuresLeft:
                    description: How many more of those there are.
                    type: integer
                    minimum: 0
                    maximum: 9007199254740992
                    default: 0
                required:
                - name
                - trigger
                - generation
                - due
                - state
                - created
              earlierRuns:
                description: Those before it, the newest first.
                type: array
                items:
                  type: object
                  properties:
                    name:
                      description: Name of its SparkApplication or Job.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                        message: does not fit; give lower-case letters, digits, '-' and '.', with a letter or digit at both
                          ends
                    trigger:
                      description: 'What started it: the schedule, a size, or a change of the spec.'
                      type: string
                      enum:
                      - Schedule
                      - Threshold
                      - Change
                    generation:
                      description: Generation of the spec that it was started by.
                      type: integer
                      minimum: 0
                      maximum: 9007199254740992
                    due:
                      description: The time of the schedule that it is for; without one, when it was started.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                        message: does not fit; give a time as 2026-01-31T12:00:00Z
                    state:
                      description: 'How far it is: Pending, Starting, Running, Retrying, SubmissionFailed, Suspended or Unknown,
                        and in the end Succeeded, Failed, DeadlineExceeded or Cancelled.'
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches("^[A-Z][A-Za-z]*$")
                        message: does not fit; give a word that begins with a capital
                    attempts:
                      description: Tries so far.
                      type: integer
                      minimum: 0
                      maximum: 9007199254740992
                      default: 0
                    created:
                      description: When it was made.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                        message: does not fit; give a time as 2026-01-31T12:00:00Z
                    started:
                      description: When it was begun.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                        message: does not fit; give a time as 2026-01-31T12:00:00Z
                    ended:
                      description: When it had ended.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                        message: does not fit; give a time as 2026-01-31T12:00:00Z
                    message:
                      description: Why it failed, or what keeps it.
                      type: string
                      maxLength: 4096
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00]*$")
                        message: does not fit; give text
                      default: ''
                    figures:
                      description: 'What it did, as the job tells it: entries and octets in and out, what was dropped by reason,
                        seconds.'
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                      default: {}
                    failures:
                      description: 'What a job that failed in part did not do, and why: as many as it had room for.'
                      type: array
                      items:
                        type: string
                        maxLength: 4096
                        x-kubernetes-validations:
                        - rule: self.matches("^[^\\x00]*$")
                          message: does not fit; give text
                      maxItems: 100
                      x-kubernetes-list-type: atomic
                    failuresLeft:
                      description: How many more of those there are.
                      type: integer
                      minimum: 0
                      maximum: 9007199254740992
                      default: 0
                  required:
                  - name
                  - trigger
                  - generation
                  - due
                  - state
                  - created
                maxItems: 10
                x-kubernetes-list-type: atomic
              nextRun:
                description: When the schedule starts the next one.
                type: string
                maxLength: 253
                x-kubernetes-validations:
                - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                  message: does not fit; give a time as 2026-01-31T12:00:00Z
              schedule:
                description: The schedule that is in force, with its time zone.
                type: string
                maxLength: 300
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00]*$")
                  message: does not fit; give text
              scheduledUntil:
                description: Up to when the times of that schedule are dealt with.
                type: string
                maxLength: 253
                x-kubernetes-validations:
                - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                  message: does not fit; give a time as 2026-01-31T12:00:00Z
        x-kubernetes-validations:
        - rule: self.metadata.name.size() <= 40 && self.metadata.name.matches("^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$")
          message: does not fit; give lower-case letters, digits and '-', with a letter first and a letter or digit last,
            at most 40 of them
          fieldPath: .metadata.name
    selectableFields:
    - jsonPath: .spec.targetRef.name
