//go:build tools

// Package controlplane pins the Kubernetes programs the tests run. The imports below only keep
// `go mod tidy` from dropping their dependencies; nothing compiles this file.
package controlplane

import (
	_ "k8s.io/kubernetes/cmd/kube-controller-manager"
	_ "k8s.io/kubernetes/cmd/kube-scheduler"
	_ "k8s.io/kubernetes/cmd/kubectl"
)
