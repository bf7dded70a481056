apiVersion: v1
kind: ServiceAccount
metadata:
  name: press-conduitnode
  namespace: news
  labels:
    app.kubernetes.io/name: conduitnode
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: press
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: ConduitNode
    name: press
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
automountServiceAccountToken: false
---
apiVersion: v1
kind: Service
metadata:
  name: press-conduitnode
  namespace: news
  labels:
    app.kubernetes.io/name: conduitnode
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: press
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: ConduitNode
    name: press
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: conduitnode
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: press
  ports:
  - name: grpc
    port: 7449
    protocol: TCP
    targetPort: grpc
    appProtocol: tls
  - name: health
    port: 9449
    protocol: TCP
    targetPort: health
    appProtocol: http
---
apiVersion: v1
kind: Service
metadata:
  name: press-conduitnode-pods
  namespace: news
  labels:
    app.kubernetes.io/name: conduitnode
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: press
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: ConduitNode
    name: press
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: conduitnode
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: press
  ports:
  - name: grpc
    port: 7449
    protocol: TCP
    targetPort: grpc
    appProtocol: tls
  clusterIP: None
  publishNotReadyAddresses: true
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: press-conduitnode
  namespace: news
  labels:
    app.kubernetes.io/name: conduitnode
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: press
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: ConduitNode
    name: press
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: conduitnode
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: press
  policyTypes:
  - Ingress
  ingress:
  - ports:
    - port: 7449
      protocol: TCP
    from:
    - podSelector: {}
  - ports:
    - port: 7448
      protocol: UDP
    from:
    - podSelector: {}
  - ports:
    - port: 7448
      protocol: TCP
    from:
    - podSelector: {}
  - ports:
    - port: 7447
      protocol: UDP
    from:
    - podSelector: {}
  - ports:
    - port: 9449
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
  name: press-conduitnode
  namespace: news
  labels:
    app.kubernetes.io/name: conduitnode
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: press
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: ConduitNode
    name: press
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: conduitnode
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: press
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: press-conduitnode
  namespace: news
  labels:
    app.kubernetes.io/name: conduitnode
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: press
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: ConduitNode
    name: press
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  replicas: 2
  serviceName: press-conduitnode-pods
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: conduitnode
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: press
  template:
    metadata:
      labels:
        app.kubernetes.io/name: conduitnode
        app.kubernetes.io/part-of: forebay
        app.kubernetes.io/instance: press
        app.kubernetes.io/managed-by: forebay-operator
        forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
      annotations:
        forebay.dev/node: d5b8d6015e04a083326ee5bdca2a6019
        forebay.dev/spill: '0123'
    spec:
      containers:
      - name: conduitnode
        image: forebay.example/service:1.0
        imagePullPolicy: IfNotPresent
        command:
        - forebay
        - serve
        - conduitnode
        - --config
        - /etc/forebay/config
        - --name
        - news/press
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
          containerPort: 7449
          protocol: TCP
        - name: udp
          containerPort: 7448
          protocol: UDP
        - name: tcp
          containerPort: 7448
          protocol: TCP
        - name: multicast
          containerPort: 7447
          protocol: UDP
        - name: health
          containerPort: 9449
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
          secretName: press-conduitnode-config
          defaultMode: 288
      - name: tls
        secret:
          secretName: press-conduitnode-tls
          defaultMode: 288
      - name: data
        emptyDir:
          sizeLimit: 64Mi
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
      serviceAccountName: press-conduitnode
      terminationGracePeriodSeconds: 45
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: press-conduitnode
  namespace: news
  labels:
    app.kubernetes.io/name: conduitnode
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: press
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: ConduitNode
    name: press
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: conduitnode
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: press
      app.kubernetes.io/managed-by: forebay-operator
      forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  endpoints:
  - port: health
    path: /metrics
---
apiVersion: v1
kind: Service
metadata:
  name: press-conduit-0
  namespace: news
  labels:
    app.kubernetes.io/name: conduitnode
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: press
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: ConduitNode
    name: press
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: conduitnode
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: press
    statefulset.kubernetes.io/pod-name: press-conduitnode-0
  ports:
  - name: udp
    port: 7448
    protocol: UDP
    targetPort: udp
  - name: tcp
    port: 7448
    protocol: TCP
    targetPort: tcp
    appProtocol: tcp
  ipFamilyPolicy: PreferDualStack
---
apiVersion: v1
kind: Service
metadata:
  name: press-conduit-1
  namespace: news
  labels:
    app.kubernetes.io/name: conduitnode
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: press
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: ConduitNode
    name: press
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  type: ClusterIP
  selector:
    app.kubernetes.io/name: conduitnode
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: press
    statefulset.kubernetes.io/pod-name: press-conduitnode-1
  ports:
  - name: udp
    port: 7448
    protocol: UDP
    targetPort: udp
  - name: tcp
    port: 7448
    protocol: TCP
    targetPort: tcp
    appProtocol: tcp
  ipFamilyPolicy: PreferDualStack
