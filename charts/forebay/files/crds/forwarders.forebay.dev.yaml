# Made by charts/forebay/generate_crds.py from services/forebay/api; change those, then run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: forwarders.forebay.dev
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
      description: Whether it gets announces
      jsonPath: .status.state
    - name: Answers
      type: integer
      description: Answers since its Announcer was started
      jsonPath: .status.answers
    - name: Mean ms
      type: integer
      description: Mean time of an answer in milliseconds
      jsonPath: .status.meanMilliseconds
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    schema:
      openAPIV3Schema:
        description: One upstream tracker that an Announcer passes announces on to.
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
            description: An upstream tracker, and how it is asked.
            type: object
            properties:
              announcerRef:
                description: The Announcer that passes announces on to it.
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
              url:
                description: 'Its announce URL: http, https or udp, with the path and query as the tracker gave it.'
                type: string
                maxLength: 2048
              hostHeader:
                description: The Host header where it is not the URL's host. The URL's host is what is connected to.
                type: string
                maxLength: 255
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00-\\x20\\x7f]+$")
                  message: does not fit; give a host name, with a port if need be
              externalIp:
                description: 'The address that the tracker is told to give to peers. Left out: the one that it sees.'
                type: string
                maxLength: 45
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,3}(\\.[0-9]{1,3}){3}|[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*)$")
                  message: does not fit; give an IP address, as 203.0.113.7 or 2001:db8::7
              timeout:
                description: Time for a request from its start to the end of the answer.
                type: string
                minLength: 2
                maxLength: 40
                x-kubernetes-validations:
                - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                    + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                    >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                    + '0s').getMilliseconds()) <= 300000
                  message: does not fit; give 1s to 5m, as a number with its unit, such as 500ms, 5m or 10d
                default: 30s
              pause:
                description: It gets no announces while this is true; jobs that wait for it are retained for up to 3 hours.
                type: boolean
                default: false
              failurePolicy:
                description: What of the Announcer's policy on failures differs for this tracker.
                type: object
                properties:
                  suspension:
                    description: 'How long it rests after an answer 429, unless it says itself how long. Left out: as the
                      Announcer says.'
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 1000 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 86400000
                      message: does not fit; give 1s to 24h, as a number with its unit, such as 500ms, 5m or 10d
                  attempts:
                    description: 'How often a request is sent that fails for a reason which may pass. Left out: as the Announcer
                      says.'
                    type: integer
                    minimum: 1
                    maximum: 20
                  retryBase:
                    description: 'The n-th repetition waits this long times 2 to the power of n. Left out: as the Announcer
                      says.'
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 10 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 60000
                      message: does not fit; give 10ms to 1m, as a number with its unit, such as 500ms, 5m or 10d
                  failThreshold:
                    description: 'Requests that failed in a row after which it is disabled. 0: never. Left out: as the Announcer
                      says.'
                    type: integer
                    minimum: 0
                    maximum: 1000
                default: {}
            required:
            - announcerRef
            - url
            x-kubernetes-validations:
            - rule: self.announcerRef == oldSelf.announcerRef
              message: can't be changed, since its jobs wait there; keep it, or create another resource with it
              reason: FieldValueForbidden
              fieldPath: .announcerRef
            - rule: '!has(self.url) || self.url.matches("^(https?://(\\[[0-9A-Fa-f:.]+\\]|[^\\x00-\\x20\\x7f:@/?#\\[\\]]+)(:[0-9]{1,5})?|udp://(\\[[0-9A-Fa-f:.]+\\]|[^\\x00-\\x20\\x7f:@/?#\\[\\]]+):[0-9]{1,5})([/?][^\\x00-\\x20\\x7f#]*)?$")'
              message: does not fit; give http://HOST:PORT/announce, https://HOST/announce or udp://HOST:PORT, with the path
                and query of the tracker
              fieldPath: .url
          status:
            description: How a Forwarder is.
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
              state:
                description: 'Whether it gets announces: not while it is suspended, which time ends, nor while it is disabled,
                  which a call or a change of its spec ends, nor while its spec pauses it.'
                type: string
                enum:
                - Enabled
                - Suspended
                - Disabled
                - Paused
              answers:
                description: Answers since the Announcer was started.
                type: integer
                minimum: 0
                maximum: 9007199254740992
              meanMilliseconds:
                description: Mean time of an answer, the last ones above all.
                type: integer
                minimum: 0
                maximum: 9007199254740992
        x-kubernetes-validations:
        - rule: self.metadata.name.size() <= 253 && self.metadata.name.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
          message: does not fit; give lower-case letters, digits, '-' and '.', with a letter or digit at both ends, at most
            253 of them
          fieldPath: .metadata.name
    selectableFields:
    - jsonPath: .spec.announcerRef.name
