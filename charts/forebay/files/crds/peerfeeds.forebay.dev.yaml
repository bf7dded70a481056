# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: peerfeeds.forebay.dev
  labels:
    app.kubernetes.io/part-of: forebay
  annotations:
    forebay.dev/checksum: sha256:6340606114190a6303b0426048ea7e651a8f3a6a45f51a118c7c2cd41ef7d69d
    helm.sh/resource-policy: keep
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: Peerfeed
    listKind: PeerfeedList
    plural: peerfeeds
    singular: peerfeed
    shortNames:
    - pf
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
    - name: Connections
      type: integer
      description: Number of open connections
      jsonPath: .status.connections
    - name: Backlog
      type: integer
      description: Number of articles queued for the peer
      jsonPath: .status.backlog
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    - name: Outfeed
      type: string
      description: Name of the Outfeed
      jsonPath: .spec.outfeedRef.name
    - name: Degraded
      type: string
      jsonPath: .status.conditions[?(@.type=="Degraded")].status
    schema:
      openAPIV3Schema:
        description: An NNTP peer that an Outfeed sends articles to. This schema is from Forebay 0.13.0.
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
            description: Desired state of a Peerfeed.
            type: object
            properties:
              outfeedRef:
                description: Outfeed that feeds this peer.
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
              hosts:
                description: Host names or IP addresses of the peer, tried in order.
                type: array
                items:
                  type: string
                  maxLength: 253
                  x-kubernetes-validations:
                  - rule: self.matches("^([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$")
                    message: expected a host name or IP address without a port
                maxItems: 1000
                x-kubernetes-list-type: atomic
              target:
                description: Another Outfeed to use as the peer, through its NNTP listener.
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
              pathIdentity:
                description: Names that the peer adds to the Path header. Articles that it has already relayed are not sent.
                type: array
                items:
                  type: string
                  maxLength: 253
                  x-kubernetes-validations:
                  - rule: self.matches("^[0-9A-Za-z._:-]+$")
                    message: expected a path identity, e.g. news.example.com
                maxItems: 1000
                x-kubernetes-list-type: set
              hashfeed:
                description: Share of articles to send, selected by message-id hash, so that several peers can split a feed.
                  If omitted, all articles are sent.
                type: object
                properties:
                  first:
                    description: First bucket of the range. An article's bucket is its message-id hash modulo `modulus`, plus
                      one.
                    type: integer
                    minimum: 1
                    maximum: 1000000
                  last:
                    description: Last bucket of the range, inclusive.
                    type: integer
                    minimum: 1
                    maximum: 1000000
                  modulus:
                    description: Number of hash buckets into which articles are divided by their message-id.
                    type: integer
                    minimum: 1
                    maximum: 1000000
                  offset:
                    description: Byte offset of the 32 bits taken from the MD5 digest, counted from the least significant
                      end.
                    type: integer
                    minimum: 0
                    maximum: 12
                  method:
                    description: Hash function. `md5` uses 32 bits of the message-id's MD5 digest. `sum` adds its bytes, which
                      distributes unevenly; use it only to split a feed with old servers.
                    type: string
                    enum:
                    - md5
                    - sum
                  further:
                    description: Additional ranges of message-id hashes whose articles are sent to the peer.
                    type: array
                    items:
                      type: object
                      properties:
                        first:
                          description: First bucket of the range. An article's bucket is its message-id hash modulo `modulus`,
                            plus one.
                          type: integer
                          minimum: 1
                          maximum: 1000000
                        last:
                          description: Last bucket of the range, inclusive.
                          type: integer
                          minimum: 1
                          maximum: 1000000
                        modulus:
                          description: Number of hash buckets into which articles are divided by their message-id.
                          type: integer
                          minimum: 1
                          maximum: 1000000
                        offset:
                          description: Byte offset of the 32 bits taken from the MD5 digest, counted from the least significant
                            end.
                          type: integer
                          minimum: 0
                          maximum: 12
                        method:
                          description: Hash function. `md5` uses 32 bits of the message-id's MD5 digest. `sum` adds its bytes,
                            which distributes unevenly; use it only to split a feed with old servers.
                          type: string
                          enum:
                          - md5
                          - sum
                      required:
                      - first
                      - last
                      - modulus
                      x-kubernetes-validations:
                      - rule: '!(has(self.first) && has(self.last)) || self.first <= self.last'
                        message: must not exceed last; lower it or raise last
                        fieldPath: .first
                      - rule: '!(has(self.last) && has(self.modulus)) || self.last <= self.modulus'
                        message: must not exceed modulus; lower it or raise modulus
                        fieldPath: .last
                    maxItems: 50
                    x-kubernetes-list-type: atomic
                required:
                - first
                - last
                - modulus
                x-kubernetes-validations:
                - rule: '!(has(self.first) && has(self.last)) || self.first <= self.last'
                  message: must not exceed last; lower it or raise last
                  fieldPath: .first
                - rule: '!(has(self.last) && has(self.modulus)) || self.last <= self.modulus'
                  message: must not exceed modulus; lower it or raise modulus
                  fieldPath: .last
              pause:
                description: Whether the feed is paused. No connections are opened, and articles accumulate in the backlog.
                type: boolean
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
                      the connection with STARTTLS. `none` sends everything in plain text, including the password, and overrides
                      the other TLS settings.'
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
                    description: Whether to verify the peer's certificate. Without verification, anyone can impersonate the
                      peer.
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
                      limit. They are closed when idle, like any other. With 0, none is opened until there is an article to
                      send.
                    type: integer
                    minimum: 0
                    maximum: 100
                  growth:
                    description: Method of raising the number of connections up to `max`. `free` adds connections on demand.
                      `rate` adds them only while that increases throughput. `queue` follows the utilization of the in-memory
                      queue. `both` uses a weighted average of `queue` and `rate`, in which the weight of `queue` is the fraction
                      of offered articles that the peer accepts.
                    type: string
                    enum:
                    - free
                    - rate
                    - queue
                    - both
                  low:
                    description: Queue utilization below which the `queue` method lowers its connection limit by one. Applies
                      if `growth` is `queue` or `both`.
                    type: number
                    x-kubernetes-validations:
                    - rule: self >= 0.0 && self <= 100.0
                      message: expected 0 to 100
                  high:
                    description: Queue utilization above which the `queue` method raises its connection limit by one. Applies
                      if `growth` is `queue` or `both`.
                    type: number
                    x-kubernetes-validations:
                    - rule: self >= 0.0 && self <= 100.0
                      message: expected 0 to 100
                  filter:
                    description: 'Smoothing factor for queue utilization: the weight of the previous second''s value. Higher
                      values react more slowly.'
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
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 0 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 3600000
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
                description: Whether to use COMPRESS DEFLATE if the peer offers it. Compression costs CPU time on both sides.
                type: boolean
              streaming:
                description: Whether to pipeline articles with CHECK and TAKETHIS. If false, or if the peer declines MODE
                  STREAM, articles are sent one at a time with IHAVE.
                type: boolean
              headfeed:
                description: Whether to send headers only (MODE HEADFEED). A Bytes header carries the original size of each
                  article.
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
                description: Newsgroups to send, as uwildmat patterns. The last pattern that matches a group decides. The
                  prefix `!` excludes the group, and `@` excludes any article posted to it.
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
                description: A second newsgroup filter, in addition to `groups`. At least one of an article's newsgroups must
                  be selected by these patterns. Ignored if empty.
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
                description: Distributions to send. The prefix `!` excludes one; a list with only exclusions allows all others.
                  If empty, all are sent. Articles without a Distribution header pass this filter.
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
                description: 'Maximum number of followup newsgroups: those in Followup-To, or the article''s own if it has
                  no such header. No limit if omitted.'
                type: integer
                minimum: 0
                maximum: 1000
              maxSpread:
                description: 'Limit on crossposting: the maximum of N + F * F for an article that is sent. No limit if omitted.
                  N is the number of the article''s newsgroups, and F is the number of its followup newsgroups. For example,
                  30 allows 5 newsgroups without Followup-To, or 29 with followups to one newsgroup.'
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
                description: Article types to send. The prefix `!` excludes a type, and the last matching entry decides; a
                  list with only exclusions allows all other types. `binary` is any of `yenc`, `uuencode`, `base64` and `binhex`,
                  and `text` is none of them. `approved` matches articles with an Approved header, as in moderated groups.
                  If empty, all types are sent.
                type: array
                items:
                  type: string
                  maxLength: 253
                  x-kubernetes-validations:
                  - rule: self.matches("^!?(all|approved|binary|base64|binhex|cancel|control|html|mime|multipart|partial|pgp|postscript|text|uuencode|yenc)$")
                    message: expected all, text, binary, yenc, uuencode, base64, binhex, mime, multipart, partial, html, pgp,
                      postscript, control, cancel or approved, with an optional ! prefix to exclude it
                maxItems: 1000
                x-kubernetes-list-type: set
              originators:
                description: Filter on the site that injected an article. If omitted, all originators are allowed.
                type: object
                properties:
                  patterns:
                    description: Uwildmat patterns for the site that injected an article. The site is the first word of the
                      Injection-Info header, or else of X-Trace. The last matching pattern decides. A pattern with the prefix
                      `!` or `@` excludes the article.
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
                description: Time to wait after an article's arrival before it is offered to the peer. Meanwhile, the peer
                  may receive it from another server. Waiting articles stay in the Outfeed's on-disk feed log and count against
                  its `storage.logLimit`.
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
                    description: Whether the peer has a backlog. If false, the oldest articles are dropped and counted when
                      the in-memory queue overflows. Deferred articles are stored in the Spill either way.
                    type: boolean
                  first:
                    description: 'Whether the backlog is sent before new articles, so that the peer receives articles in order.
                      Ordering requires `connections.max: 1`, and does not cover articles that the peer defers. By default
                      new articles go first, and the backlog uses spare capacity.'
                    type: boolean
                  rotateBytes:
                    description: Size at which the backlog's current Redis stream is closed and a new one is started. The
                      stream must also be older than `rotateAge`.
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
                    description: Minimum time for which the backlog is appended to one Redis stream before a new one is started.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
                      message: expected 1s to 1d, as a number with a unit, e.g. 500ms, 5m or 10d
                  maxBytes:
                    description: Maximum size of the backlog's entries in the Spill, at about 70 bytes per article. The oldest
                      entries beyond it are dropped. No limit if omitted. To limit disk use, set `maxArticleBytes`.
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
                  maxArticleBytes:
                    description: Maximum total size of the articles that are kept on disk for the peer, including dead letters.
                      Beyond it, dead letters are dropped first, and then the oldest articles. Articles that are being sent
                      are not dropped. No limit if omitted.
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
                    description: Maximum age of an article that is still sent to the peer. No limit if omitted. The age is
                      the time since the article's arrival, minus the configured `delay`.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 31536000000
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
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
                      message: expected 1s to 1d, as a number with a unit, e.g. 500ms, 5m or 10d
                  factor:
                    description: Factor by which the retry delay grows each time that the peer defers the same articles again.
                      The delay does not grow if the peer also defers other articles.
                    type: number
                    x-kubernetes-validations:
                    - rule: self >= 1.0 && self <= 100.0
                      message: expected 1 to 100
                  longest:
                    description: Maximum delay before a deferred article is offered again, when `factor` makes the delay grow.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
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
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 31536000000
                      message: expected 1m to 365d, as a number with a unit, e.g. 500ms, 5m or 10d
                x-kubernetes-validations:
                - rule: '!(has(self.minAge) && has(self.longest) && self.minAge.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                    && self.longest.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"))
                    || (int(''0'' + self.minAge.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000 + duration(self.minAge.find(''([0-9]+[hms]+)*$'')
                    + ''0s'').getMilliseconds()) <= (int(''0'' + self.longest.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000
                    + duration(self.longest.find(''([0-9]+[hms]+)*$'') + ''0s'').getMilliseconds())'
                  message: must not exceed longest; lower it or raise longest
                  fieldPath: .minAge
              deadLetter:
                description: Retry limit for articles that the peer answers with an error.
                type: object
                properties:
                  maxTries:
                    description: Number of error responses after which an article is dead-lettered. Attempts that the peer
                      deferred do not count.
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
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 3600000
                      message: expected 100ms to 1h, as a number with a unit, e.g. 500ms, 5m or 10d
                  maximum:
                    description: Maximum delay between retries.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
                      message: expected 100ms to 1d, as a number with a unit, e.g. 500ms, 5m or 10d
                x-kubernetes-validations:
                - rule: '!(has(self.initial) && has(self.maximum) && self.initial.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$")
                    && self.maximum.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$"))
                    || (int(''0'' + self.initial.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000 + duration(self.initial.find(''([0-9]+[hms]+)*$'')
                    + ''0s'').getMilliseconds()) <= (int(''0'' + self.maximum.find(''^[0-9]+d'').replace(''d'', '''')) * 86400000
                    + duration(self.maximum.find(''([0-9]+[hms]+)*$'') + ''0s'').getMilliseconds())'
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
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 600000
                      message: expected 100ms to 10m, as a number with a unit, e.g. 500ms, 5m or 10d
                  response:
                    description: Timeout for the next response while a command is outstanding.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 100 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 3600000
                      message: expected 100ms to 1h, as a number with a unit, e.g. 500ms, 5m or 10d
                  idle:
                    description: Time after which an idle connection is closed.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
                      message: expected 1s to 1d, as a number with a unit, e.g. 500ms, 5m or 10d
                  lifetime:
                    description: Maximum age of a connection. The host name is resolved again for its replacement.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 60000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 31536000000
                      message: expected 1m to 365d, as a number with a unit, e.g. 500ms, 5m or 10d
              network:
                description: Socket options for connections to the peer.
                type: object
                properties:
                  bind:
                    description: 'Local source addresses: one IPv4 address, one IPv6 address, or both. If no address is listed
                      for an IP version, the kernel chooses one.'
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
                description: Schedule during which the peer is fed. Outside it, articles accumulate in the backlog. If omitted,
                  the peer is always fed.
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
                          description: End time of the window. If it is not later than `start`, the window ends on the next
                            day.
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
            required:
            - outfeedRef
            x-kubernetes-validations:
            - rule: (has(self.hosts) && self.hosts.size() > 0) || (has(self.target))
              message: is required; set one of hosts or target
              reason: FieldValueRequired
              fieldPath: .hosts
            - rule: '!(has(self.hosts) && self.hosts.size() > 0 && has(self.target))'
              message: cannot be set together with hosts; remove one of them
              reason: FieldValueForbidden
              fieldPath: .target
            - rule: '!(has(self.target) && has(self.target.name) && has(self.outfeedRef) && has(self.outfeedRef.name)) ||
                self.target.name != self.outfeedRef.name'
              message: must differ from outfeedRef.name; change one of them
              fieldPath: .target.name
            - rule: '!(has(self.minSize) && has(self.maxSize) && (type(self.minSize) == int || isQuantity(self.minSize.replace(''KB'',
                ''k'').replace(''B'', ''''))) && (type(self.maxSize) == int || isQuantity(self.maxSize.replace(''KB'', ''k'').replace(''B'',
                '''')))) || (type(self.minSize) == int ? quantity(''0'').add(self.minSize) : quantity(self.minSize.replace(''KB'',
                ''k'').replace(''B'', ''''))).compareTo((type(self.maxSize) == int ? quantity(''0'').add(self.maxSize) : quantity(self.maxSize.replace(''KB'',
                ''k'').replace(''B'', '''')))) <= 0'
              message: must not exceed maxSize; lower it or raise maxSize
              fieldPath: .minSize
            - rule: '!(has(self.minCrossposts) && has(self.maxCrossposts)) || self.minCrossposts <= self.maxCrossposts'
              message: must not exceed maxCrossposts; lower it or raise maxCrossposts
              fieldPath: .minCrossposts
            - rule: '!(has(self.minHops) && has(self.maxHops)) || self.minHops <= self.maxHops'
              message: must not exceed maxHops; lower it or raise maxHops
              fieldPath: .minHops
            - rule: '!(has(self.groups) && self.groups.size() > 0) || self.groups.exists(item, !item.startsWith(''!'') &&
                !item.startsWith(''@''))'
              message: has only exclusions and matches nothing; start with '*' or another positive pattern
              fieldPath: .groups
            - rule: '!(has(self.requiredGroups) && self.requiredGroups.size() > 0) || self.requiredGroups.exists(item, !item.startsWith(''!'')
                && !item.startsWith(''@''))'
              message: has only exclusions and matches nothing; start with '*' or another positive pattern
              fieldPath: .requiredGroups
            - rule: self.outfeedRef == oldSelf.outfeedRef
              message: is immutable because its backlog belongs to that Outfeed; revert it or create a new resource
              reason: FieldValueForbidden
              fieldPath: .outfeedRef
          status:
            description: Observed state of a Peerfeed.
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
              connections:
                description: Number of open connections.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              backlog:
                description: Number of articles queued for the peer. Rounded to two significant digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
        x-kubernetes-validations:
        - rule: self.metadata.name.size() <= 253 && self.metadata.name.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
          message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit, at most 253
            characters
          fieldPath: .metadata.name
    selectableFields:
    - jsonPath: .spec.outfeedRef.name
