apiVersion: forebay.dev/v1alpha1
kind: Store
metadata: {name: it}
spec:
  externalService: {loadBalancerSourceRanges: [192.0.2.7]}
