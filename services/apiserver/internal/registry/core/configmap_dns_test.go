package core_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry/core"
)

func TestUnreadDNSConfigMapsGetAWarning(t *testing.T) {
	for name, want := range map[[2]string]int{
		{"kube-system", "coredns"}: 1, {"kube-system", "kube-dns"}: 1, {"kube-system", "coredns-custom"}: 0, {"default", "coredns"}: 0,
	} {
		if got := core.ConfigMap().Warnings(&corev1.ConfigMap{Namespace: name[0], Name: name[1]}); len(got) != want {
			t.Errorf("%s: got the warnings %q, want %d", name, got, want)
		}
	}
}
