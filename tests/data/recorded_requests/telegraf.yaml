# Written by tests/support/peers/recorded_tool.py. Do not edit.
- command: gather
  requests:
  - method: GET
    path: /api/federation-links
    headers: {user-agent: Go-http-client/1.1, authorization: Basic bW9uaXRvcjptb25pdG9y, accept-encoding: gzip}
    body: ''
    status: 200
    fields: [=list]
  - method: GET
    path: /api/overview
    headers: {user-agent: Go-http-client/1.1, authorization: Basic bW9uaXRvcjptb25pdG9y, accept-encoding: gzip}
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
  - method: GET
    path: /api/exchanges
    headers: {user-agent: Go-http-client/1.1, authorization: Basic bW9uaXRvcjptb25pdG9y, accept-encoding: gzip}
    body: ''
    status: 200
    fields: [.*.arguments=dict, .*.auto_delete=bool, .*.durable=bool, .*.internal=bool, .*.name=str, .*.type=str,
      .*.vhost=str]
  - method: GET
    path: /api/nodes
    headers: {user-agent: Go-http-client/1.1, authorization: Basic bW9uaXRvcjptb25pdG9y, accept-encoding: gzip}
    body: ''
    status: 200
    fields: [.*.being_drained=bool, .*.disk_free=int, .*.disk_free_alarm=bool, .*.disk_free_limit=int,
      .*.fd_total=int, .*.fd_used=int, .*.mem_alarm=bool, .*.mem_limit=int, .*.mem_used=int, .*.name=str,
      .*.os_pid=str, .*.processors=int, .*.running=bool, .*.type=str, .*.uptime=int]
  - method: GET
    path: /api/queues
    headers: {user-agent: Go-http-client/1.1, authorization: Basic bW9uaXRvcjptb25pdG9y, accept-encoding: gzip}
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
  - method: GET
    path: /api/nodes/NODE/memory
    headers: {user-agent: Go-http-client/1.1, authorization: Basic bW9uaXRvcjptb25pdG9y, accept-encoding: gzip}
    body: ''
    status: 200
    fields: [.memory.strategy=str, .memory.total.rss=int]
