# What to alert about, and what to do then. Expressions use the metrics of services and operator alone.
groups:
  - name: forebay-services
    rules:
      - alert: ForebayServiceNotReady
        expr: forebay_ready == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} takes no requests for 5 minutes."
          runbook: >-
            A service is ready as soon as its own disk is read, whatever Redis and its peers do. Look at
            `kubectl logs` of the pod, and at the conditions of its resource by `kubectl describe`.
      - alert: ForebayServiceDegraded
        expr: forebay_degraded{reason!~"SpillUnavailable|FeedLogFull|DiskFull|MemoryAlarm|DiskAlarm|QueueCrashed|ForwarderDisabled|MessagesLost|DataMissing|SpillDataLost"} == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} does without something: {{ $labels.reason }}."
          runbook: >-
            `/readyz` on the health port and the condition Degraded of the resource tell what and why. Damage: records on
            disk were set aside; look at the disk. CertificatesUnreadable: the last good ones are in use; look at the Secret.
            NotConfigured: the configuration was refused; the condition Ready has the field. DeletionHeld: wait, bodies are
            compared with what Redis owes. SnapshotFailed: the volume is full or broken; a restart would forget peers.
            NotListening: the port of a tracker is taken; free it, or choose another. DetachedData: reattach or purge it with
            `kubectl forebay detached` before its retention ends.
      - alert: ForebayDataLost
        expr: forebay_degraded{reason=~"MessagesLost|DataMissing|SpillDataLost"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} has lost data: {{ $labels.reason }}."
          runbook: >-
            The Degraded condition and the log name what is affected. Check the volume or Redis, then restore a backup or
            publish the messages again.
      - alert: ForebaySpillUnavailable
        expr: forebay_spill_available == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} can't use its Redis for 5 minutes."
          runbook: >-
            Nothing is lost: what peers can't take now stays in the feed log, up to spec.storage.logLimit, and jobs of an
            Announcer stay in memory. Bring Redis back; all of it moves over by itself. The condition Degraded tells what is wrong with a Redis that answers.
      - alert: ForebaySpillFull
        expr: forebay_spill_full == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The Redis of {{ $labels.namespace }}/{{ $labels.pod }} is full."
          runbook: >-
            Raise spec.managed.memory of the Spill (or maxmemory of your own Redis), bring the slow peer back, or set
            spec.backlog.maxBytes of the Peerfeed that fills it.
      - alert: ForebayFeedLogNearlyFull
        expr: forebay_outfeed_log_backlog_bytes / forebay_outfeed_log_limit_bytes > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The feed log of {{ $labels.namespace }}/{{ $labels.pod }} is full to {{ $value | humanizePercentage }}."
          runbook: >-
            At spec.storage.logLimit nothing is taken in any more. As a rule Redis is away or full: see to it first. If the
            volume has room, raise the limit.
      - alert: ForebayFeedLogFull
        expr: forebay_degraded{reason="FeedLogFull"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} takes nothing in: its feed log is full."
          runbook: >-
            Senders keep their articles. Bring Redis back, or make room on it; or raise spec.storage.logLimit, if the volume
            has room.
      - alert: ForebayDiskFills
        expr: predict_linear(forebay_outfeed_disk_free_bytes[6h], 24 * 3600) < 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.namespace }}/{{ $labels.pod }} will be full within a day."
          runbook: >-
            A peer that is away or too slow holds bodies: see its backlog. Bring it back, limit it by spec.backlog.maxAge or
            maxBytes of its Peerfeed, or raise spec.storage.size.
      - alert: ForebayDiskFull
        expr: forebay_degraded{reason="DiskFull"} == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} takes nothing in: its disk is full."
          runbook: >-
            Raise spec.storage.size (the storage class has to allow it). Sending goes on and frees space: a peer that is away
            for long holds most of it, so bring it back, or limit its backlog by spec.backlog.maxAge or maxBytes.
      - alert: ForebayCertificateExpires
        expr: forebay_certificate_expiry_timestamp_seconds - time() < 14 * 24 * 3600
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.namespace }}/{{ $labels.pod }} ends in {{ $value | humanizeDuration }}."
          runbook: >-
            The operator renews its own certificates 30 days before they end: see that it runs and what it logs. A Secret of
            your own (spec.tls.secretRef) is renewed by whoever makes it, as cert-manager.
  - name: forebay-peers
    rules:
      - alert: ForebayPeerNotConnected
        expr: >-
          forebay_outfeed_connections == 0 and forebay_outfeed_queued > 0
          unless on (namespace, pod, peer) forebay_outfeed_peer_state{state="paused"} == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} has articles for {{ $labels.peer }} and no connection."
          runbook: >-
            `kubectl forebay peers` shows the last error and the next attempt; `kubectl describe peerfeed` the conditions
            Connected and AuthFailed. Articles are kept until the peer is back.
      - alert: ForebayPeerLoginRefused
        expr: forebay_outfeed_peer_error{reason="AUTH_FAILED"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.peer }} refuses the login of {{ $labels.namespace }}/{{ $labels.pod }}."
          runbook: >-
            Mend spec.auth of the Peerfeed, or the password in its Secret: the next connection uses it, and no pod is
            restarted. `kubectl describe peerfeed` has the peer's words below AuthFailed.
      - alert: ForebayPeerNotSecured
        expr: forebay_outfeed_peer_error{reason="TLS_FAILED"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The connection of {{ $labels.namespace }}/{{ $labels.pod }} to {{ $labels.peer }} can't be secured."
          runbook: >-
            `kubectl describe peerfeed` has the reason. A certificate that is out of date is the peer's to renew; one of another
            authority needs spec.tls.authoritiesFrom of the Peerfeed, one for another name spec.tls.serverName. A peer without
            STARTTLS may want spec.tls.mode implicit and port 563. Nothing goes in clear meanwhile; articles wait.
      - alert: ForebayBacklogGrows
        expr: forebay_outfeed_queued > 1000 and deriv(forebay_outfeed_queued[1h]) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The backlog of {{ $labels.peer }} grows for an hour: {{ $value | humanize }} articles."
          runbook: >-
            The peer is away or too slow. If it is connected, raise spec.connections.max or spec.window of its Peerfeed, or
            give it less (spec.groups, maxSize, hashfeed). Limits are spec.backlog.maxBytes and maxAge.
      - alert: ForebayOldestArticleWaits
        expr: >-
          max by (namespace, pod, peer) (forebay_outfeed_oldest_age_seconds{place!="log"}) > 6 * 3600
          unless on (namespace, pod, peer) forebay_outfeed_peer_state{state="paused"} == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "An article for {{ $labels.peer }} has waited for {{ $value | humanizeDuration }}."
          runbook: >-
            `forebay outfeed top` has the age, `/status` of the pod where it waits: backlog, the peer is away or too slow;
            deferred, it puts articles off again and again, and `forebay outfeed refusals` has its words.
            spec.deferral.maxAge of the Peerfeed ends that, spec.backlog.maxAge limits the rest.
      - alert: ForebayRejectionsJump
        expr: >-
          rate(forebay_outfeed_rejected_total[10m]) > 0.05
          and rate(forebay_outfeed_rejected_total[10m])
          > 0.05 * (rate(forebay_outfeed_rejected_total[10m]) + rate(forebay_outfeed_accepted_total[10m]))
          and (rate(forebay_outfeed_rejected_total[10m])
          / (rate(forebay_outfeed_rejected_total[10m]) + rate(forebay_outfeed_accepted_total[10m])))
          > 3 * ((rate(forebay_outfeed_rejected_total[1h] offset 1h)
          / (rate(forebay_outfeed_rejected_total[1h] offset 1h) + rate(forebay_outfeed_accepted_total[1h] offset 1h))) >= 0
          or 0 * rate(forebay_outfeed_rejected_total[10m]))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.peer }} rejects {{ $value | humanize }} articles a second of {{ $labels.namespace }}/{{ $labels.pod }}."
          runbook: >-
            Three times the share of the hour before last, and more than one in twenty. `forebay outfeed refusals` has the words of
            the peer: as a rule a limit on sizes or groups that changed there. Give it less (spec.maxSize, spec.groups,
            spec.articleTypes), so that nothing is sent in vain.
      - alert: ForebayDeadLetters
        expr: increase(forebay_outfeed_dead_lettered_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanize }} articles for {{ $labels.peer }} were given up within an hour."
          runbook: >-
            `forebay outfeed dead-letters` shows them with the peer's words; `forebay outfeed replay` queues them again once
            the peer is mended.
      - alert: ForebayArticlesDropped
        expr: increase(forebay_outfeed_dropped_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanize }} articles for {{ $labels.peer }} were dropped: {{ $labels.reason }}."
          runbook: >-
            A limit of spec.backlog did it, or a body is gone. Raise the limit, or bring the peer back earlier.
  - name: forebay-stores
    rules:
      - alert: ForebayStoreBlocked
        expr: forebay_store_alarm == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} lets publishers wait: its {{ $labels.kind }} alarm is raised."
          runbook: >-
            Nothing is lost, and consumers go on. memory: consume more, or raise spec.memory.limit. disk: consume or purge what
            is not needed, or raise spec.storage.size. `forebay store status` has the figures; it ends by itself.
      - alert: ForebayStoreDiskFills
        expr: predict_linear(forebay_store_disk_free_bytes[6h], 24 * 3600) < forebay_store_disk_limit_bytes
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.namespace }}/{{ $labels.pod }} will be so full within a day that publishers wait."
          runbook: >-
            A queue that is not consumed fast enough holds most of it: see `forebay store queues`. Add consumers, limit it by
            spec.maxLengthBytes or spec.ttl of its StoreQueue, or raise spec.storage.size.
      - alert: ForebayStoreQueueCrashed
        expr: forebay_store_queue_state{state="crashed"} == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "Queue {{ $labels.queue }} of {{ $labels.namespace }}/{{ $labels.pod }} crashes again and again."
          runbook: >-
            It is started again and again; all other queues work. `forebay store queue` tells why, and the log of the pod has
            the whole cause. Its messages stay on disk meanwhile.
      - alert: ForebayStoreQueueNotConsumed
        expr: forebay_store_messages_ready > 0 and forebay_store_consumers == 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Queue {{ $labels.queue }} of {{ $labels.namespace }}/{{ $labels.pod }} has messages and no consumer."
          runbook: >-
            Start its consumers, or see what they log. Where nobody is to consume for long, as from dead letters, limit the
            queue by spec.ttl or spec.maxLength of its StoreQueue.
      - alert: ForebayStoreBacklogGrows
        expr: forebay_store_messages_ready > 10000 and deriv(forebay_store_messages_ready[1h]) > 0
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "Queue {{ $labels.queue }} of {{ $labels.namespace }}/{{ $labels.pod }} grows: {{ $value }} are ready."
          runbook: >-
            Consumers are too slow: the metric forebay_store_consumer_capacity below 1 says that they, not the store, hold it
            up. Add some, or raise their prefetch.
      - alert: ForebayStoreRefuses
        expr: increase(forebay_store_messages_refused_total[15m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Queue {{ $labels.queue }} of {{ $labels.namespace }}/{{ $labels.pod }} is full and refuses messages."
          runbook: >-
            Publishers are told by the outcome REFUSED. Consume faster, raise spec.maxLength or maxLengthBytes of the
            StoreQueue, or let the oldest go by spec.overflow DropHead.
      - alert: ForebayStoreDeliveredTooOften
        expr: increase(forebay_store_messages_delivery_limited_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "Queue {{ $labels.queue }} of {{ $labels.namespace }}/{{ $labels.pod }} gives up messages: they fail each time."
          runbook: >-
            Consumers requeue them, or end before they acknowledge, spec.deliveryLimit times. They are at the address of
            spec.deadLetter, with their history: `forebay store browse` shows them.
  - name: forebay-announcers
    rules:
      - alert: ForebayForwarderDisabled
        expr: forebay_announcer_forwarder_status{status="disabled"} == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} passes nothing on to {{ $labels.forwarder }}: it is disabled."
          runbook: >-
            `kubectl describe forwarder` tells why, below the condition Disabled. Mend its spec, or enable it as it is by
            `kubectl forebay forwarders ANNOUNCER --enable FORWARDER`; remove it where the tracker is gone for good.
      - alert: ForebayAnnounceQueueLong
        expr: forebay_announcer_queue_fill_pct > 80
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The job queue of {{ $labels.namespace }}/{{ $labels.pod }} is full to {{ $value }} %."
          runbook: >-
            First announces of clients are limited to a rate meanwhile. Slow trackers hold the workers: see the mean times in
            `kubectl get forwarders -o wide`, and pause those or shorten their spec.timeout. Else raise spec.forwarding.workers
            and maxWorkers of the Announcer.
      - alert: ForebayAnnouncesNotPassedOn
        expr: >-
          increase(forebay_announcer_queue_dropped_full_total[15m])
          + increase(forebay_announcer_queue_refused_full_total[15m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} has no room for jobs: trackers miss announces."
          runbook: >-
            Clients get their answers all the same. Raise spec.forwarding.workers and queueSize of the Announcer, or let jobs
            wait on its Spill by spec.forwarding.overflow spill.
  - name: forebay-routers
    rules:
      - alert: ForebayRouterLinkDown
        expr: min by (namespace, link) (forebay_router_link_up{link!~"peer .*"}) == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A Router in {{ $labels.namespace }} does not reach the other domain by its link {{ $labels.link }}."
          runbook: >-
            Messages take another way where there is one; else their senders get skal-drop-no-network. `kubectl describe
            routerlink` tells why, below the condition LinkDown: as a rule an address, a certificate or a NetworkPolicy.
      - alert: ForebayRouterPeerUnlinked
        expr: forebay_router_link_up{link=~"peer .*"} == 0
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} is not linked to {{ $labels.link }}, of its own domain."
          runbook: >-
            Threads of one do not reach those of the other. The condition Degraded of the Router tells why, and the log of
            both pods. Where the other pod does not run, `kubectl describe pod` tells why.
      - alert: ForebayRouterStalled
        expr: forebay_router_stalled > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value }} processes or routers read too slowly from {{ $labels.namespace }}/{{ $labels.pod }}."
          runbook: >-
            Who sends to their threads waits; nothing is lost. `forebay router threads --routers` tells for which processes most waits:
            start them again where they hang, or divide their work among more threads and processes.
      - alert: ForebayRouterDropsMessages
        expr: sum by (namespace, pod, notice) (increase(forebay_router_dropped_total[15m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} drops messages: {{ $labels.notice }}."
          runbook: >-
            Senders are told, where they asked for it. skal-drop-no-recipient: no thread has the name, so see whether its
            process runs. skal-drop-no-network: no way to the domain is up. `forebay router trace` shows who sends them.
  - name: forebay-conduits
    rules:
      - alert: ForebayConduitRefusesSamples
        expr: >-
          sum by (namespace, pod, outcome) (
          increase(forebay_conduit_published_total{outcome!="accepted"}[15m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Samples that clients publish to {{ $labels.namespace }}/{{ $labels.pod }} go nowhere: {{ $labels.outcome }}."
          runbook: >-
            A window is full, so a peer takes samples too slowly, or is gone and its lease lasts. `forebay conduit peers` tells
            which has not acknowledged most. Mend it, or raise spec.conduits[].window; let samples wait in a Spill, or publish
            less. Clients that publish are told of each sample.
      - alert: ForebayConduitReaderTooSlow
        expr: sum by (namespace, pod) (increase(forebay_conduit_missed_total[15m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Clients of {{ $labels.namespace }}/{{ $labels.pod }} read too slowly, and miss samples."
          runbook: >-
            Divide what they read among more clients, narrow their patterns, or have their subscribers hold samples back with
            their senders.
      - alert: ForebayConduitDatagramsNotLetIn
        expr: sum by (namespace, pod, reason) (increase(forebay_conduit_refused_datagrams_total[15m])) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} lets datagrams not in: {{ $labels.reason }}."
          runbook: >-
            A peer has no key or another one, or a clock that is wrong; or somebody tries. Compare spec.authentication with what
            the peers have, the order of keys too, and their clocks with the nodes'.
  - name: forebay-operator
    rules:
      - alert: ForebayReconcileErrors
        expr: sum by (namespace, kind) (increase(forebay_operator_reconciles_total{outcome="error"}[15m])) > 3
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "The operator in {{ $labels.namespace }} fails again and again to bring about a {{ $labels.kind }}."
          runbook: >-
            Services go on as they are; changes do not arrive. The operator's log has the error and the resource. 403 means a
            missing right, as after an upgrade of the image alone: upgrade the chart.
      - alert: ForebayCompactionFails
        expr: >-
          sum by (namespace, compaction) (
          increase(forebay_operator_compaction_runs_total{state=~"Failed|DeadlineExceeded"}[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: "A run of the Compaction {{ $labels.compaction }} failed after all its tries."
          runbook: >-
            Nothing is lost by it: what it did not do is as it was. `kubectl describe compaction` has the cause below Degraded,
            and what was left undone in status.lastRun.failures; the log of the driver has the rest.
      - alert: ForebayOperatorBehind
        expr: max by (namespace, kind) (forebay_operator_queue_age_seconds) > 120
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The operator in {{ $labels.namespace }} is {{ $value | humanizeDuration }} behind with a {{ $labels.kind }}."
          runbook: >-
            It is short of CPU, or the API server is slow: look at the dashboard of the operator, and at its limits
            (value operator.resources).
