apiVersion: forebay.dev/v1alpha1
kind: Store
metadata: {name: it}
spec:
  externalService: {type: NodePort, loadBalancerClass: example.com/internal}
