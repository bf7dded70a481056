apiVersion: v1
kind: ServiceAccount
metadata:
  name: hub-outfeed
  namespace: news
  labels:
    app.kubernetes.io/name: outfeed
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: hub
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Outfeed
    name: hub
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
automountServiceAccountToken: false
---
apiVersion: v1
kind: Service
metadata:
  name: hub-outfeed
  namespace: news
  labels:
    app.kubernetes.io/name: outfeed
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: hub
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Outfeed
    name: hub
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: outfeed
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: hub
  ports:
  - name: grpc
    port: 7119
    protocol: TCP
    targetPort: grpc
    appProtocol: tls
  - name: nntp
    port: 1119
    protocol: TCP
    targetPort: nntp
    appProtocol: tcp
  - name: health
    port: 9119
    protocol: TCP
    targetPort: health
    appProtocol: http
---
apiVersion: v1
kind: Service
metadata:
  name: hub-outfeed-pods
  namespace: news
  labels:
    app.kubernetes.io/name: outfeed
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: hub
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Outfeed
    name: hub
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: outfeed
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: hub
  ports:
  - name: grpc
    port: 7119
    protocol: TCP
    targetPort: grpc
    appProtocol: tls
  clusterIP: None
  publishNotReadyAddresses: true
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: hub-outfeed
  namespace: news
  labels:
    app.kubernetes.io/name: outfeed
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: hub
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Outfeed
    name: hub
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: outfeed
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: hub
  policyTypes:
  - Ingress
  ingress:
  - ports:
    - port: 7119
      protocol: TCP
    from:
    - podSelector: {}
  - ports:
    - port: 1119
      protocol: TCP
    from:
    - podSelector: {}
  - ports:
    - port: 9119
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
  name: hub-outfeed
  namespace: news
  labels:
    app.kubernetes.io/name: outfeed
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: hub
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Outfeed
    name: hub
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: outfeed
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: hub
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: hub-outfeed
  namespace: news
  labels:
    app.kubernetes.io/name: outfeed
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: hub
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Outfeed
    name: hub
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  replicas: 1
  serviceName: hub-outfeed-pods
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: outfeed
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: hub
  template:
    metadata:
      labels:
        app.kubernetes.io/name: outfeed
        app.kubernetes.io/part-of: forebay
        app.kubernetes.io/instance: hub
        app.kubernetes.io/managed-by: forebay-operator
        forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
      annotations:
        forebay.dev/spill: '0123'
    spec:
      containers:
      - name: outfeed
        image: forebay.example/service:1.0
        imagePullPolicy: IfNotPresent
        command:
        - forebay
        - serve
        - outfeed
        - --config
        - /etc/forebay/config
        - --name
        - news/hub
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
          containerPort: 7119
          protocol: TCP
        - name: nntp
          containerPort: 1119
          protocol: TCP
        - name: health
          containerPort: 9119
          protocol: TCP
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
          secretName: hub-outfeed-config
          defaultMode: 288
      - name: tls
        secret:
          secretName: hub-outfeed-tls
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
      serviceAccountName: hub-outfeed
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
          storage: 20Gi
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: hub-outfeed
  namespace: news
  labels:
    app.kubernetes.io/name: outfeed
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: hub
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Outfeed
    name: hub
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: outfeed
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: hub
      app.kubernetes.io/managed-by: forebay-operator
      forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  endpoints:
  - port: health
    path: /metrics
