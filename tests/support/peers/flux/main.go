// Reconciles the manifests on standard input once with Flux's library, on the cluster of KUBECONFIG.
// Like a Kustomization, it takes over the fields that kubectl has set, and then applies the manifests.
package main

import (
	"context"
	"log"
	"os"

	"github.com/fluxcd/pkg/ssa"
	"github.com/fluxcd/pkg/ssa/utils"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	config := must(clientcmd.BuildConfigFromFlags("", os.Getenv("KUBECONFIG")))
	owner := ssa.Owner{Field: "kustomize-controller", Group: "kustomize.toolkit.fluxcd.io"}
	manager := ssa.NewResourceManager(must(client.New(config, client.Options{})), nil, owner)

	options := ssa.DefaultApplyOptions()
	for _, operation := range []metav1.ManagedFieldsOperationType{"Apply", "Update"} {
		kubectl := ssa.FieldManager{Name: "kubectl", OperationType: operation}
		options.Cleanup.FieldManagers = append(options.Cleanup.FieldManagers, kubectl)
	}
	must(manager.ApplyAll(context.Background(), must(utils.ReadObjects(os.Stdin)), options))
}
