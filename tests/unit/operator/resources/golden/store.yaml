apiVersion: v1
kind: ServiceAccount
metadata:
  name: shop-store
  namespace: news
  labels:
    app.kubernetes.io/name: store
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Store
    name: shop
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
automountServiceAccountToken: false
---
apiVersion: v1
kind: Service
metadata:
  name: shop-store
  namespace: news
  labels:
    app.kubernetes.io/name: store
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Store
    name: shop
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: store
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: shop
  ports:
  - name: grpc
    port: 7672
    protocol: TCP
    targetPort: grpc
    appProtocol: tls
  - name: health
    port: 9672
    protocol: TCP
    targetPort: health
    appProtocol: http
---
apiVersion: v1
kind: Service
metadata:
  name: shop-store-pods
  namespace: news
  labels:
    app.kubernetes.io/name: store
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Store
    name: shop
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: store
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: shop
  ports:
  - name: grpc
    port: 7672
    protocol: TCP
    targetPort: grpc
    appProtocol: tls
  clusterIP: None
  publishNotReadyAddresses: true
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: shop-store
  namespace: news
  labels:
    app.kubernetes.io/name: store
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Store
    name: shop
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: store
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: shop
  policyTypes:
  - Ingress
  ingress:
  - ports:
    - port: 7672
      protocol: TCP
    from:
    - podSelector: {}
  - ports:
    - port: 9672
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
  name: shop-store
  namespace: news
  labels:
    app.kubernetes.io/name: store
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Store
    name: shop
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: store
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: shop
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shop-store
  namespace: news
  labels:
    app.kubernetes.io/name: store
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Store
    name: shop
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  replicas: 1
  serviceName: shop-store-pods
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: store
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: shop
  template:
    metadata:
      labels:
        app.kubernetes.io/name: store
        app.kubernetes.io/part-of: forebay
        app.kubernetes.io/instance: shop
        app.kubernetes.io/managed-by: forebay-operator
        forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
      annotations:
        forebay.dev/index: memory
        forebay.dev/mirrored: 'false'
    spec:
      containers:
      - name: store
        image: forebay.example/service:1.0
        imagePullPolicy: IfNotPresent
        command:
        - forebay
        - serve
        - store
        - --config
        - /etc/forebay/config
        - --name
        - news/shop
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
        - name: config-parts
          mountPath: /etc/forebay/config-parts
          readOnly: true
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
          containerPort: 7672
          protocol: TCP
        - name: health
          containerPort: 9672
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
          secretName: shop-store-config
          defaultMode: 288
      - name: tls
        secret:
          secretName: shop-store-tls
          defaultMode: 288
      - name: config-parts
        projected:
          sources:
          - secret:
              name: shop-store-config-0
              optional: true
          - secret:
              name: shop-store-config-1
              optional: true
          - secret:
              name: shop-store-config-2
              optional: true
          - secret:
              name: shop-store-config-3
              optional: true
          - secret:
              name: shop-store-config-4
              optional: true
          - secret:
              name: shop-store-config-5
              optional: true
          - secret:
              name: shop-store-config-6
              optional: true
          - secret:
              name: shop-store-config-7
              optional: true
          - secret:
              name: shop-store-config-8
              optional: true
          - secret:
              name: shop-store-config-9
              optional: true
          - secret:
              name: shop-store-config-10
              optional: true
          - secret:
              name: shop-store-config-11
              optional: true
          - secret:
              name: shop-store-config-12
              optional: true
          - secret:
              name: shop-store-config-13
              optional: true
          - secret:
              name: shop-store-config-14
              optional: true
          - secret:
              name: shop-store-config-15
              optional: true
          - secret:
              name: shop-store-config-16
              optional: true
          - secret:
              name: shop-store-config-17
              optional: true
          - secret:
              name: shop-store-config-18
              optional: true
          - secret:
              name: shop-store-config-19
              optional: true
          - secret:
              name: shop-store-config-20
              optional: true
          - secret:
              name: shop-store-config-21
              optional: true
          - secret:
              name: shop-store-config-22
              optional: true
          - secret:
              name: shop-store-config-23
              optional: true
          - secret:
              name: shop-store-config-24
              optional: true
          - secret:
              name: shop-store-config-25
              optional: true
          - secret:
              name: shop-store-config-26
              optional: true
          - secret:
              name: shop-store-config-27
              optional: true
          - secret:
              name: shop-store-config-28
              optional: true
          - secret:
              name: shop-store-config-29
              optional: true
          - secret:
              name: shop-store-config-30
              optional: true
          - secret:
              name: shop-store-config-31
              optional: true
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
      serviceAccountName: shop-store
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
  name: shop-store
  namespace: news
  labels:
    app.kubernetes.io/name: store
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: shop
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Store
    name: shop
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: store
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: shop
      app.kubernetes.io/managed-by: forebay-operator
      forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  endpoints:
  - port: health
    path: /metrics
