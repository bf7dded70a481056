apiVersion: forebay.dev/v1alpha1
kind: Store
metadata: {name: it}
spec:
  service: {loadBalancerSourceRanges: [192.0.2.0/24]}
