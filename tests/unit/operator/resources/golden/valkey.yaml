apiVersion: v1
kind: Service
metadata:
  name: main-valkey
  namespace: news
  labels:
    app.kubernetes.io/name: valkey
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
  type: ClusterIP
  selector:
    app.kubernetes.io/name: valkey
    app.kubernetes.io/part-of: forebay
    app.kubernetes.io/instance: main
  ports:
  - name: valkey
    port: 6379
    protocol: TCP
    targetPort: valkey
    appProtocol: redis
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: main-valkey
  namespace: news
  labels:
    app.kubernetes.io/name: valkey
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
  podSelector:
    matchLabels:
      app.kubernetes.io/name: valkey
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: main
  policyTypes:
  - Ingress
  ingress:
  - ports:
    - port: 6379
      protocol: TCP
    from:
    - podSelector:
        matchLabels:
          app.kubernetes.io/part-of: forebay
          app.kubernetes.io/managed-by: forebay-operator
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: main-valkey
  namespace: news
  labels:
    app.kubernetes.io/name: valkey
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
  replicas: 1
  serviceName: main-valkey
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
  selector:
    matchLabels:
      app.kubernetes.io/name: valkey
      app.kubernetes.io/part-of: forebay
      app.kubernetes.io/instance: main
  template:
    metadata:
      labels:
        app.kubernetes.io/name: valkey
        app.kubernetes.io/part-of: forebay
        app.kubernetes.io/instance: main
        app.kubernetes.io/managed-by: forebay-operator
        forebay.dev/uid: 7d3f1e52-6f0a-4c1b-9a57-0f6c2b9d4e11
      annotations:
        forebay.dev/password: '4567'
    spec:
      containers:
      - name: valkey
        image: forebay.example/service:1.0
        imagePullPolicy: IfNotPresent
        command:
        - /bin/sh
        - -c
        - |
          # repair_aof SERVER DIRECTORY: make a damaged append-only file loadable, after copying it.
          # Prints what it did. Fails, and changes nothing, if the server has any other reason not to start.

          # Only the server knows what it can load: valkey-check-aof accepts unknown commands, for example.
          is_damaged() {
            : >"$work/log"
            "$server" --dir "$data" --port 0 --unixsocket "$work/socket" --save '' \
              --appendonly yes --aof-load-truncated no >>"$work/log" 2>&1 &
            trial=$!
            while kill -0 "$trial" 2>/dev/null && ! grep -qi 'ready to accept' "$work/log"; do sleep 0.1; done
            kill -KILL "$trial" 2>/dev/null
            wait "$trial" 2>/dev/null
            ! grep -qiE 'ready to accept|handle RDB format version|permission denied|out of memory' "$work/log" &&
              grep -qiE -e 'bad file format|unexpected end of file|unknown command|wrong number of arg|AOF manifest file error' \
                -e 'error reading the RDB|error in RDB reading|AOF file .*no such file|is not the last file' "$work/log"
          }

          repair_aof() (
            server=$1 data=$2 aof=$2/appendonlydir
            [ -d "$aof" ] && work=$(mktemp -d) || exit 1
            trap 'rm -rf "$work"' EXIT
            is_damaged || exit 1
            kept=$(mktemp -d "$aof.damaged-$(date -u +%Y%m%dT%H%M%SZ)-XXXXXX") || exit 1
            if ! { cp -R "$aof/." "$kept" && sync "$kept"/* "$kept" "$data"; }; then
              rm -rf "$kept"
              echo "ERROR: the append-only file is damaged and cannot be copied: free disk space, or move $aof away"
              exit 1
            fi
            # The server acts as the checker under this name, so the image needs no second program.
            ln -s "$(command -v "$server")" "$work/valkey-check-aof"
            last=$(grep ' type i' "$aof/appendonly.aof.manifest" | tail -n 1 | cut -d ' ' -f 2)
            echo y | "$work/valkey-check-aof" --fix "$aof/${last##*/}" >/dev/null 2>&1
            outcome='was truncated at the damage'
            if is_damaged; then
              rm -r "$aof" || exit 1
              outcome='was set aside, so Valkey starts empty'
            fi
            echo "WARNING: the append-only file was damaged and $outcome; the original is in $kept"
          )

          data=$1
          shift
          "$@" &
          pid=$!
          trap 'kill -TERM "$pid"; wait "$pid"; exit $?' TERM INT
          wait "$pid"
          status=$?
          [ "$status" = 1 ] && repair_aof "$1" "$data" && exec "$@"
          exit "$status"
        - sh
        - /data
        - valkey-server
        - /etc/forebay/valkey/valkey.conf
        - --dir
        - /data
        - --port
        - '6379'
        - --appendonly
        - 'yes'
        - --appendfsync
        - everysec
        - --save
        - ''
        - --maxmemory
        - '536870912'
        - --maxmemory-policy
        - noeviction
        - --aof-load-truncated
        - 'no'
        volumeMounts:
        - name: config
          mountPath: /etc/forebay/valkey
          readOnly: true
        - name: data
          mountPath: /data
        - name: tmp
          mountPath: /tmp
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        ports:
        - name: valkey
          containerPort: 6379
          protocol: TCP
        resources:
          requests:
            memory: 704Mi
          limits:
            memory: 1088Mi
        startupProbe:
          tcpSocket:
            port: valkey
          periodSeconds: 2
          failureThreshold: 300
          timeoutSeconds: 5
        livenessProbe:
          tcpSocket:
            port: valkey
          periodSeconds: 10
          failureThreshold: 3
          timeoutSeconds: 5
        readinessProbe:
          tcpSocket:
            port: valkey
          periodSeconds: 5
          failureThreshold: 2
          timeoutSeconds: 5
      volumes:
      - name: config
        secret:
          secretName: main-valkey
          defaultMode: 288
          items:
          - key: valkey.conf
            path: valkey.conf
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
      terminationGracePeriodSeconds: 60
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
          storage: 8Gi
