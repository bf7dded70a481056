from support.kube import fixtures

apiserver = fixtures.apiserver
