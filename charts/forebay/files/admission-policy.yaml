# Generated from services/forebay/api by charts/forebay/generate_crds.py. Do not edit; run `make crds`.
failurePolicy: Ignore
matchConstraints:
  resourceRules:
  - apiGroups:
    - forebay.dev
    apiVersions:
    - v1alpha1
    operations:
    - CREATE
    - UPDATE
    resources:
    - announcers
    - conduitnodes
    - outfeeds
    - routers
    - shovels
    - stores
variables:
- name: spec
  expression: 'has(object.spec) ? dyn(object.spec) : dyn({})'
- name: ignored
  expression: '(has(dyn(object.metadata).annotations) && "forebay.dev/ignore-warnings" in dyn(object.metadata).annotations
    ? string(dyn(object.metadata).annotations["forebay.dev/ignore-warnings"]) : '''').split('','').map(field, field.trim())'
validations:
- expression: request.kind.kind != "Store" || "spec.minInSyncReplicas" in variables.ignored || !(has(variables.spec.mirrors)
    && variables.spec.mirrors == 1 && !(has(variables.spec.minInSyncReplicas)))
  messageExpression: '"Store/" + string(object.metadata.name) + ": spec.minInSyncReplicas: is not set, so a primary that has
    lost its only mirror confirms alone; set spec.mirrors to 2, or set it to 1 to keep publishing on one volume"'
- expression: request.kind.kind != "Store" || "spec.restoreFrom.allowEmpty" in variables.ignored || !(has(variables.spec.restoreFrom)
    && has(variables.spec.restoreFrom.allowEmpty) && variables.spec.restoreFrom.allowEmpty == true && !(has(variables.spec.restoreFrom)
    && has(variables.spec.restoreFrom.backup)))
  messageExpression: '"Store/" + string(object.metadata.name) + ": spec.restoreFrom.allowEmpty: is true, so a mistyped location
    starts the Store without its data; remove it once the first backup exists, or add the annotation `forebay.dev/ignore-warnings:
    spec.restoreFrom.allowEmpty`"'
- expression: request.kind.kind != "Outfeed" || "spec.restoreFrom.allowEmpty" in variables.ignored || !(has(variables.spec.restoreFrom)
    && has(variables.spec.restoreFrom.allowEmpty) && variables.spec.restoreFrom.allowEmpty == true && !(has(variables.spec.restoreFrom)
    && has(variables.spec.restoreFrom.backup)))
  messageExpression: '"Outfeed/" + string(object.metadata.name) + ": spec.restoreFrom.allowEmpty: is true, so a mistyped location
    starts the Outfeed without its data; remove it once the first backup exists, or add the annotation `forebay.dev/ignore-warnings:
    spec.restoreFrom.allowEmpty`"'
- expression: request.kind.kind != "Outfeed" || "spec.serverNames" in variables.ignored || !(has(variables.spec.tls) && !(has(variables.spec.tls)
    && has(variables.spec.tls.trustClients) && variables.spec.tls.trustClients == false) && has(variables.spec.serverNames)
    && variables.spec.serverNames.exists(item, true))
  messageExpression: '"Outfeed/" + string(object.metadata.name) + ": spec.serverNames: has no effect, because spec.tls replaces
    the operator''s certificate; set spec.tls.trustClients to false, or remove one of them"'
- expression: request.kind.kind != "Store" || "spec.serverNames" in variables.ignored || !(has(variables.spec.tls) && !(has(variables.spec.tls)
    && has(variables.spec.tls.trustClients) && variables.spec.tls.trustClients == false) && has(variables.spec.serverNames)
    && variables.spec.serverNames.exists(item, true))
  messageExpression: '"Store/" + string(object.metadata.name) + ": spec.serverNames: has no effect, because spec.tls replaces
    the operator''s certificate; set spec.tls.trustClients to false, or remove one of them"'
- expression: request.kind.kind != "Announcer" || "spec.serverNames" in variables.ignored || !(has(variables.spec.tls) &&
    !(has(variables.spec.tls) && has(variables.spec.tls.trustClients) && variables.spec.tls.trustClients == false) && has(variables.spec.serverNames)
    && variables.spec.serverNames.exists(item, true))
  messageExpression: '"Announcer/" + string(object.metadata.name) + ": spec.serverNames: has no effect, because spec.tls replaces
    the operator''s certificate; set spec.tls.trustClients to false, or remove one of them"'
- expression: request.kind.kind != "Router" || "spec.serverNames" in variables.ignored || !(has(variables.spec.tls) && !(has(variables.spec.tls)
    && has(variables.spec.tls.trustClients) && variables.spec.tls.trustClients == false) && has(variables.spec.serverNames)
    && variables.spec.serverNames.exists(item, true))
  messageExpression: '"Router/" + string(object.metadata.name) + ": spec.serverNames: has no effect, because spec.tls replaces
    the operator''s certificate; set spec.tls.trustClients to false, or remove one of them"'
- expression: request.kind.kind != "ConduitNode" || "spec.serverNames" in variables.ignored || !(has(variables.spec.tls) &&
    !(has(variables.spec.tls) && has(variables.spec.tls.trustClients) && variables.spec.tls.trustClients == false) && has(variables.spec.serverNames)
    && variables.spec.serverNames.exists(item, true))
  messageExpression: '"ConduitNode/" + string(object.metadata.name) + ": spec.serverNames: has no effect, because spec.tls
    replaces the operator''s certificate; set spec.tls.trustClients to false, or remove one of them"'
- expression: request.kind.kind != "Shovel" || "spec.serverNames" in variables.ignored || !(has(variables.spec.tls) && !(has(variables.spec.tls)
    && has(variables.spec.tls.trustClients) && variables.spec.tls.trustClients == false) && has(variables.spec.serverNames)
    && variables.spec.serverNames.exists(item, true))
  messageExpression: '"Shovel/" + string(object.metadata.name) + ": spec.serverNames: has no effect, because spec.tls replaces
    the operator''s certificate; set spec.tls.trustClients to false, or remove one of them"'
