package apply

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/sdk"
)

func TestUnknownKind(t *testing.T) {
	var served []sdk.Kind
	for _, k := range []schema.GroupVersionKind{
		{Version: "v1", Kind: "Node"}, {Version: "v1", Kind: "Pod"}, {Group: "apps", Version: "v1", Kind: "Deployment"}, {Group: "batch", Version: "v1", Kind: "CronJob"},
		{Group: "networking.k8s.io", Version: "v1", Kind: "Ingress"}, {Group: "networking.istio.io", Version: "v1", Kind: "Gateway"},
		{Group: "gateway.networking.k8s.io", Version: "v1", Kind: "TCPRoute"}, {Group: "gateway.networking.k8s.io", Version: "v1alpha2", Kind: "TLSRoute"},
		{Group: "autoscaling", Version: "v2", Kind: "HorizontalPodAutoscaler"}, {Group: "autoscaling", Version: "v1", Kind: "HorizontalPodAutoscaler"},
	} {
		served = append(served, sdk.Kind{GroupVersionKind: k})
	}
	for written, want := range map[string]string{
		"batch/v2alpha1 CronJob":                      `no matches for kind "CronJob" in version "batch/v2alpha1": batch/v2alpha1 no longer exists; use batch/v1`,
		"extensions/v1beta1 Ingress":                  "extensions/v1beta1 no longer exists; use networking.k8s.io/v1",
		"autoscaling/v2beta2 HorizontalPodAutoscaler": "autoscaling/v2beta2 no longer exists; use autoscaling/v2 or autoscaling/v1",
		"v1 Deployment":                               "v1 does not have this kind; use apps/v1",
		"v1 PODS":                                     "did you mean Pod?",
		"v1 Pod.":                                     "did you mean Pod?",
		"apps/v1 Deploymnet":                          "did you mean Deployment?",
		"apps/v1 Ｄｅｐｌｏｙｍｅｎｔ":                          "did you mean Deployment?",
		"apps/v1 deployment":                          "did you mean Deployment?",
		"policy/v1beta1 PodSecurityPolicy":            "PodSecurityPolicy no longer exists; label the namespace",
		"serving.knative.dev/v1 Deployment":           "this cluster does not serve it",
		"agent.example.com/v1 Pods":                   "this cluster does not serve it",
		"gateway.networking.k8s.io/v1 Gateway":        "with: muster ingress gateway-api",
		"gateway.networking.k8s.io/v1 TLSRoute":       "with: muster ingress gateway-api",
		"gateway.networking.k8s.io/v1alpha2 TCPRoute": "use gateway.networking.k8s.io/v1",
		"gateway.networking.k8s.io/v1 TcpRoute":       "did you mean TCPRoute?",
		"example.com/v1 Database":                     "this cluster does not serve it; apply its CRD first",
	} {
		version, kind, _ := strings.Cut(written, " ")
		if got := unknownKind(schema.FromAPIVersionAndKind(version, kind), served).Error(); !strings.Contains(got, want) {
			t.Errorf("%s: %s; want %s", written, got, want)
		}
	}
}
