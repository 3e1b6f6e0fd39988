package core

import (
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// rootCADescription is Kubernetes' annotation on kube-root-ca.crt.
const rootCADescription = "Contains a CA bundle that can be used to verify the kube-apiserver when using internal endpoints " +
	"such as the internal service IP or kubernetes.default.svc. No other usage is guaranteed across distributions of Kubernetes clusters."

// defaultObjects returns the default ServiceAccount and the kube-root-ca.crt ConfigMap. They are created with
// the namespace, so that pods can be created in it immediately. The namespace controller restores them if
// they are deleted.
func defaultObjects(namespace string, o registry.Options) []registry.Companion {
	if o.EmptyNamespaces {
		return nil
	}
	account := &corev1.ServiceAccount{Namespace: namespace, Name: "default"}
	companions := []registry.Companion{{Object: account, Controller: "service-account-controller"}}
	if o.RootCA == nil {
		return companions
	}
	return append(companions, registry.Companion{Controller: "root-ca-cert-publisher", Object: &corev1.ConfigMap{
		Namespace: namespace, Name: "kube-root-ca.crt",
		Annotations: map[string]string{"kubernetes.io/description": rootCADescription},
		Data:        map[string]string{"ca.crt": string(o.RootCA())},
	}})
}
