apiVersion: v1
kind: ServiceAccount
metadata:
  name: swarm-announcer
  namespace: news
  labels:
    app.kubernetes.io/name: announcer
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: swarm
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Announcer
    name: swarm
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
automountServiceAccountToken: false
---
apiVersion: v1
kind: Service
metadata:
  name: swarm-announcer
  namespace: news
  labels:
    app.kubernetes.io/name: announcer
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: swarm
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Announcer
    name: swarm
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: announcer
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: swarm
  ports:
  - name: grpc
    port: 7969
    protocol: TCP
    targetPort: grpc
    appProtocol: tls
  - name: health
    port: 9969
    protocol: TCP
    targetPort: health
    appProtocol: http
---
apiVersion: v1
kind: Service
metadata:
  name: swarm-announcer-pods
  namespace: news
  labels:
    app.kubernetes.io/name: announcer
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: swarm
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Announcer
    name: swarm
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: announcer
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: swarm
  ports:
  - name: grpc
    port: 7969
    protocol: TCP
    targetPort: grpc
    appProtocol: tls
  clusterIP: None
  publishNotReadyAddresses: true
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: swarm-announcer
  namespace: news
  labels:
    app.kubernetes.io/name: announcer
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: swarm
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Announcer
    name: swarm
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: announcer
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: swarm
  policyTypes:
  - Ingress
  ingress:
  - ports:
    - port: 7969
      protocol: TCP
    from:
    - podSelector: {}
  - ports:
    - port: 6969
      protocol: TCP
    from:
    - podSelector: {}
  - ports:
    - port: 6969
      protocol: UDP
    from:
    - podSelector: {}
  - ports:
    - port: 9969
      protocol: TCP
    from:
    - podSelector: {}
    - namespaceSelector:
        matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: In
          values:
          - monitoring
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: swarm-announcer
  namespace: news
  labels:
    app.kubernetes.io/name: announcer
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: swarm
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Announcer
    name: swarm
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: announcer
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: swarm
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: swarm-announcer
  namespace: news
  labels:
    app.kubernetes.io/name: announcer
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: swarm
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Announcer
    name: swarm
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  replicas: 1
  serviceName: swarm-announcer-pods
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: announcer
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: swarm
  template:
    metadata:
      labels:
        app.kubernetes.io/name: announcer
        app.kubernetes.io/part-of: forebay
        app.kubernetes.io/instance: swarm
        app.kubernetes.io/managed-by: forebay-operator
        forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
      annotations:
        forebay.dev/spill: '0123'
    spec:
      containers:
      - name: announcer
        image: forebay.example/service:1.0
        imagePullPolicy: IfNotPresent
        command:
        - forebay
        - serve
        - announcer
        - --config
        - /etc/forebay/config
        - --name
        - news/swarm
        - --data
        - /var/lib/forebay
        - --tls
        - /etc/forebay/tls
        - --operator
        - operator.forebay
        - --drain-endpoints
        - '3'
        volumeMounts:
        - name: config
          mountPath: /etc/forebay/config
          readOnly: true
        - name: tls
          mountPath: /etc/forebay/tls
          readOnly: true
        - name: data
          mountPath: /var/lib/forebay
        - name: tmp
          mountPath: /tmp
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        ports:
        - name: grpc
          containerPort: 7969
          protocol: TCP
        - name: http
          containerPort: 6969
          protocol: TCP
        - name: udp
          containerPort: 6969
          protocol: UDP
        - name: health
          containerPort: 9969
          protocol: TCP
        resources:
          requests:
            memory: 1Gi
          limits:
            memory: 1Gi
        startupProbe:
          httpGet:
            path: /healthz
            port: health
            scheme: HTTP
          periodSeconds: 2
          failureThreshold: 300
          timeoutSeconds: 5
        livenessProbe:
          httpGet:
            path: /healthz
            port: health
            scheme: HTTP
          periodSeconds: 10
          failureThreshold: 3
          timeoutSeconds: 5
        readinessProbe:
          httpGet:
            path: /readyz
            port: health
            scheme: HTTP
          periodSeconds: 5
          failureThreshold: 2
          timeoutSeconds: 5
      volumes:
      - name: config
        secret:
          secretName: swarm-announcer-config
          defaultMode: 288
      - name: tls
        secret:
          secretName: swarm-announcer-tls
          defaultMode: 288
      - name: tmp
        emptyDir:
          sizeLimit: 64Mi
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      automountServiceAccountToken: false
      enableServiceLinks: false
      serviceAccountName: swarm-announcer
      terminationGracePeriodSeconds: 45
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 1Gi
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: swarm-announcer
  namespace: news
  labels:
    app.kubernetes.io/name: announcer
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: swarm
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Announcer
    name: swarm
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: announcer
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: swarm
      app.kubernetes.io/managed-by: forebay-operator
      forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  endpoints:
  - port: health
    path: /metrics
---
apiVersion: v1
kind: Service
metadata:
  name: swarm-announce
  namespace: news
  labels:
    app.kubernetes.io/name: announcer
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: swarm
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Announcer
    name: swarm
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: announcer
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: swarm
  ports:
  - name: http
    port: 6969
    protocol: TCP
    targetPort: http
    appProtocol: http
  - name: udp
    port: 6969
    protocol: UDP
    targetPort: udp
  ipFamilyPolicy: PreferDualStack
