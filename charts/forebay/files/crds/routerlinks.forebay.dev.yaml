# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: routerlinks.forebay.dev
  labels:
    app.kubernetes.io/part-of: forebay
  annotations:
    forebay.dev/checksum: sha256:117bfc9169348519945caf3974cf23db7e79bed0910a6db56092230ec28214ef
    helm.sh/resource-policy: keep
spec:
  group: forebay.dev
  scope: Namespaced
  names:
    kind: RouterLink
    listKind: RouterLinkList
    plural: routerlinks
    singular: routerlink
    shortNames:
    - rl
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
      description: Up, Down or Suspended
      jsonPath: .status.state
    - name: Waiting
      type: integer
      description: Bytes queued for the link
      jsonPath: .status.waiting
    - name: Router
      type: string
      description: Name of the remote router
      jsonPath: .status.router
      priority: 1
    - name: Age
      type: date
      jsonPath: .metadata.creationTimestamp
    - name: Local router
      type: string
      description: Name of the Router
      jsonPath: .spec.routerRef.name
    schema:
      openAPIV3Schema:
        description: An outgoing link from a Router to the routers of another domain. This schema is from Forebay 0.13.0.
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
            description: Desired state of a RouterLink.
            type: object
            properties:
              routerRef:
                description: Router that opens the link. The remote side needs no RouterLink.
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
              domain:
                description: Remote domain. A router that claims a different domain is refused.
                type: string
                maxLength: 63
                x-kubernetes-validations:
                - rule: self.matches("^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$")
                  message: expected lower-case letters, digits, '.' and '-', starting and ending with a letter or digit
              addresses:
                description: Addresses of the remote domain's routers, tried in order. One is connected at a time. An address
                  can be a Service that fronts several routers.
                type: array
                items:
                  type: string
                  maxLength: 300
                  x-kubernetes-validations:
                  - rule: self.matches("^([0-9A-Za-z]([0-9A-Za-z._-]*[0-9A-Za-z])?|\\[[0-9A-Fa-f]*:[0-9A-Fa-f:.]*:[0-9A-Fa-f.]*\\]):([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])$")
                    message: expected HOST:PORT of a router, e.g. chat.example.com:7720 or [2001:db8::7]:7720
                maxItems: 32
                minItems: 1
                x-kubernetes-list-type: set
              transport:
                description: Transport protocol. `grpc` uses a TCP stream, with mutual TLS if the Router uses TLS. `udp` suits
                  lossy or high-latency networks; its datagrams are authenticated with the key in the Router's `listeners.udp`
                  but are not encrypted.
                type: string
                enum:
                - grpc
                - udp
                default: grpc
              retry:
                description: How long the link may take to recover when it breaks.
                type: object
                properties:
                  attempts:
                    description: Number of recovery attempts that a broken link between routers gets before its messages are
                      rerouted. Each attempt lasts `interval`. If there is no other route, unsent messages are dropped with
                      the notice `skal-drop-no-network`, and unacknowledged ones are reported as `skal-outcome-unknown`. A
                      link that is merely slow is not broken.
                    type: integer
                    minimum: 1
                    maximum: 100
                    default: 5
                  interval:
                    description: Duration of one attempt to recover a broken link. The total time allowed is `attempts` times
                      `interval`, plus eight network round trips.
                    type: string
                    minLength: 2
                    maxLength: 40
                    x-kubernetes-validations:
                    - rule: self.matches("^([0-9]{1,6}d)?([0-9]{1,6}h)?([0-9]{1,6}m)?([0-9]{1,6}s)?([0-9]{1,6}ms)?$") && (int('0'
                        + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$') + '0s').getMilliseconds())
                        >= 10 && (int('0' + self.find('^[0-9]+d').replace('d', '')) * 86400000 + duration(self.find('([0-9]+[hms]+)*$')
                        + '0s').getMilliseconds()) <= 60000
                      message: expected 10ms to 1m, as a number with a unit, e.g. 500ms, 5m or 10d
                    default: 500ms
                default:
                  attempts: 5
                  interval: 500ms
              cost:
                description: Routing cost. Messages take the available route with the lowest total cost.
                type: integer
                minimum: 1
                maximum: 1000000
                default: 1
              tls:
                description: TLS overrides for this link. The trusted CAs are those in `ca.crt` of the Router's certificate.
                type: object
                properties:
                  serverName:
                    description: Name expected in the remote router's certificate, if it differs from the host in its address.
                    type: string
                    maxLength: 253
                    x-kubernetes-validations:
                    - rule: self.matches("^[0-9A-Za-z]([0-9A-Za-z.-]*[0-9A-Za-z])?$")
                      message: expected a host name
                required:
                - serverName
              suspended:
                description: Whether the link is suspended. A suspended link is closed and not reopened, and messages take
                  another route.
                type: boolean
                default: false
            required:
            - routerRef
            - domain
            - addresses
            x-kubernetes-validations:
            - rule: '!(has(self.tls)) || has(self.transport) && self.transport in ["grpc"]'
              message: is only allowed when transport is grpc; remove it
              reason: FieldValueForbidden
              fieldPath: .tls
            - rule: self.routerRef == oldSelf.routerRef
              message: is immutable because its messages are queued in that Router; revert it or create a new resource
              reason: FieldValueForbidden
              fieldPath: .routerRef
          status:
            description: Observed state of a RouterLink.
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
                description: State of the link. A `Down` link is retried periodically; a `Suspended` link is not.
                type: string
                enum:
                - Up
                - Down
                - Suspended
              router:
                description: Name of the remote router.
                type: string
                maxLength: 300
                x-kubernetes-validations:
                - rule: self.matches("^[^\\x00]*$")
                  message: expected text
              waiting:
                description: Number of bytes queued for the link. Rounded to two significant digits.
                type: integer
                minimum: 0
                maximum: 9007199254740992
        x-kubernetes-validations:
        - rule: self.metadata.name.size() <= 253 && self.metadata.name.matches("^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*$")
          message: expected lower-case letters, digits, '-' and '.', starting and ending with a letter or digit, at most 253
            characters
          fieldPath: .metadata.name
    selectableFields:
    - jsonPath: .spec.routerRef.name
