apiVersion: sparkoperator.k8s.io/v1beta2
kind: SparkApplication
metadata:
  name: nightly-1-202611280300
  namespace: news
  labels:
    app.kubernetes.io/name: compaction
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: nightly
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Compaction
    name: nightly
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
  annotations:
    forebay.dev/due: '2026-11-28T03:00:00Z'
    forebay.dev/trigger: Schedule
    forebay.dev/generation: '1'
spec:
  type: Python
  pythonVersion: '3'
  mode: cluster
  image: forebay.example/spark:1.0
  imagePullPolicy: IfNotPresent
  sparkVersion: 4.3.0
  mainApplicationFile: local:///opt/forebay/jobs.py
  arguments:
  - compact-spill
  - --url-file
  - /etc/forebay/spill/url
  - --service
  - outfeed
  - --uid
  - 0f-1
  - --figures
  - /dev/termination-log
  sparkConf:
    spark.ui.enabled: 'false'
    spark.kubernetes.driver.pod.excludedFeatureSteps: org.apache.spark.deploy.k8s.features.NetworkPolicyFeatureStep
    spark.kubernetes.driver.ownPersistentVolumeClaim: 'false'
    spark.kubernetes.driver.service.deleteOnTermination: 'false'
    spark.kubernetes.executor.disableConfigMap: 'true'
    spark.blockManager.port: '7079'
    spark.authenticate: 'true'
    spark.network.crypto.enabled: 'true'
    spark.network.crypto.cipher: AES/GCM/NoPadding
    spark.network.crypto.authEngineVersion: '2'
  restartPolicy:
    type: OnFailure
    onFailureRetries: 2
    onFailureRetryInterval: 30
    onSubmissionFailureRetries: 3
    onSubmissionFailureRetryInterval: 20
  timeToLiveSeconds: 604800
  driver:
    cores: 1
    coreRequest: 100m
    memory: 1024m
    serviceAccount: forebay-spark
    template:
      metadata:
        labels:
          app.kubernetes.io/name: compaction
          app.kubernetes.io/part-of: forebay
          app.kubernetes.io/instance: nightly
          app.kubernetes.io/managed-by: forebay-operator
          forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
          forebay.dev/run: nightly-1-202611280300
          app.kubernetes.io/component: driver
      spec:
        containers:
        - name: spark-kubernetes-driver
          volumeMounts:
          - name: spill
            mountPath: /etc/forebay/spill
            readOnly: true
          - name: tmp
            mountPath: /tmp
          - name: spark-local-dir-1
            mountPath: /var/data
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          terminationMessagePolicy: FallbackToLogsOnError
        volumes:
        - name: spill
          secret:
            secretName: main-valkey
            defaultMode: 288
            items:
            - key: url
              path: url
        - name: tmp
          emptyDir: {}
        - name: spark-local-dir-1
          emptyDir: {}
        securityContext:
          runAsNonRoot: true
          runAsUser: 10001
          runAsGroup: 10001
          fsGroup: 10001
          fsGroupChangePolicy: OnRootMismatch
          seccompProfile:
            type: RuntimeDefault
        enableServiceLinks: false
        automountServiceAccountToken: true
  executor:
    cores: 1
    coreRequest: 100m
    memory: 1024m
    instances: 1
    template:
      metadata:
        labels:
          app.kubernetes.io/name: compaction
          app.kubernetes.io/part-of: forebay
          app.kubernetes.io/instance: nightly
          app.kubernetes.io/managed-by: forebay-operator
          forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
          forebay.dev/run: nightly-1-202611280300
          app.kubernetes.io/component: executor
      spec:
        containers:
        - name: spark-kubernetes-executor
          readinessProbe:
            tcpSocket:
              port: 7079
            periodSeconds: 10
            failureThreshold: 3
            timeoutSeconds: 5
          volumeMounts:
          - name: spill
            mountPath: /etc/forebay/spill
            readOnly: true
          - name: tmp
            mountPath: /tmp
          - name: spark-local-dir-1
            mountPath: /var/data
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          terminationMessagePolicy: FallbackToLogsOnError
        volumes:
        - name: spill
          secret:
            secretName: main-valkey
            defaultMode: 288
            items:
            - key: url
              path: url
        - name: tmp
          emptyDir: {}
        - name: spark-local-dir-1
          emptyDir: {}
        securityContext:
          runAsNonRoot: true
          runAsUser: 10001
          runAsGroup: 10001
          fsGroup: 10001
          fsGroupChangePolicy: OnRootMismatch
          seccompProfile:
            type: RuntimeDefault
        enableServiceLinks: false
        automountServiceAccountToken: false
---
apiVersion: batch/v1
kind: Job
metadata:
  name: nightly-1-202611280300
  namespace: news
  labels:
    app.kubernetes.io/name: compaction
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: nightly
    app.kubernetes.io/managed-by: forebay-operator
    forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
  ownerReferences:
  - apiVersion: forebay.dev/v1alpha1
    kind: Compaction
    name: nightly
    uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
    controller: true
  annotations:
    forebay.dev/due: '2026-11-28T03:00:00Z'
    forebay.dev/trigger: Schedule
    forebay.dev/generation: '1'
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 21600
  ttlSecondsAfterFinished: 604800
  podFailurePolicy:
    rules:
    - action: Ignore
      onPodConditions:
      - type: DisruptionTarget
        status: 'True'
  template:
    metadata:
      labels:
        app.kubernetes.io/name: compaction
        app.kubernetes.io/part-of: forebay
        app.kubernetes.io/instance: nightly
        app.kubernetes.io/managed-by: forebay-operator
        forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
        forebay.dev/run: nightly-1-202611280300
        app.kubernetes.io/component: driver
    spec:
      containers:
      - name: spark
        image: forebay.example/spark:1.0
        imagePullPolicy: IfNotPresent
        command:
        - /opt/spark/bin/spark-submit
        - --master
        - local[1]
        - --driver-memory
        - 1024m
        - --conf
        - spark.ui.enabled=false
        - --conf
        - spark.driver.bindAddress=127.0.0.1
        - --conf
        - spark.driver.host=127.0.0.1
        - --conf
        - spark.local.dir=/var/data
        - local:///opt/forebay/jobs.py
        - compact-outcomes
        - --outcomes
        - /var/lib/forebay/outfeed/news.hub/outcomes
        - --to
        - /var/lib/forebay/reports/outcomes
        - --figures
        - /dev/termination-log
        resources:
          requests:
            cpu: 100m
            memory: 1433Mi
          limits:
            memory: 1433Mi
        volumeMounts:
        - name: data-0
          mountPath: /var/lib/forebay
        - name: tmp
          mountPath: /tmp
        - name: spark-local-dir-1
          mountPath: /var/data
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        terminationMessagePolicy: FallbackToLogsOnError
      volumes:
      - name: data-0
        persistentVolumeClaim:
          claimName: data-hub-outfeed-0
      - name: tmp
        emptyDir: {}
      - name: spark-local-dir-1
        emptyDir: {}
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      enableServiceLinks: false
      affinity:
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - labelSelector:
              matchLabels:
                app.kubernetes.io/name: outfeed
                app.kubernetes.io/part-of: forebay
                app.kubernetes.io/instance: hub
            topologyKey: kubernetes.io/hostname
      restartPolicy: Never
      automountServiceAccountToken: false
