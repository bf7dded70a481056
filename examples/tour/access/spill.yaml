# Encrypts the connections to the Spill. Like rules.yaml, this is not a complete manifest.
apiVersion: forebay.dev/v1alpha1
kind: Spill
metadata: {name: backlogs}
spec:
  managed: {tls: true}
