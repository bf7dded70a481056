# Written by tests/support/peers/recorded_tool.py. Do not edit.
- command: show overview
  requests:
  - method: GET
    path: /api/overview
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.cluster_name=str, .listeners.*.ip_address=str, .listeners.*.node=str, .listeners.*.port=int,
      .listeners.*.protocol=str, .message_stats.ack=int, .message_stats.ack_details.rate=float, .message_stats.deliver=int,
      .message_stats.deliver_details.rate=float, .message_stats.deliver_get=int, .message_stats.deliver_get_details.rate=float,
      .message_stats.get=int, .message_stats.get_details.rate=float, .message_stats.publish=int, .message_stats.publish_details.rate=float,
      .message_stats.redeliver=int, .message_stats.redeliver_details.rate=float, .node=str, .object_totals.channels=int,
      .object_totals.connections=int, .object_totals.consumers=int, .object_totals.exchanges=int, .object_totals.queues=int,
      .product_name=str, .product_version=str, .queue_totals.messages=int, .queue_totals.messages_ready=int,
      .queue_totals.messages_unacknowledged=int]
- command: list nodes
  requests:
  - method: GET
    path: /api/nodes
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.being_drained=bool, .*.disk_free=int, .*.disk_free_alarm=bool, .*.disk_free_limit=int,
      .*.fd_total=int, .*.fd_used=int, .*.mem_alarm=bool, .*.mem_limit=int, .*.mem_used=int, .*.name=str,
      .*.os_pid=str, .*.processors=int, .*.running=bool, .*.type=str, .*.uptime=int]
- command: list users
  requests:
  - method: GET
    path: /api/users
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.limits.max-channels=int, .*.limits=dict, .*.name=str, .*.tags.*=str]
- command: list vhosts
  requests:
  - method: GET
    path: /api/vhosts
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.cluster_state.forebay@vm=str, .*.default_queue_type=str, .*.messages=int, .*.messages_ready=int,
      .*.messages_unacknowledged=int, .*.metadata.default_queue_type=str, .*.name=str, .*.tracing=bool]
- command: list permissions
  requests:
  - method: GET
    path: /api/permissions
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.configure=str, .*.read=str, .*.user=str, .*.vhost=str, .*.write=str]
- command: list connections
  requests:
  - method: GET
    path: /api/connections
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.channels=int, .*.client_properties.connection_name=str, .*.client_properties.product=str,
      .*.connected_at=int, .*.name=str, .*.node=str, .*.peer_host=str, .*.peer_port=int, .*.protocol=str,
      .*.ssl=bool, .*.state=str, .*.type=str, .*.user=str, .*.user_provided_name=str, .*.vhost=str]
- command: list user_connections --username guest
  requests:
  - method: GET
    path: /api/connections/username/guest
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.channels=int, .*.client_properties.connection_name=str, .*.client_properties.product=str,
      .*.connected_at=int, .*.name=str, .*.node=str, .*.peer_host=str, .*.peer_port=int, .*.protocol=str,
      .*.ssl=bool, .*.state=str, .*.type=str, .*.user=str, .*.user_provided_name=str, .*.vhost=str]
- command: list channels
  requests:
  - method: GET
    path: /api/channels
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.confirm=bool, .*.connection_details.connection_name=str, .*.connection_details.name=str,
      .*.connection_details.peer_host=str, .*.connection_details.peer_port=int, .*.consumer_count=int,
      .*.messages_unacknowledged=int, .*.messages_unconfirmed=int, .*.name=str, .*.node=str, .*.number=int,
      .*.prefetch_count=int, .*.state=str, .*.transactional=bool, .*.user=str, .*.vhost=str]
- command: list queues
  requests:
  - method: GET
    path: /api/queues/%2F
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.arguments=dict, .*.auto_delete=bool, .*.consumer_capacity=float, .*.consumer_utilisation=float,
      .*.consumers=int, .*.durable=bool, .*.effective_policy_definition.max-length=int, .*.exclusive=bool,
      .*.message_bytes=int, .*.message_bytes_ready=int, .*.message_bytes_unacknowledged=int, .*.message_stats.ack=int,
      .*.message_stats.ack_details.rate=float, .*.message_stats.deliver=int, .*.message_stats.deliver_details.rate=float,
      .*.message_stats.deliver_get=int, .*.message_stats.deliver_get_details.rate=float, .*.message_stats.get=int,
      .*.message_stats.get_details.rate=float, .*.message_stats.publish=int, .*.message_stats.publish_details.rate=float,
      .*.message_stats.redeliver=int, .*.message_stats.redeliver_details.rate=float, .*.messages=int,
      .*.messages_delayed=int, .*.messages_dlx=int, .*.messages_ready=int, .*.messages_unacknowledged=int,
      .*.name=str, .*.node=str, .*.operator_policy=NoneType, .*.policy=str, .*.state=str, .*.type=str,
      .*.vhost=str]
- command: list exchanges
  requests:
  - method: GET
    path: /api/exchanges/%2F
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.arguments=dict, .*.auto_delete=bool, .*.durable=bool, .*.internal=bool, .*.name=str, .*.type=str,
      .*.vhost=str]
- command: list bindings
  requests:
  - method: GET
    path: /api/bindings
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.arguments=dict, .*.destination=str, .*.destination_type=str, .*.properties_key=str, .*.routing_key=str,
      .*.source=str, .*.vhost=str]
- command: list consumers
  requests:
  - method: GET
    path: /api/consumers
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.ack_required=bool, .*.active=bool, .*.activity_status=str, .*.arguments=dict, .*.channel_details.connection_name=str,
      .*.channel_details.name=str, .*.channel_details.node=str, .*.channel_details.number=int, .*.channel_details.peer_host=str,
      .*.channel_details.peer_port=int, .*.channel_details.user=str, .*.consumer_tag=str, .*.consumer_timeout=int,
      .*.exclusive=bool, .*.prefetch_count=int, .*.queue.name=str, .*.queue.vhost=str]
- command: list policies
  requests:
  - method: GET
    path: /api/policies
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.apply-to=str, .*.definition.max-length=int, .*.name=str, .*.pattern=str, .*.priority=int,
      .*.vhost=str]
- command: list user_limits
  requests:
  - method: GET
    path: /api/user-limits
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.user=str, .*.value.max-channels=int]
- command: list feature_flags
  requests:
  - method: GET
    path: /api/feature-flags
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.desc=str, .*.doc_url=str, .*.name=str, .*.provided_by=str, .*.stability=str, .*.state=str]
- command: definitions export --stdout
  requests:
  - method: GET
    path: /api/definitions
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.bindings.*.arguments=dict, .bindings.*.destination=str, .bindings.*.destination_type=str,
      .bindings.*.routing_key=str, .bindings.*.source=str, .bindings.*.vhost=str, .exchanges=list, .parameters=list,
      .permissions.*.configure=str, .permissions.*.read=str, .permissions.*.user=str, .permissions.*.vhost=str,
      .permissions.*.write=str, .policies.*.apply-to=str, .policies.*.definition.max-length=int, .policies.*.name=str,
      .policies.*.pattern=str, .policies.*.priority=int, .policies.*.vhost=str, .product_name=str, .product_version=str,
      .queues.*.arguments=dict, .queues.*.auto_delete=bool, .queues.*.durable=bool, .queues.*.name=str,
      .queues.*.type=str, .queues.*.vhost=str, .topic_permissions=list, .users.*.limits.max-channels=int,
      .users.*.limits=dict, .users.*.name=str, .users.*.tags.*=str, .vhosts.*.default_queue_type=str,
      .vhosts.*.metadata.default_queue_type=str, .vhosts.*.name=str]
- command: list parameters
  requests:
  - method: GET
    path: /api/parameters
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [=list]
- command: list operator_policies
  requests:
  - method: GET
    path: /api/operator-policies
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [=list]
- command: list vhost_limits
  requests:
  - method: GET
    path: /api/vhost-limits/%2F
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [=list]
- command: list deprecated_features_in_use
  requests:
  - method: GET
    path: /api/deprecated-features/used
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [=list]
- command: health_check local_alarms
  requests:
  - method: GET
    path: /api/health/checks/local-alarms
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.status=str]
- command: health_check cluster_wide_alarms
  requests:
  - method: GET
    path: /api/health/checks/alarms
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.status=str]
- command: health_check node_is_quorum_critical
  requests:
  - method: GET
    path: /api/health/checks/node-is-quorum-critical
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.status=str]
- command: health_check port_listener --port PORT
  requests:
  - method: GET
    path: /api/health/checks/port-listener/PORT
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.port=int, .status=str]
- command: health_check protocol_listener --protocol amqp
  requests:
  - method: GET
    path: /api/health/checks/protocol-listener/amqp
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.protocols.*=str, .status=str]
- command: health_check port_listener --port 1
  requests:
  - method: GET
    path: /api/health/checks/port-listener/1
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 503
    fields: [.missing=int, .ports.*=int, .reason=str, .status=str]
- command: health_check protocol_listener --protocol stomp
  requests:
  - method: GET
    path: /api/health/checks/protocol-listener/stomp
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 503
    fields: [.missing.*=str, .protocols.*=str, .reason=str, .status=str]
- command: declare queue --name jobs --type quorum --durable true
  requests:
  - method: PUT
    path: /api/queues/%2F/jobs
    headers: {content-type: application/json, authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, content-length: '106',
      accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: '{"name":"jobs","durable":true,"auto_delete":false,"exclusive":false,"arguments":{"x-queue-type":"quorum"}}'
    status: 201
    fields: []
- command: declare exchange --name events --type topic
  requests:
  - method: PUT
    path: /api/exchanges/%2F/events
    headers: {content-type: application/json, authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, content-length: '66',
      accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: '{"type":"topic","durable":true,"auto_delete":false,"arguments":{}}'
    status: 201
    fields: []
- command: declare binding --source events --destination-type queue --destination jobs --routing-key a.#
  requests:
  - method: POST
    path: /api/bindings/%2F/e/events/q/jobs
    headers: {content-type: application/json, authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, content-length: '36',
      accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: '{"arguments":{},"routing_key":"a.#"}'
    status: 201
    fields: []
- command: list bindings
  requests:
  - method: GET
    path: /api/bindings
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.arguments=dict, .*.destination=str, .*.destination_type=str, .*.properties_key=str, .*.routing_key=str,
      .*.source=str, .*.vhost=str]
- command: delete binding --source events --destination-type queue --destination jobs --routing-key a.#
  requests:
  - method: GET
    path: /api/queues/%2F/jobs/bindings
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.arguments=dict, .*.destination=str, .*.destination_type=str, .*.properties_key=str, .*.routing_key=str,
      .*.source=str, .*.vhost=str]
  - method: DELETE
    path: /api/bindings/%2F/e/events/q/jobs/a%2E%2523
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 204
    fields: []
- command: purge queue --name jobs
  requests:
  - method: DELETE
    path: /api/queues/%2F/jobs/contents
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 204
    fields: []
- command: delete exchange --name events
  requests:
  - method: DELETE
    path: /api/exchanges/%2F/events
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 204
    fields: []
- command: delete queue --name jobs
  requests:
  - method: DELETE
    path: /api/queues/%2F/jobs
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 204
    fields: []
- command: list queues
  requests:
  - method: GET
    path: /api/queues/%2F
    headers: {authorization: Basic Z3Vlc3Q6Z3Vlc3Q=, accept: '*/*', user-agent: rabbitmqadmin 2.35.0}
    body: ''
    status: 200
    fields: [.*.arguments=dict, .*.auto_delete=bool, .*.consumer_capacity=float, .*.consumer_utilisation=float,
      .*.consumers=int, .*.durable=bool, .*.effective_policy_definition.max-length=int, .*.exclusive=bool,
      .*.message_bytes=int, .*.message_bytes_ready=int, .*.message_bytes_unacknowledged=int, .*.message_stats.ack=int,
      .*.message_stats.ack_details.rate=float, .*.message_stats.deliver=int, .*.message_stats.deliver_details.rate=float,
      .*.message_stats.deliver_get=int, .*.message_stats.deliver_get_details.rate=float, .*.message_stats.get=int,
      .*.message_stats.get_details.rate=float, .*.message_stats.publish=int, .*.message_stats.publish_details.rate=float,
      .*.message_stats.redeliver=int, .*.message_stats.redeliver_details.rate=float, .*.messages=int,
      .*.messages_delayed=int, .*.messages_dlx=int, .*.messages_ready=int, .*.messages_unacknowledged=int,
      .*.name=str, .*.node=str, .*.operator_policy=NoneType, .*.policy=str, .*.state=str, .*.type=str,
      .*.vhost=str]
