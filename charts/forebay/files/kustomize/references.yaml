# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
nameReference:
- group: forebay.dev
  kind: Announcer
  fieldSpecs:
  - group: forebay.dev
    kind: Forwarder
    path: spec/announcerRef/name
- group: forebay.dev
  kind: ConduitNode
  fieldSpecs:
  - group: forebay.dev
    kind: Shovel
    path: spec/source/conduit/name
  - group: forebay.dev
    kind: Shovel
    path: spec/destination/conduit/name
- kind: ConfigMap
  fieldSpecs:
  - group: forebay.dev
    kind: Spill
    path: spec/managed/pod/caFrom/configMapRef/name
  - group: forebay.dev
    kind: Spill
    path: spec/purgePod/caFrom/configMapRef/name
  - group: forebay.dev
    kind: Outfeed
    path: spec/pod/caFrom/configMapRef/name
  - group: forebay.dev
    kind: Store
    path: spec/pod/caFrom/configMapRef/name
  - group: forebay.dev
    kind: Announcer
    path: spec/pod/caFrom/configMapRef/name
  - group: forebay.dev
    kind: Router
    path: spec/pod/caFrom/configMapRef/name
  - group: forebay.dev
    kind: ConduitNode
    path: spec/pod/caFrom/configMapRef/name
  - group: forebay.dev
    kind: Shovel
    path: spec/pod/caFrom/configMapRef/name
  - group: forebay.dev
    kind: Compaction
    path: spec/pod/caFrom/configMapRef/name
  - group: forebay.dev
    kind: ScheduledBackup
    path: spec/pod/caFrom/configMapRef/name
- group: forebay.dev
  kind: Outfeed
  fieldSpecs:
  - group: forebay.dev
    kind: Peerfeed
    path: spec/outfeedRef/name
  - group: forebay.dev
    kind: Peerfeed
    path: spec/target/name
  - group: forebay.dev
    kind: Shovel
    path: spec/destination/outfeed/name
  - group: forebay.dev
    kind: Compaction
    path: spec/targetRef/name
  - group: forebay.dev
    kind: ScheduledBackup
    path: spec/targetRef/name
- kind: PersistentVolumeClaim
  fieldSpecs:
  - group: forebay.dev
    kind: Compaction
    path: spec/volumes/claim
- kind: PriorityClass
  fieldSpecs:
  - group: forebay.dev
    kind: Spill
    path: spec/managed/pod/priorityClassName
  - group: forebay.dev
    kind: Spill
    path: spec/purgePod/priorityClassName
  - group: forebay.dev
    kind: Outfeed
    path: spec/pod/priorityClassName
  - group: forebay.dev
    kind: Store
    path: spec/pod/priorityClassName
  - group: forebay.dev
    kind: Announcer
    path: spec/pod/priorityClassName
  - group: forebay.dev
    kind: Router
    path: spec/pod/priorityClassName
  - group: forebay.dev
    kind: ConduitNode
    path: spec/pod/priorityClassName
  - group: forebay.dev
    kind: Shovel
    path: spec/pod/priorityClassName
  - group: forebay.dev
    kind: Compaction
    path: spec/pod/priorityClassName
  - group: forebay.dev
    kind: ScheduledBackup
    path: spec/pod/priorityClassName
- group: forebay.dev
  kind: Router
  fieldSpecs:
  - group: forebay.dev
    kind: RouterLink
    path: spec/routerRef/name
  - group: forebay.dev
    kind: Shovel
    path: spec/source/router/name
  - group: forebay.dev
    kind: Shovel
    path: spec/destination/router/name
- kind: Secret
  fieldSpecs:
  - group: forebay.dev
    kind: Spill
    path: spec/urlFrom/secretRef/name
  - group: forebay.dev
    kind: Spill
    path: spec/managed/pod/caFrom/secretRef/name
  - group: forebay.dev
    kind: Spill
    path: spec/tls/authoritiesFrom/secretRef/name
  - group: forebay.dev
    kind: Spill
    path: spec/tls/client/certificateFrom/secretRef/name
  - group: forebay.dev
    kind: Spill
    path: spec/tls/client/keyFrom/secretRef/name
  - group: forebay.dev
    kind: Spill
    path: spec/purgePod/caFrom/secretRef/name
  - group: forebay.dev
    kind: Outfeed
    path: spec/pod/caFrom/secretRef/name
  - group: forebay.dev
    kind: Outfeed
    path: spec/listeners/nntp/users/passwordFrom/secretRef/name
  - group: forebay.dev
    kind: Outfeed
    path: spec/listeners/nntp/tls/certificateFrom/secretRef/name
  - group: forebay.dev
    kind: Outfeed
    path: spec/listeners/nntp/tls/keyFrom/secretRef/name
  - group: forebay.dev
    kind: Outfeed
    path: spec/tls/secretRef/name
  - group: forebay.dev
    kind: Outfeed
    path: spec/tls/caSecretRef/name
  - group: forebay.dev
    kind: Outfeed
    path: spec/restoreFrom/objectStorage/secretRef/name
  - group: forebay.dev
    kind: Outfeed
    path: spec/defaults/tls/authoritiesFrom/secretRef/name
  - group: forebay.dev
    kind: Outfeed
    path: spec/defaults/auth/passwordFrom/secretRef/name
  - group: forebay.dev
    kind: Peerfeed
    path: spec/tls/authoritiesFrom/secretRef/name
  - group: forebay.dev
    kind: Peerfeed
    path: spec/auth/passwordFrom/secretRef/name
  - group: forebay.dev
    kind: Store
    path: spec/pod/caFrom/secretRef/name
  - group: forebay.dev
    kind: Store
    path: spec/listeners/amqps/tls/secretRef/name
  - group: forebay.dev
    kind: Store
    path: spec/listeners/mqtts/tls/secretRef/name
  - group: forebay.dev
    kind: Store
    path: spec/listeners/wss/tls/secretRef/name
  - group: forebay.dev
    kind: Store
    path: spec/listeners/management/tls/secretRef/name
  - group: forebay.dev
    kind: Store
    path: spec/tls/secretRef/name
  - group: forebay.dev
    kind: Store
    path: spec/tls/caSecretRef/name
  - group: forebay.dev
    kind: Store
    path: spec/restoreFrom/objectStorage/secretRef/name
  - group: forebay.dev
    kind: StoreUser
    path: spec/passwordFrom/secretRef/name
  - group: forebay.dev
    kind: StoreUser
    path: spec/passwordHashFrom/secretRef/name
  - group: forebay.dev
    kind: StoreUser
    path: spec/secondPasswordFrom/secretRef/name
  - group: forebay.dev
    kind: StoreUser
    path: spec/devices/passwordsFrom/secretRef/name
  - group: forebay.dev
    kind: StoreUser
    path: spec/devices/caFrom/secretRef/name
  - group: forebay.dev
    kind: Announcer
    path: spec/pod/caFrom/secretRef/name
  - group: forebay.dev
    kind: Announcer
    path: spec/tls/secretRef/name
  - group: forebay.dev
    kind: Announcer
    path: spec/tls/caSecretRef/name
  - group: forebay.dev
    kind: Router
    path: spec/pod/caFrom/secretRef/name
  - group: forebay.dev
    kind: Router
    path: spec/listeners/udp/keyFrom/secretRef/name
  - group: forebay.dev
    kind: Router
    path: spec/tls/secretRef/name
  - group: forebay.dev
    kind: Router
    path: spec/tls/caSecretRef/name
  - group: forebay.dev
    kind: ConduitNode
    path: spec/pod/caFrom/secretRef/name
  - group: forebay.dev
    kind: ConduitNode
    path: spec/authentication/keys/keyFrom/secretRef/name
  - group: forebay.dev
    kind: ConduitNode
    path: spec/authentication/devices/keysFrom/secretRef/name
  - group: forebay.dev
    kind: ConduitNode
    path: spec/tls/secretRef/name
  - group: forebay.dev
    kind: ConduitNode
    path: spec/tls/caSecretRef/name
  - group: forebay.dev
    kind: Shovel
    path: spec/pod/caFrom/secretRef/name
  - group: forebay.dev
    kind: Shovel
    path: spec/destination/store/remote/secretRef/name
  - group: forebay.dev
    kind: Shovel
    path: spec/deadLetter/remote/secretRef/name
  - group: forebay.dev
    kind: Shovel
    path: spec/tls/secretRef/name
  - group: forebay.dev
    kind: Shovel
    path: spec/tls/caSecretRef/name
  - group: forebay.dev
    kind: Compaction
    path: spec/objectStorage/secretRef/name
  - group: forebay.dev
    kind: Compaction
    path: spec/pod/caFrom/secretRef/name
  - group: forebay.dev
    kind: ScheduledBackup
    path: spec/objectStorage/secretRef/name
  - group: forebay.dev
    kind: ScheduledBackup
    path: spec/pod/caFrom/secretRef/name
- kind: ServiceAccount
  fieldSpecs:
  - group: forebay.dev
    kind: Spill
    path: spec/managed/pod/serviceAccountName
  - group: forebay.dev
    kind: Spill
    path: spec/purgePod/serviceAccountName
  - group: forebay.dev
    kind: Outfeed
    path: spec/pod/serviceAccountName
  - group: forebay.dev
    kind: Store
    path: spec/pod/serviceAccountName
  - group: forebay.dev
    kind: Announcer
    path: spec/pod/serviceAccountName
  - group: forebay.dev
    kind: Router
    path: spec/pod/serviceAccountName
  - group: forebay.dev
    kind: ConduitNode
    path: spec/pod/serviceAccountName
  - group: forebay.dev
    kind: Shovel
    path: spec/pod/serviceAccountName
  - group: forebay.dev
    kind: Compaction
    path: spec/pod/serviceAccountName
  - group: forebay.dev
    kind: ScheduledBackup
    path: spec/pod/serviceAccountName
- group: forebay.dev
  kind: Spill
  fieldSpecs:
  - group: forebay.dev
    kind: Outfeed
    path: spec/spillRef/name
  - group: forebay.dev
    kind: Announcer
    path: spec/spillRef/name
  - group: forebay.dev
    kind: Router
    path: spec/spillRef/name
  - group: forebay.dev
    kind: ConduitNode
    path: spec/spillRef/name
  - group: forebay.dev
    kind: Compaction
    path: spec/targetRef/name
- kind: StorageClass
  fieldSpecs:
  - group: forebay.dev
    kind: Spill
    path: spec/managed/storageClassName
  - group: forebay.dev
    kind: Outfeed
    path: spec/storage/storageClassName
  - group: forebay.dev
    kind: Store
    path: spec/storage/storageClassName
  - group: forebay.dev
    kind: Announcer
    path: spec/storage/storageClassName
- group: forebay.dev
  kind: Store
  fieldSpecs:
  - group: forebay.dev
    kind: StoreQueue
    path: spec/storeRef/name
  - group: forebay.dev
    kind: StoreExchange
    path: spec/storeRef/name
  - group: forebay.dev
    kind: StoreUser
    path: spec/storeRef/name
  - group: forebay.dev
    kind: StorePolicy
    path: spec/storeRef/name
  - group: forebay.dev
    kind: StoreImport
    path: spec/storeRef/name
  - group: forebay.dev
    kind: Shovel
    path: spec/source/store/name
  - group: forebay.dev
    kind: Shovel
    path: spec/destination/store/name
  - group: forebay.dev
    kind: Shovel
    path: spec/deadLetter/name
  - group: forebay.dev
    kind: Compaction
    path: spec/targetRef/name
  - group: forebay.dev
    kind: Compaction
    path: spec/archive/additionalStores/name
  - group: forebay.dev
    kind: ScheduledBackup
    path: spec/targetRef/name
- group: forebay.dev
  kind: StoreUser
  fieldSpecs:
  - group: forebay.dev
    kind: Compaction
    path: spec/userRef/name
