apiVersion: batch/v1
kind: Job
metadata:
  name: purge-7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11-e4a9e4d8
  namespace: news
  labels:
    app.kubernetes.io/name: purge
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: main
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Spill
    name: main
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
spec:
  backoffLimit: 4
  activeDeadlineSeconds: 900
  ttlSecondsAfterFinished: 600
  podFailurePolicy:
    rules:
    - action: Ignore
      onPodConditions:
      - type: DisruptionTarget
        status: 'True'
  template:
    metadata:
      labels:
        app.kubernetes.io/name: purge
        app.kubernetes.io/part-of: forebay
        app.kubernetes.io/instance: main
        app.kubernetes.io/managed-by: forebay-operator
        forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    spec:
      containers:
      - name: purge
        image: forebay.example/service:1.0
        imagePullPolicy: IfNotPresent
        command:
        - forebay
        - spill
        - purge
        - outfeed
        - 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
        - --yes
        - --url-file
        - /etc/forebay/spill/url
        volumeMounts:
        - name: spill
          mountPath: /etc/forebay/spill
          readOnly: true
        - name: tmp
          mountPath: /tmp
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        resources:
          requests:
            cpu: 10m
            memory: 64Mi
          limits:
            memory: 256Mi
      volumes:
      - name: spill
        secret:
          secretName: main-valkey
          defaultMode: 288
          items:
          - key: url
            path: url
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
      restartPolicy: Never
