# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: forwarders.forebay.dev
  labels:
    app.kubernetes.io/part-of: forebay
  annotations:
    forebay.dev/checksum: sha256:edbee12a00b44a4e5ee750713cbc251b277857b4a6ef1d16c8c3e1521837be2d
    helm.sh/resource-policy: keep
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: Forwarder
    listKind: ForwarderList
    plural: forwarders
    singular: forwarder
    shortNames:
    - fw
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
    - name: State
      type: string
      description: Enabled, Suspended, Disabled or Paused
      jsonPath: .status.state
    - name: Answers
      type: integer
      description: Number of responses since the Announcer started
      jsonPath: .status.answers
    - name: Mean ms
      type: integer
      description: Mean response time in milliseconds
      jsonPath: .status.meanMilliseconds
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    - name: Announcer
      type: string
      description: Name of the Announcer
      jsonPath: .spec.announcerRef.name
    schema:
      openAPIV3Schema:
        description: An upstream tracker that an Announcer forwards announces to. This schema is from Forebay 0.13.0.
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
            description: Desired state of a Forwarder.
            type: object
            properties:
              announcerRef:
                description: Announcer that forwards announces to this tracker.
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
              url:
                description: Announce URL of the tracker (http, https or udp), including its path and query.
                type: string
                maxLength: 2048
              hostHeader:
                description: Value of the HTTP Host header. Defaults to the URL's host, which is always the host that is connected
                  to.
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x20\\x7f]+$")
                  message: expected a host name with an optional port
              externalIp:
                description: IP address that the tracker is asked to advertise to peers. If omitted, it uses the request's
                  source address.
                type: string
                maxLength: 45
                x-kubernetes-validations:
                - rule: self.matches("^((25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3}|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$")
                    && !(self.matches(":.*:") && (!self.matches("(?i)^(([0-9a-f]{1,4}:){6}([0-9a-f]{1,4}:[0-9a-f]{1,4}|(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3})|([0-9a-f]{1,4}(:[0-9a-f]{1,4})*)?::([0-9a-f]{1,4}(:[0-9a-f]{1,4})*|([0-9a-f]{1,4}:)*(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])(\\.(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])){3})?)(/|$)")
                    || self.contains('::') && self.matches("([^:]+:+){7}[^:/]|([^:]+:+){6}[0-9]+[.]")))
                  message: expected an IP address, e.g. 203.0.113.7 or 2001:db8::7
              timeout:
                description: Timeout of one request, up to the end of the response.
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 300000
                  message: expected 1s to 5m, as a number with a unit, e.g. 500ms, 5m or 10d
                default: 30s
              pause:
                description: Whether forwarding to this tracker is paused. Announces that wait for it are kept for up to 3
                  hours.
                type: boolean
                default: false
              failurePolicy:
                description: Per-tracker overrides of the Announcer's retry and suspension settings.
                type: object
                properties:
                  suspension:
                    description: Longest time between probes of the tracker while it is failing. Forwarding is also suspended
                      for this long after an HTTP 429 response without a retry time. Defaults to the Announcer's setting.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
                      message: expected 1s to 24h, as a number with a unit, e.g. 500ms, 5m or 10d
                  attempts:
                    description: Maximum number of attempts for a request that fails with a transient error. Defaults to the
                      Announcer's setting.
                    type: integer
                    minimum: 1
                    maximum: 20
                  retryBase:
                    description: 'Base of the exponential backoff: retry n waits this long multiplied by 2^n. Defaults to
                      the Announcer''s setting.'
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 10 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 60000
                      message: expected 10ms to 1m, as a number with a unit, e.g. 500ms, 5m or 10d
                  failThreshold:
                    description: Number of consecutive failed requests or probes that disable the forwarder. 0 means never.
                      Defaults to the Announcer's setting.
                    type: integer
                    minimum: 0
                    maximum: 1000
                default: {}
            required:
            - announcerRef
            - url
            x-kubernetes-validations:
            - rule: self.announcerRef == oldSelf.announcerRef
              message: is immutable because its jobs are queued in that Announcer; revert it or create a new resource
              reason: FieldValueForbidden
              fieldPath: .announcerRef
            - rule: '!has(self.url) || self.url.matches("^(https?://(\\[[0-9A-Fa-f:.]+\\]|[^\\x00-\\x20\\x7f:@/?#\\[\\]]+)(:[0-9]{1,5})?|udp://(\\[[0-9A-Fa-f:.]+\\]|[^\\x00-\\x20\\x7f:@/?#\\[\\]]+):[0-9]{1,5})([/?][^\\x00-\\x20\\x7f#]*)?$")'
              message: expected http://HOST:PORT/announce, https://HOST/announce or udp://HOST:PORT, with the tracker's path
                and query
              fieldPath: .url
          status:
            description: Observed state of a Forwarder.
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
              state:
                description: State of forwarding to this tracker. Announces are forwarded only in the states `Enabled` and
                  `Failing`. `Failing` ends when an announce succeeds. `Suspended` ends after a timeout. `Disabled` ends when
                  the forwarder is enabled through the API or its spec changes. `Paused` ends when `spec.pause` is cleared.
                type: string
                enum:
                - Enabled
                - Failing
                - Suspended
                - Disabled
                - Paused
              answers:
                description: Number of responses since the Announcer started. Rounded to two significant digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              meanMilliseconds:
                description: Mean response time in milliseconds, weighted towards recent responses. Rounded to two significant
                  digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
        x-kubernetes-validations:
        - rule: self.metadata.name.size() <= 253 && self.metadata.name.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
          message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit, at most 253
            characters
          fieldPath: .metadata.name
    selectableFields:
    - jsonPath: .spec.announcerRef.name
