package core

import (
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// ServiceAccount defines the ServiceAccount kind.
func ServiceAccount() *registry.Kind {
	return registry.Define(corev1.SchemeGroupVersion, &corev1.ServiceAccountList{}, registry.Definition[*corev1.ServiceAccount]{
		ShortNames: []string{"sa"}, Namespaced: true,

		PrepareCreate: keepSecretNames,
		PrepareUpdate: func(obj, _ *corev1.ServiceAccount) { keepSecretNames(obj) },

		Subresources: []registry.Subresource{{
			Name: "token", GVK: authenticationv1.SchemeGroupVersion.WithKind("TokenRequest"), Verbs: registry.CreateOnlyVerbs,
			NewObject:     func() registry.Object { return &authenticationv1.TokenRequest{} },
			PrepareCreate: prepareTokenRequest,
		}},
	})
}

func prepareTokenRequest(obj registry.Object) {
	request := obj.(*authenticationv1.TokenRequest)
	registry.OrDefault(&request.Spec.ExpirationSeconds, 60*60)
	request.Status = authenticationv1.TokenRequestStatus{}
}

// keepSecretNames reduces the references to Secrets to their names, as Kubernetes does.
func keepSecretNames(obj *corev1.ServiceAccount) {
	for i, ref := range obj.Secrets {
		obj.Secrets[i] = corev1.ObjectReference{Name: ref.Name}
	}
}
