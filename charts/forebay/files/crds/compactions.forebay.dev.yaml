# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: compactions.forebay.dev
  labels:
    app.kubernetes.io/part-of: forebay
  annotations:
    forebay.dev/checksum: sha256:41845421a8945b84168e29e08eadac386805143960be4e397e175ee6ef2fb56e
    helm.sh/resource-policy: keep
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
      description: State of the most recent run
      jsonPath: .status.lastRun.state
    - name: Next run
      type: string
      description: Start time of the next scheduled run
      jsonPath: .status.nextRun
    - name: Lag
      type: integer
      description: Number of messages waiting for a continuous archive
      jsonPath: .status.archive.lag
      priority: 1
    - name: Last commit
      type: date
      description: Time since its last commit
      jsonPath: .status.archive.lastCommit
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    - name: Bytes before
      type: integer
      description: Size of the backlogs in Redis before the run
      jsonPath: .status.lastRun.figures.storedBytesBefore
    - name: Bytes after
      type: integer
      description: Size of the backlogs in Redis after the run
      jsonPath: .status.lastRun.figures.storedBytesAfter
    - name: Degraded
      type: string
      jsonPath: .status.conditions[?(@.type=="Degraded")].status
    - name: Target
      type: string
      description: Name of the resource that it works on
      jsonPath: .spec.targetRef.name
    schema:
      openAPIV3Schema:
        description: A Spark job that compacts a Spill's backlogs, processes an Outfeed's data, or archives a Store's queues.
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
            description: Desired state of a Compaction.
            type: object
            properties:
              job:
                description: Job to run. For a Spill, `compact-spill` packs the backlogs in Redis into compressed blocks,
                  and applies `limits`. For an Outfeed, `compact-outcomes` converts the outcome log to Parquet, `feed-report`
                  turns that Parquet into a report, and `verify-messages` checks the stored articles. For a Store, `archive`
                  moves messages from queues to a table, `backfill` fills the columns of earlier rows, `replay` publishes
                  archived messages again, and `convert-archive` converts the Parquet archive in `output` to Delta.
                type: string
                enum:
                - compact-spill
                - compact-outcomes
                - feed-report
                - verify-messages
                - archive
                - replay
                - convert-archive
                - backfill
              targetRef:
                description: Spill, Outfeed or Store that the job operates on.
                type: object
                properties:
                  kind:
                    description: Kind of the target.
                    type: string
                    enum:
                    - Spill
                    - Outfeed
                    - Store
                  name:
                    description: Name of the target.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                      message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit
                  namespace:
                    description: 'Namespace of a shared Store, whose `spec.grants` must admit this resource''s namespace.
                      `archive` and `replay` then need `userRef`. Requires Kubernetes. Default: this namespace.'
                    type: string
                    maxLength: 63
                    x-kubernetes-validations:
                    - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$")
                      message: expected an RFC 1123 label, e.g. default
                required:
                - kind
                - name
                x-kubernetes-validations:
                - rule: '!(has(self.__namespace__)) || has(self.kind) && self.kind in ["Store"]'
                  message: is only allowed when kind is Store; remove it
                  reason: FieldValueForbidden
                  fieldPath: .namespace
              userRef:
                description: StoreUser in this namespace as which the job logs in. Only used in Kubernetes. If omitted, the
                  job gets its own certificate, to which the Store's `spec.access` applies.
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
              schedule:
                description: Schedule in cron format. If omitted, runs are triggered by `threshold`. If both are omitted,
                  the job runs once for each change of this spec, unless `archive.interval` makes it continuous. Without a
                  schedule, a `replay` publishes the same selection only once, even if the spec changes.
                type: string
                maxLength: 200
                x-kubernetes-validations:
                - rule: self.matches("^(@(hourly|daily|midnight|weekly|monthly|yearly|annually)|(\\*|[0-5]?[0-9](-[0-5]?[0-9])?)(/[1-9][0-9]?)?(,(\\*|[0-5]?[0-9](-[0-5]?[0-9])?)(/[1-9][0-9]?)?)*
                    +(\\*|([01]?[0-9]|2[0-3])(-([01]?[0-9]|2[0-3]))?)(/[1-9][0-9]?)?(,(\\*|([01]?[0-9]|2[0-3])(-([01]?[0-9]|2[0-3]))?)(/[1-9][0-9]?)?)*
                    +(\\*|(0?[1-9]|[12][0-9]|3[01])(-(0?[1-9]|[12][0-9]|3[01]))?)(/[1-9][0-9]?)?(,(\\*|(0?[1-9]|[12][0-9]|3[01])(-(0?[1-9]|[12][0-9]|3[01]))?)(/[1-9][0-9]?)?)*
                    +(\\*|(0?[1-9]|1[0-2]|(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec))(-(0?[1-9]|1[0-2]|(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)))?)(/[1-9][0-9]?)?(,(\\*|(0?[1-9]|1[0-2]|(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec))(-(0?[1-9]|1[0-2]|(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)))?)(/[1-9][0-9]?)?)*
                    +(\\*|([0-7]|(?i:sun|mon|tue|wed|thu|fri|sat))(-([0-7]|(?i:sun|mon|tue|wed|thu|fri|sat)))?)(/[1-9][0-9]?)?(,(\\*|([0-7]|(?i:sun|mon|tue|wed|thu|fri|sat))(-([0-7]|(?i:sun|mon|tue|wed|thu|fri|sat)))?)(/[1-9][0-9]?)?)*)$")
                  message: expected a cron schedule (minute, hour, day of month, month, day of week), e.g. 30 2 * * * or @daily
              timeZone:
                description: Time zone of the schedule.
                type: string
                maxLength: 64
                x-kubernetes-validations:
                - rule: self.matches("^[A-Za-z0-9_+-]+(/[A-Za-z0-9_+-]+){0,2}$") && timestamp('2026-01-01T00:00:00Z').getHours(self)
                    >= 0
                  message: expected an IANA time zone, e.g. Europe/Berlin
                default: Etc/UTC
              suspend:
                description: Whether to stop starting new runs. An active run continues, and runs that become due meanwhile
                  are skipped. A continuous archive is stopped.
                type: boolean
                default: false
              concurrency:
                description: Action when a run is due while another is active. `Forbid` skips the new run; `Replace` cancels
                  the active one.
                type: string
                enum:
                - Forbid
                - Replace
                default: Forbid
              threshold:
                description: Backlog size or queue depth that triggers a run, besides the schedule. For `compact-spill` and
                  `archive`.
                type: object
                properties:
                  size:
                    description: Amount of waiting data at which a run starts. For `archive`, it is the size of the ready
                      messages in one queue. For `compact-spill`, it is the size of one backlog's uncompressed entries. An
                      Outfeed's entries have about 70 bytes each. While an Outfeed's backlog exceeds `limits`, its compressed
                      entries count too. Whatever the size, `compact-spill` also runs when the Spill is three quarters full
                      and a tenth of its memory holds compressible data. Such a run does not apply `limits`.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1000000 && self <= 1000000000000 : [quantity(self.replace(''KB'',
                        ''k'').replace(''B'', ''''))].all(size, !size.isLessThan(quantity(''1000000'')) && !size.isGreaterThan(quantity(''1000000000000'')))'
                      message: expected 1MB to 1TB, as a number with a unit, e.g. 10MB or 16MiB
                  messages:
                    description: Number of ready messages in one queue at which a run starts. Only for `archive`.
                    type: integer
                    minimum: 1
                    maximum: 1000000000
                  gap:
                    description: Minimum time from the start of one run until the threshold may trigger another. This prevents
                      continuous runs when a backlog is still above the threshold after its compaction. The wait is skipped
                      if the next run would apply `limits` and the previous one did not.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 2592000000
                      message: expected 1m to 30d, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 15m
                x-kubernetes-validations:
                - rule: (has(self.size)) || (has(self.messages))
                  message: is required; set one of size or messages
                  reason: FieldValueRequired
                  fieldPath: .size
                - rule: '!(has(self.size) && has(self.messages))'
                  message: cannot be set together with size; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .messages
              limits:
                description: Age and size limits for the backlogs of Outfeeds. Only for `compact-spill`. If omitted, no article
                  is lost.
                type: object
                properties:
                  maxAge:
                    description: Maximum age of an entry, measured from the article's arrival. Older entries are dropped.
                      Unlimited if omitted.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 31536000000
                      message: expected 1m to 365d, as a number with a unit, e.g. 500ms, 5m or 10d
                  maxSize:
                    description: Maximum size of one peer's backlog before compression. Beyond it, the oldest entries are
                      dropped. Unlimited if omitted.
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 4000 && self <= 1000000000000 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''4000'')) && !size.isGreaterThan(quantity(''1000000000000'')))'
                      message: expected 4KB to 1TB, as a number with a unit, e.g. 10MB or 16MiB
              keepMessageIds:
                description: Whether an Outfeed's backlogs keep their message IDs when they are compressed. Only for `compact-spill`.
                  The Outfeed does not need the IDs, and they make the backlogs shrink less. Keep them if a program reads
                  the column `message_id` of the Spark data source `forebay.spill`.
                type: boolean
              archive:
                description: The queues to archive. Required for `archive`.
                type: object
                properties:
                  queues:
                    description: Queues of the target Store. For a virtual host other than `/`, write `HOST::NAME`. Archived
                      messages are removed from these queues.
                    type: array
                    items:
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x20\\x7f,/]+$")
                        message: expected a queue name without spaces, ',' or '/', e.g. orders or billing::orders
                    maxItems: 100
                    minItems: 1
                    x-kubernetes-list-type: set
                  maxRowsPerBatch:
                    description: 'Maximum number of messages that are written and committed together. Default: 1,000,000.'
                    type: integer
                    minimum: 1
                    maximum: 1000000000
                  fileSize:
                    description: 'Size up to which small Parquet files are merged. Default: 128MiB.'
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 1000000 && self <= 10000000000 : [quantity(self.replace(''KB'', ''k'').replace(''B'',
                        ''''))].all(size, !size.isLessThan(quantity(''1000000'')) && !size.isGreaterThan(quantity(''10000000000'')))'
                      message: expected 1MB to 10GB, as a number with a unit, e.g. 10MB or 16MiB
                  allowDataLoss:
                    description: 'Whether a run succeeds even if it finds a new gap: a range of messages missing from the
                      archive. If true, the job also keeps archiving a queue that was restored or recreated. Gaps are recorded
                      and reported either way.'
                    type: boolean
                    default: false
                  clearGapsUntil:
                    description: Time up to which recorded gaps are cleared, so that they are no longer reported. A gap is
                      a range of messages that the job found to be missing from the archive.
                    type: string
                    maxLength: 32
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9]{4}-[0-9]{2}-[0-9]{2}(T[0-9]{2}:[0-9]{2}:[0-9]{2}(\\.[0-9]{1,6})?(Z|[+-][0-9]{2}:[0-9]{2}))?$")
                      message: expected a date in UTC or an RFC 3339 time, e.g. 2026-11-28 or 2026-11-28T09:30:00Z
                  includeReplays:
                    description: Whether to archive messages that a `replay` job has published. Otherwise they are counted,
                      but not stored.
                    type: boolean
                  format:
                    description: 'Format of the archive: `delta` or `parquet`. `bodySchema`, `protobuf`, `retention` and `additionalStores`
                      imply `delta`. Otherwise it defaults to the format of the existing archive, or to `delta`. On Azure
                      and Google, it is always `delta`.'
                    type: string
                    enum:
                    - parquet
                    - delta
                  bodySchema:
                    description: Columns to read from bodies and topics, or to compute with Spark SQL, e.g. `device STRING
                      FROM $topic[1], watts INT FROM energy.power, kw DOUBLE AS watts / 1000`. Columns can be added or widened
                      later. A value that does not fit is null, and its row keeps the body and the error.
                    type: string
                    maxLength: 16384
                  protobuf:
                    description: 'Type of protobuf bodies. Without `bodySchema`, each field gets a column. Default: the table''s
                      setting, or JSON.'
                    type: object
                    properties:
                      descriptorSet:
                        description: A FileDescriptorSet in base64, as from `protoc --include_imports --descriptor_set_out`.
                        type: string
                        maxLength: 120000
                      message:
                        description: Full name of the message, e.g. `shop.v1.Order`.
                        type: string
                        maxLength: 253
                      messageDepth:
                        description: Number of levels of nested messages that get typed columns. Deeper messages are stored
                          as JSON text. It applies to a new table without `bodySchema`. Defaults to 8.
                        type: integer
                        minimum: 4
                        maximum: 8
                    required:
                    - descriptorSet
                    - message
                  sourceTimeZone:
                    description: 'Time zone of the times in bodies that have no offset. Default: the table''s setting, or
                      UTC.'
                    type: string
                    maxLength: 64
                    x-kubernetes-validations:
                    - rule: self.matches("^[A-Za-z0-9_+-]+(/[A-Za-z0-9_+-]+){0,2}$") && timestamp('2026-01-01T00:00:00Z').getHours(self)
                        >= 0
                      message: expected an IANA time zone, e.g. Europe/Berlin
                  eventTime:
                    description: '`TIMESTAMP` or `DATE` column of `bodySchema` to partition by. Defaults to the time of receipt.'
                    type: string
                    maxLength: 253
                  maxEventAge:
                    description: 'Maximum time by which a row''s `eventTime` may precede the time that its message was received.
                      A row with an earlier event time is partitioned by the receive time instead. Default: the table''s setting,
                      or 365d.'
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 86400000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 3153600000000
                      message: expected 1d to 36500d, as a number with a unit, e.g. 500ms, 5m or 10d
                  maxEventLead:
                    description: 'Maximum time by which a row''s `eventTime` may follow the time that its message was received.
                      A row with a later event time is partitioned by the receive time instead. Default: the table''s setting,
                      or 1d.'
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 86400000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 3153600000000
                      message: expected 1d to 36500d, as a number with a unit, e.g. 500ms, 5m or 10d
                  dropBodies:
                    description: Whether to omit a message's raw body from the table if it was parsed with `bodySchema` without
                      errors. Such messages cannot be replayed.
                    type: boolean
                  retention:
                    description: 'Time for which replaced files are kept for readers of older snapshots. Default: the table''s
                      setting, or 7d.'
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 3600000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 31536000000
                      message: expected 1h to 365d, as a number with a unit, e.g. 500ms, 5m or 10d
                  interval:
                    description: Time between commits. If set, one job runs continuously, and is restarted whenever it ends
                      or the spec changes. It cannot be combined with `schedule` or `threshold`. `concurrency`, `retries`
                      and `deadline` do not apply.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 600000
                      message: expected 1s to 10m, as a number with a unit, e.g. 500ms, 5m or 10d
                  additionalStores:
                    description: Other Stores whose queues go to the same table.
                    type: array
                    items:
                      type: object
                      properties:
                        name:
                          description: Name of the Store.
                          type: string
                          maxLength: 253
                          x-kubernetes-validations:
                          - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                            message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or
                              digit
                        queues:
                          description: Names of queues of that Store.
                          type: array
                          items:
                            type: string
                            maxLength: 253
                            x-kubernetes-validations:
                            - rule: self.matches("^[^\\x00-\\x20\\x7f,/]+$")
                              message: expected a queue name without spaces, ',' or '/', e.g. orders or billing::orders
                          maxItems: 20
                          minItems: 1
                          x-kubernetes-list-type: set
                      required:
                      - name
                      - queues
                    maxItems: 31
                    x-kubernetes-list-type: map
                    x-kubernetes-list-map-keys:
                    - name
                required:
                - queues
                x-kubernetes-validations:
                - rule: '!(has(self.bodySchema) && has(self.format) && self.format in ["parquet"])'
                  message: cannot be parquet while bodySchema is set, because that needs a Delta table; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .format
                - rule: '!(has(self.protobuf) && has(self.format) && self.format in ["parquet"])'
                  message: cannot be parquet while protobuf is set, because that needs a Delta table; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .format
                - rule: '!(has(self.retention) && has(self.format) && self.format in ["parquet"])'
                  message: cannot be parquet while retention is set, because that needs a Delta table; remove one of them
                  reason: FieldValueForbidden
                  fieldPath: .format
                - rule: '!(has(self.additionalStores) && has(self.format) && self.format in ["parquet"])'
                  message: cannot be parquet while additionalStores is set, because that needs a Delta table; remove one of
                    them
                  reason: FieldValueForbidden
                  fieldPath: .format
              backfill:
                description: Columns and archived rows that the `backfill` job fills. Only for that job. If omitted, all are
                  filled according to the table's schema.
                type: object
                properties:
                  bodySchema:
                    description: Columns to add to the table's schema or to correct, written as in `archive.bodySchema`.
                    type: string
                    maxLength: 16384
                  protobuf:
                    description: 'Protobuf type with which message bodies are decoded. Default: the table''s setting, or JSON.'
                    type: object
                    properties:
                      descriptorSet:
                        description: A FileDescriptorSet in base64, as from `protoc --include_imports --descriptor_set_out`.
                        type: string
                        maxLength: 120000
                      message:
                        description: Full name of the message, e.g. `shop.v1.Order`.
                        type: string
                        maxLength: 253
                      messageDepth:
                        description: Number of levels of nested messages that get typed columns. Deeper messages are stored
                          as JSON text. It applies to a new table without `bodySchema`. Defaults to 8.
                        type: integer
                        minimum: 4
                        maximum: 8
                    required:
                    - descriptorSet
                    - message
                  sourceTimeZone:
                    description: 'Time zone for timestamps in message bodies that lack a UTC offset. Default: the table''s
                      setting, or UTC.'
                    type: string
                    maxLength: 64
                    x-kubernetes-validations:
                    - rule: self.matches("^[A-Za-z0-9_+-]+(/[A-Za-z0-9_+-]+){0,2}$") && timestamp('2026-01-01T00:00:00Z').getHours(self)
                        >= 0
                      message: expected an IANA time zone, e.g. Europe/Berlin
                  columns:
                    description: 'Columns to fill. Default: the columns in `bodySchema`, or all columns if that is omitted
                      too.'
                    type: array
                    items:
                      type: string
                      maxLength: 253
                    maxItems: 100
                    x-kubernetes-list-type: atomic
                  allowNulls:
                    description: Whether to replace a stored value with null when the row's body yields no value for the column.
                      By default, the stored value is kept.
                    type: boolean
                  revert:
                    description: Whether the backfill may change a column back to a definition from an earlier version of
                      the schema.
                    type: boolean
                  queues:
                    description: Queues that the rows were archived from. All if omitted.
                    type: array
                    items:
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x20\\x7f,/]+$")
                        message: expected a queue name without spaces, ',' or '/', e.g. orders or billing::orders
                    maxItems: 100
                    x-kubernetes-list-type: set
                  fromDate:
                    description: Date of the first table partition to fill, inclusive.
                    type: string
                    maxLength: 10
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9]{4}-[0-9]{2}-[0-9]{2}$")
                      message: expected a date, e.g. 2026-11-28
                  untilDate:
                    description: Date at which filling stops. The table partition of this date is not filled.
                    type: string
                    maxLength: 10
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9]{4}-[0-9]{2}-[0-9]{2}$")
                      message: expected a date, e.g. 2026-11-28
              replay:
                description: The archive and the messages to publish from it. Required for `replay`.
                type: object
                properties:
                  input:
                    description: 'The archive: a URI in object storage, or a directory on one of `volumes`.'
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^((s3a?://[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]|abfss?://[a-z0-9][a-z0-9-]{1,61}[a-z0-9]@[a-z0-9]{3,24}\\.dfs\\.core\\.(windows\\.net|usgovcloudapi\\.net|chinacloudapi\\.cn)|gs://[a-z0-9][a-z0-9._-]{1,220}[a-z0-9])(/[0-9A-Za-z._=-]+)*|(file://)?(/[0-9A-Za-z._=-]+)+)$")
                      message: expected an absolute path or a file://, s3://, abfss:// or gs:// URI without a trailing slash,
                        e.g. s3://lake/events
                  queues:
                    description: Queues that the messages were archived from. All if omitted.
                    type: array
                    items:
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00-\\x20\\x7f,/]+$")
                        message: expected a queue name without spaces, ',' or '/', e.g. orders or billing::orders
                    maxItems: 100
                    x-kubernetes-list-type: set
                  fromTime:
                    description: Start of the time range to replay, inclusive. It applies to the time at which a message was
                      received.
                    type: string
                    maxLength: 32
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9]{4}-[0-9]{2}-[0-9]{2}(T[0-9]{2}:[0-9]{2}:[0-9]{2}(\\.[0-9]{1,6})?(Z|[+-][0-9]{2}:[0-9]{2}))?$")
                      message: expected a date in UTC or an RFC 3339 time, e.g. 2026-11-28 or 2026-11-28T09:30:00Z
                  untilTime:
                    description: End of the time range to replay, exclusive. It applies to the time at which a message was
                      received.
                    type: string
                    maxLength: 32
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9]{4}-[0-9]{2}-[0-9]{2}(T[0-9]{2}:[0-9]{2}:[0-9]{2}(\\.[0-9]{1,6})?(Z|[+-][0-9]{2}:[0-9]{2}))?$")
                      message: expected a date in UTC or an RFC 3339 time, e.g. 2026-11-28 or 2026-11-28T09:30:00Z
                  where:
                    description: Spark SQL condition on the archive's columns, e.g. `priority > 3`.
                    type: string
                    maxLength: 4096
                    x-kubernetes-validations:
                    - rule: self.matches("^[^\\x00]+$")
                      message: expected a Spark SQL condition
                  address:
                    description: Routing key to publish with. Defaults to each message's original routing key.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[^\\x00-\\x20\\x7f.*#]+(\\.[^\\x00-\\x20\\x7f.*#]+)*$")
                      message: expected dot-separated words without '*' or '#', e.g. orders.eu.new
                  toExchange:
                    description: Exchange to publish to, in each message's original virtual host. To choose the virtual host,
                      write `HOST::NAME`.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[^\\x00-\\x20\\x7f,/]+$")
                      message: expected a queue name without spaces, ',' or '/', e.g. orders or billing::orders
                  toQueue:
                    description: Queue that receives all replayed messages, in each message's original virtual host. To choose
                      the virtual host, write `HOST::NAME`. It cannot be combined with `address` or `toExchange`.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[^\\x00-\\x20\\x7f,/]+$")
                      message: expected a queue name without spaces, ',' or '/', e.g. orders or billing::orders
                  allQueues:
                    description: Whether each message goes to every queue that is bound to its original exchange and routing
                      key. It cannot be combined with another destination.
                    type: boolean
                  rate:
                    description: Maximum number of messages to publish per second. Unlimited if omitted.
                    type: integer
                    minimum: 1
                    maximum: 1000000000
                required:
                - input
              output:
                description: 'Location of the table, the Parquet files or the report: a URI in object storage, or a directory
                  on `volumes`. The default is on the Outfeed''s volume, so `archive` must set it. Azure and Google hold only
                  Delta tables.'
                type: string
                maxLength: 253
                x-kubernetes-validations:
                - rule: self.matches("^((s3a?://[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]|abfss?://[a-z0-9][a-z0-9-]{1,61}[a-z0-9]@[a-z0-9]{3,24}\\.dfs\\.core\\.(windows\\.net|usgovcloudapi\\.net|chinacloudapi\\.cn)|gs://[a-z0-9][a-z0-9._-]{1,220}[a-z0-9])(/[0-9A-Za-z._=-]+)*|(file://)?(/[0-9A-Za-z._=-]+)+)$")
                  message: expected an absolute path or a file://, s3://, abfss:// or gs:// URI without a trailing slash,
                    e.g. s3://lake/events
                default: /var/lib/forebay/reports
              objectStorage:
                description: Endpoint and credentials for a URI in `output` or `replay.input`.
                type: object
                properties:
                  secretRef:
                    description: Secret whose keys become environment variables, such as `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`,
                      `AZURE_STORAGE_ACCOUNT_KEY` or `GOOGLE_SERVICE_ACCOUNT_KEY`. `ca.crt` holds the server's private CA.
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
                  workloadIdentity:
                    description: Whether to use the cloud identity of the account in `spec.pod.serviceAccountName`, which
                      needs no Secret.
                    type: boolean
                x-kubernetes-validations:
                - rule: has(self.secretRef) || (has(self.workloadIdentity) && self.workloadIdentity)
                  message: is required; set it, or set workloadIdentity to true
                  fieldPath: .secretRef
              volumes:
                description: Additional PersistentVolumeClaims to mount in the driver and executors. The Outfeed's volume
                  is mounted at `/var/lib/forebay`, unless `output` is in object storage.
                type: array
                items:
                  type: object
                  properties:
                    claim:
                      description: Name of the PersistentVolumeClaim.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                        message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit
                    path:
                      description: Mount path.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^(/[0-9A-Za-z._-]+)+$")
                        message: expected an absolute path, e.g. /mnt/reports
                    readOnly:
                      description: Whether the volume is mounted read-only.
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
                description: 'Resource that runs the job: `SparkApplication`, which requires a Spark operator, or `Job`, a
                  single-pod Kubernetes Job.'
                type: string
                enum:
                - SparkApplication
                - Job
                default: SparkApplication
              image:
                description: Container image with Spark and Forebay's jobs. Defaults to the operator's setting.
                type: string
                maxLength: 512
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x20\\x7f]+$")
                  message: expected a container image name
              sparkVersion:
                description: Spark version of the image. Defaults to the operator's setting.
                type: string
                maxLength: 20
                x-kubernetes-validations:
                - rule: self.matches("^[0-9]+\\.[0-9]+\\.[0-9]+$")
                  message: expected a three-part version, e.g. 4.3.0
              driver:
                description: 'Resources of the Spark driver pod. With `engine: Job`, this pod does all the work.'
                type: object
                properties:
                  cores:
                    description: 'Number of concurrent tasks when the driver runs them itself, as with `engine: Job`.'
                    type: integer
                    minimum: 1
                    maximum: 64
                    default: 1
                  coreRequest:
                    description: CPU request of the driver pod.
                    type: string
                    maxLength: 8
                    x-kubernetes-validations:
                    - rule: self.matches("^([1-9][0-9]{0,5}m|[1-9][0-9]{0,3}(\\.[0-9]{1,3})?)$")
                      message: expected a CPU quantity, e.g. 100m or 1.5
                    default: 100m
                  coreLimit:
                    description: 'CPU limit of the driver pod, at least `coreRequest`. Default: none.'
                    type: string
                    maxLength: 8
                    x-kubernetes-validations:
                    - rule: self.matches("^([1-9][0-9]{0,5}m|[1-9][0-9]{0,3}(\\.[0-9]{1,3})?)$")
                      message: expected a CPU quantity, e.g. 100m or 1.5
                  memory:
                    description: 'Java heap size of the driver. Default: 1GiB. In a SparkApplication that archives a single
                      Store, the default is 512MiB if `cores` is 1 and the Store''s message size limit is at most 16MiB. The
                      pod gets 40% more memory for Python. That extra memory has a minimum of between 384 MiB and 1 GiB, depending
                      on the job.'
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 536870912 && self <= 1099511627776 : [quantity(self.replace(''KB'',
                        ''k'').replace(''B'', ''''))].all(size, !size.isLessThan(quantity(''536870912'')) && !size.isGreaterThan(quantity(''1099511627776'')))'
                      message: expected 512MiB to 1TiB, as a number with a unit, e.g. 10MB or 16MiB
                x-kubernetes-validations:
                - rule: '!has(self.coreLimit) || !quantity(self.coreLimit).isLessThan(quantity(self.coreRequest))'
                  message: must not be below coreRequest; raise it, or lower the request
                  fieldPath: .coreLimit
                default:
                  cores: 1
                  coreRequest: 100m
              executor:
                description: 'Resources of the Spark executor pods. Ignored with `engine: Job`.'
                type: object
                properties:
                  instances:
                    description: Number of executor pods.
                    type: integer
                    minimum: 1
                    maximum: 1000
                    default: 1
                  cores:
                    description: Number of concurrent tasks per executor.
                    type: integer
                    minimum: 1
                    maximum: 64
                    default: 1
                  coreRequest:
                    description: CPU request of each executor pod.
                    type: string
                    maxLength: 8
                    x-kubernetes-validations:
                    - rule: self.matches("^([1-9][0-9]{0,5}m|[1-9][0-9]{0,3}(\\.[0-9]{1,3})?)$")
                      message: expected a CPU quantity, e.g. 100m or 1.5
                    default: 100m
                  coreLimit:
                    description: 'CPU limit of each executor pod, at least `coreRequest`. Default: none.'
                    type: string
                    maxLength: 8
                    x-kubernetes-validations:
                    - rule: self.matches("^([1-9][0-9]{0,5}m|[1-9][0-9]{0,3}(\\.[0-9]{1,3})?)$")
                      message: expected a CPU quantity, e.g. 100m or 1.5
                  memory:
                    description: 'Java heap size of each executor. Default: 1GiB. In a SparkApplication that archives a single
                      Store, the default is 512MiB if `cores` is 1 and the Store''s message size limit is at most 16MiB. The
                      pod gets 40% more memory for Python. That extra memory has a minimum of between 384 MiB and 1 GiB, depending
                      on the job.'
                    anyOf:
                    - type: integer
                    - type: string
                    x-kubernetes-int-or-string: true
                    maxLength: 40
                    pattern: ^([0-9]{1,15}(?:\.[0-9]{1,6})?)([KMGT]?B|[KMGT]iB?|[kMGT])$
                    x-kubernetes-validations:
                    - rule: 'type(self) == int ? self >= 536870912 && self <= 1099511627776 : [quantity(self.replace(''KB'',
                        ''k'').replace(''B'', ''''))].all(size, !size.isLessThan(quantity(''536870912'')) && !size.isGreaterThan(quantity(''1099511627776'')))'
                      message: expected 512MiB to 1TiB, as a number with a unit, e.g. 10MB or 16MiB
                x-kubernetes-validations:
                - rule: '!has(self.coreLimit) || !quantity(self.coreLimit).isLessThan(quantity(self.coreRequest))'
                  message: must not be below coreRequest; raise it, or lower the request
                  fieldPath: .coreLimit
                default:
                  instances: 1
                  cores: 1
                  coreRequest: 100m
              pod:
                description: Metadata, placement and identity of the driver and executors. A job that mounts an Outfeed's
                  volume takes `tolerations` and `securityContext` from the Outfeed's `spec.pod` unless they are set here.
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
              sparkConf:
                description: Additional Spark configuration properties.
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
                  message: expected keys that start with spark. and are not reserved for the operator
                default: {}
              retries:
                description: Number of times a failed run is retried, with increasing delays.
                type: integer
                minimum: 0
                maximum: 20
                default: 2
              deadline:
                description: Maximum duration of a run, including its retries.
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 604800000
                  message: expected 1m to 7d, as a number with a unit, e.g. 500ms, 5m or 10d
                default: 6h
              history:
                description: Retention of finished runs and their pods.
                type: object
                properties:
                  succeeded:
                    description: Number of successful runs to retain.
                    type: integer
                    minimum: 0
                    maximum: 100
                    default: 3
                  failed:
                    description: Number of failed runs to retain.
                    type: integer
                    minimum: 0
                    maximum: 100
                    default: 3
                  keep:
                    description: Maximum time to retain a finished run.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 3600000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 31536000000
                      message: expected 1h to 365d, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 7d
                default:
                  succeeded: 3
                  failed: 3
                  keep: 7d
            required:
            - job
            - targetRef
            x-kubernetes-validations:
            - rule: self.job != "compact-spill" || !(has(self.targetRef) && has(self.targetRef.kind)) || self.targetRef.kind
                == "Spill"
              message: must be Spill when job is compact-spill; change one of them
              fieldPath: .targetRef.kind
            - rule: self.job != "compact-outcomes" || !(has(self.targetRef) && has(self.targetRef.kind)) || self.targetRef.kind
                == "Outfeed"
              message: must be Outfeed when job is compact-outcomes; change one of them
              fieldPath: .targetRef.kind
            - rule: self.job != "feed-report" || !(has(self.targetRef) && has(self.targetRef.kind)) || self.targetRef.kind
                == "Outfeed"
              message: must be Outfeed when job is feed-report; change one of them
              fieldPath: .targetRef.kind
            - rule: self.job != "verify-messages" || !(has(self.targetRef) && has(self.targetRef.kind)) || self.targetRef.kind
                == "Outfeed"
              message: must be Outfeed when job is verify-messages; change one of them
              fieldPath: .targetRef.kind
            - rule: self.job != "archive" || !(has(self.targetRef) && has(self.targetRef.kind)) || self.targetRef.kind ==
                "Store"
              message: must be Store when job is archive; change one of them
              fieldPath: .targetRef.kind
            - rule: self.job != "replay" || !(has(self.targetRef) && has(self.targetRef.kind)) || self.targetRef.kind == "Store"
              message: must be Store when job is replay; change one of them
              fieldPath: .targetRef.kind
            - rule: self.job != "convert-archive" || !(has(self.targetRef) && has(self.targetRef.kind)) || self.targetRef.kind
                == "Store"
              message: must be Store when job is convert-archive; change one of them
              fieldPath: .targetRef.kind
            - rule: self.job != "backfill" || !(has(self.targetRef) && has(self.targetRef.kind)) || self.targetRef.kind ==
                "Store"
              message: must be Store when job is backfill; change one of them
              fieldPath: .targetRef.kind
            - rule: '!(has(self.threshold)) || has(self.job) && self.job in ["compact-spill", "archive"]'
              message: is only allowed when job is compact-spill or archive; remove it
              reason: FieldValueForbidden
              fieldPath: .threshold
            - rule: '!(has(self.threshold) && has(self.threshold.messages)) || has(self.job) && self.job in ["archive"]'
              message: is only allowed when job is archive; remove it
              reason: FieldValueForbidden
              fieldPath: .threshold.messages
            - rule: '!(has(self.userRef)) || has(self.job) && self.job in ["archive", "replay"]'
              message: is only allowed when job is archive or replay; remove it
              reason: FieldValueForbidden
              fieldPath: .userRef
            - rule: '!(has(self.limits)) || has(self.job) && self.job in ["compact-spill"]'
              message: is only allowed when job is compact-spill; remove it
              reason: FieldValueForbidden
              fieldPath: .limits
            - rule: '!(has(self.keepMessageIds)) || has(self.job) && self.job in ["compact-spill"]'
              message: is only allowed when job is compact-spill; remove it
              reason: FieldValueForbidden
              fieldPath: .keepMessageIds
            - rule: '!(has(self.archive)) || has(self.job) && self.job in ["archive"]'
              message: is only allowed when job is archive; remove it
              reason: FieldValueForbidden
              fieldPath: .archive
            - rule: '!(self.job in ["archive"]) || has(self.archive)'
              message: is required when job is archive; set it or change job
              reason: FieldValueRequired
              fieldPath: .archive
            - rule: '!(has(self.backfill)) || has(self.job) && self.job in ["backfill"]'
              message: is only allowed when job is backfill; remove it
              reason: FieldValueForbidden
              fieldPath: .backfill
            - rule: '!(has(self.replay)) || has(self.job) && self.job in ["replay"]'
              message: is only allowed when job is replay; remove it
              reason: FieldValueForbidden
              fieldPath: .replay
            - rule: '!(self.job in ["replay"]) || has(self.replay)'
              message: is required when job is replay; set it or change job
              reason: FieldValueRequired
              fieldPath: .replay
            - rule: '!(has(self.objectStorage)) || has(self.job) && self.job in ["compact-outcomes", "feed-report", "archive",
                "replay", "convert-archive", "backfill"]'
              message: is only allowed when job is compact-outcomes, feed-report, archive, replay, convert-archive or backfill;
                remove it
              reason: FieldValueForbidden
              fieldPath: .objectStorage
            - rule: '!self.?pod.?resources.hasValue()'
              message: cannot be set; use spec.driver and spec.executor
              fieldPath: .pod.resources
            - rule: '!has(self.schedule) || !self.?archive.?interval.hasValue()'
              message: cannot be set together with archive.interval; remove one of them
              fieldPath: .schedule
            - rule: '!has(self.threshold) || !self.?archive.?interval.hasValue()'
              message: cannot be set together with archive.interval; remove one of them
              fieldPath: .threshold
            - rule: '!self.?archive.?additionalStores.hasValue() || self.archive.additionalStores.all(store, store.name !=
                self.targetRef.name)'
              message: cannot contain the target; list its queues in archive.queues
              fieldPath: .archive.additionalStores
          status:
            description: Observed state of a Compaction.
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
              archive:
                description: Progress of a continuous archive, updated about once a minute.
                type: object
                properties:
                  lag:
                    description: Number of messages waiting in all queues whose Store answers.
                    type: integer
                    minimum: 0
                    maximum: 9007199254740992
                  lastCommit:
                    description: Time of the latest commit, of any queue.
                    type: string
                    maxLength: 20
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9-]{10}T[0-9:]{8}Z$")
                      message: expected a UTC timestamp, e.g. 2026-01-31T12:00:00Z
                  figures:
                    description: Counters of the active run. For example, `rows` counts archived rows, and `bodyErrors` counts
                      message bodies that do not fit the schema.
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    default: {}
                  queues:
                    description: Progress by queue.
                    type: array
                    items:
                      type: object
                      properties:
                        store:
                          description: Name of the Store.
                          type: string
                          maxLength: 512
                        queue:
                          description: Name of the queue.
                          type: string
                          maxLength: 512
                        lag:
                          description: Number of messages waiting to be archived. Absent while the Store does not answer.
                          type: integer
                          minimum: 0
                          maximum: 9007199254740992
                        lastCommit:
                          description: Time at which rows were last committed. It does not advance while the queue is empty.
                          type: string
                          maxLength: 20
                          x-kubernetes-validations:
                          - rule: self.matches("^[0-9-]{10}T[0-9:]{8}Z$")
                            message: expected a UTC timestamp, e.g. 2026-01-31T12:00:00Z
                        error:
                          description: Reason that the latest attempt failed.
                          type: string
                          maxLength: 300
                        misfitPercent:
                          description: Percentage of recent rows whose message body does not fit the schema. About the last
                            thousand rows are counted. Absent if it is 0.
                          type: integer
                          minimum: 0
                          maximum: 9007199254740992
                        fieldsUnread:
                          description: JSON fields that no column reads. Their values remain in the column `body`. The ten
                            newest are listed.
                          type: array
                          items:
                            type: string
                            maxLength: 64
                          maxItems: 1000
                          x-kubernetes-list-type: atomic
                        fieldsDiscarded:
                          description: JSON fields that no column reads, and that are being discarded because of `dropBodies`.
                          type: array
                          items:
                            type: string
                            maxLength: 64
                          maxItems: 1000
                          x-kubernetes-list-type: atomic
                        columnsEmpty:
                          description: Columns that have no value in the latest 100 rows, or in any row of this run.
                          type: array
                          items:
                            type: string
                            maxLength: 64
                          maxItems: 1000
                          x-kubernetes-list-type: atomic
                        gaps:
                          description: Number of recorded gaps that an administrator has not cleared. A gap means that messages
                            or changes are missing from the archive.
                          type: integer
                          minimum: 0
                          maximum: 9007199254740992
                        missingMessages:
                          description: Number of messages that are known to be missing from the archive. It covers the recorded
                            gaps that an administrator has not cleared, as far as their size is known.
                          type: integer
                          minimum: 0
                          maximum: 9007199254740992
                        lastGap:
                          description: Time at which the most recent gap was found. A gap records messages or changes that
                            are missing from the archive.
                          type: string
                          maxLength: 20
                          x-kubernetes-validations:
                          - rule: self.matches("^[0-9-]{10}T[0-9:]{8}Z$")
                            message: expected a UTC timestamp, e.g. 2026-01-31T12:00:00Z
                      required:
                      - store
                      - queue
                    maxItems: 1000
                    x-kubernetes-list-type: atomic
                  error:
                    description: Reason that the table's files could not be merged or vacuumed.
                    type: string
                    maxLength: 300
              lastRun:
                description: Most recent run.
                type: object
                properties:
                  name:
                    description: Name of the run's SparkApplication or Job.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                      message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit
                  trigger:
                    description: 'Cause of the run: the schedule, the size threshold, a change of the spec, or `archive.interval`.'
                    type: string
                    enum:
                    - Schedule
                    - Threshold
                    - Change
                    - Continuous
                  packOnly:
                    description: True if the run only compresses backlogs, and does not apply `limits`. Such a run starts
                      when the Spill or a backlog is filling up, or when a durable subscription reaches the threshold.
                    type: boolean
                  generation:
                    description: The resource's `metadata.generation` at the time that the run was started.
                    type: integer
                    minimum: 0
                    maximum: 9007199254740992
                  due:
                    description: Scheduled time of the run, or the time at which it was triggered if it was not scheduled.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                      message: expected a UTC timestamp, e.g. 2026-01-31T12:00:00Z
                  state:
                    description: State of the run. Active states are Pending, Starting, Running, Retrying, SubmissionFailed,
                      Suspended and Unknown. Final states are Succeeded, Failed, DeadlineExceeded and Cancelled.
                    type: string
                    maxLength: 63
                    x-kubernetes-validations:
                    - rule: self.matches("^[A-Z][A-Za-z]*$")
                      message: expected a word that starts with a capital letter
                  attempts:
                    description: Number of attempts so far.
                    type: integer
                    minimum: 0
                    maximum: 9007199254740992
                    default: 0
                  created:
                    description: Time at which the run was created.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                      message: expected a UTC timestamp, e.g. 2026-01-31T12:00:00Z
                  started:
                    description: Time at which the run started.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                      message: expected a UTC timestamp, e.g. 2026-01-31T12:00:00Z
                  ended:
                    description: Time at which the run finished.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                      message: expected a UTC timestamp, e.g. 2026-01-31T12:00:00Z
                  message:
                    description: Reason that the run failed or is blocked.
                    type: string
                    maxLength: 4096
                    x-kubernetes-validations:
                    - rule: self.matches("^[^\\x00]*$")
                      message: expected text
                    default: ''
                  figures:
                    description: 'Statistics reported by the job: entries and bytes read and written, drops by reason, and
                      duration. For `compact-spill`, `storedBytesBefore` and `storedBytesAfter` are the total size of the
                      backlogs in Redis before and after the run. `storedBytesBeforeByBacklog` and `storedBytesAfterByBacklog`
                      map the names of the ten largest backlogs to their sizes.'
                    type: object
                    x-kubernetes-preserve-unknown-fields: true
                    default: {}
                  failures:
                    description: Errors of a partially failed job. The list may be truncated.
                    type: array
                    items:
                      type: string
                      maxLength: 4096
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00]*$")
                        message: expected text
                    maxItems: 100
                    x-kubernetes-list-type: atomic
                  failuresLeft:
                    description: Number of errors omitted from `failures`.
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
                description: Previous runs, newest first.
                type: array
                items:
                  type: object
                  properties:
                    name:
                      description: Name of the run's SparkApplication or Job.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
                        message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit
                    trigger:
                      description: 'Cause of the run: the schedule, the size threshold, a change of the spec, or `archive.interval`.'
                      type: string
                      enum:
                      - Schedule
                      - Threshold
                      - Change
                      - Continuous
                    packOnly:
                      description: True if the run only compresses backlogs, and does not apply `limits`. Such a run starts
                        when the Spill or a backlog is filling up, or when a durable subscription reaches the threshold.
                      type: boolean
                    generation:
                      description: The resource's `metadata.generation` at the time that the run was started.
                      type: integer
                      minimum: 0
                      maximum: 9007199254740992
                    due:
                      description: Scheduled time of the run, or the time at which it was triggered if it was not scheduled.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                        message: expected a UTC timestamp, e.g. 2026-01-31T12:00:00Z
                    state:
                      description: State of the run. Active states are Pending, Starting, Running, Retrying, SubmissionFailed,
                        Suspended and Unknown. Final states are Succeeded, Failed, DeadlineExceeded and Cancelled.
                      type: string
                      maxLength: 63
                      x-kubernetes-validations:
                      - rule: self.matches("^[A-Z][A-Za-z]*$")
                        message: expected a word that starts with a capital letter
                    attempts:
                      description: Number of attempts so far.
                      type: integer
                      minimum: 0
                      maximum: 9007199254740992
                      default: 0
                    created:
                      description: Time at which the run was created.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                        message: expected a UTC timestamp, e.g. 2026-01-31T12:00:00Z
                    started:
                      description: Time at which the run started.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                        message: expected a UTC timestamp, e.g. 2026-01-31T12:00:00Z
                    ended:
                      description: Time at which the run finished.
                      type: string
                      maxLength: 253
                      x-kubernetes-validations:
                      - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                        message: expected a UTC timestamp, e.g. 2026-01-31T12:00:00Z
                    message:
                      description: Reason that the run failed or is blocked.
                      type: string
                      maxLength: 4096
                      x-kubernetes-validations:
                      - rule: self.matches("^[^\\x00]*$")
                        message: expected text
                      default: ''
                    figures:
                      description: 'Statistics reported by the job: entries and bytes read and written, drops by reason, and
                        duration. For `compact-spill`, `storedBytesBefore` and `storedBytesAfter` are the total size of the
                        backlogs in Redis before and after the run. `storedBytesBeforeByBacklog` and `storedBytesAfterByBacklog`
                        map the names of the ten largest backlogs to their sizes.'
                      type: object
                      x-kubernetes-preserve-unknown-fields: true
                      default: {}
                    failures:
                      description: Errors of a partially failed job. The list may be truncated.
                      type: array
                      items:
                        type: string
                        maxLength: 4096
                        x-kubernetes-validations:
                        - rule: self.matches("^[^\\x00]*$")
                          message: expected text
                      maxItems: 100
                      x-kubernetes-list-type: atomic
                    failuresLeft:
                      description: Number of errors omitted from `failures`.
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
                description: Start time of the next scheduled run, or the time at which a continuous archive restarts.
                type: string
                maxLength: 253
                x-kubernetes-validations:
                - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                  message: expected a UTC timestamp, e.g. 2026-01-31T12:00:00Z
              schedule:
                description: Schedule currently applied, with its time zone.
                type: string
                maxLength: 300
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00]*$")
                  message: expected text
              scheduledUntil:
                description: Time up to which the operator has started or skipped the scheduled runs.
                type: string
                maxLength: 253
                x-kubernetes-validations:
                - rule: self.matches("^[0-9-]{10}T[0-9:.]{8,15}Z$")
                  message: expected a UTC timestamp, e.g. 2026-01-31T12:00:00Z
        x-kubernetes-validations:
        - rule: self.metadata.name.size() <= 40 && self.metadata.name.matches("^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$")
          message: expected lower-case letters, digits and '-', starting with a letter and ending with a letter or digit,
            at most 40 characters
          fieldPath: .metadata.name
    selectableFields:
    - jsonPath: .spec.targetRef.name
