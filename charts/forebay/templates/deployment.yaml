apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "forebay.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "forebay.labels" . | nindent 4 }}
spec:
  {{- if .Values.leaderElection.enabled }}
  replicas: 2
  strategy:
    type: RollingUpdate
    # Server-side apply removes only fields that it has set, and Recreate forbids these.
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
  {{- else }}
  replicas: 1
  # Two operators that do not elect a leader would work against each other.
  strategy:
    type: Recreate
  {{- end }}
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      {{- include "forebay.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "forebay.labels" . | nindent 8 }}
      annotations:
        forebay.dev/settings: {{ include "forebay.settings" . | sha256sum }}
        {{- with .Values.operator.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      serviceAccountName: {{ include "forebay.fullname" . }}
      automountServiceAccountToken: true
      {{- with include "forebay.pullSecrets" . }}
      {{- nindent 6 . }}
      {{- end }}
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        {{- include "forebay.podSecurity" . | nindent 8 }}
      containers:
        - name: operator
          image: {{ include "forebay.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [forebay-operator]
          args: [--settings, /etc/forebay/settings.yaml]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_IP
              valueFrom:
                fieldRef:
                  fieldPath: status.podIP
            {{- with .Values.logLevel }}
            - name: FOREBAY_LOG_LEVEL
              value: {{ . }}
            {{- end }}
          ports:
            - name: health
              containerPort: 8080
          startupProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 2
            failureThreshold: 60
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 20
            timeoutSeconds: 5
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            {{- include "forebay.operatorResources" . | nindent 12 }}
          securityContext:
            {{- include "forebay.containerSecurity" . | nindent 12 }}
          volumeMounts:
            - name: settings
              mountPath: /etc/forebay
              readOnly: true
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: settings
          configMap:
            name: {{ include "forebay.fullname" . }}-settings
        - name: tmp
          emptyDir:
            sizeLimit: 64Mi
      {{- with .Values.operator.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.operator.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.operator.tolerations }}
      tolerations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.operator.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .Values.leaderElection.enabled }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "forebay.selector" . | nindent 14 }}
      {{- end }}
