package sharednet_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/sharednet"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// deploy returns a cluster with the Service and the NetworkPolicy of the project proxy.
func deploy(t *testing.T, options translate.Options) *sdk.Client {
	t.Helper()
	const file = `{name: proxy, networks: {back: {}}, services: {web: {image: app, networks: [default, back]}}}`
	p, err := project.Load(t.Context(), project.Options{Files: []string{"-"}, Stdin: strings.NewReader(file)})
	check(t, err)
	plan, err := translate.Translate(p, options)
	check(t, err)
	api := sdktest.New(t).Client(t)
	typed := map[string]sdk.Object{"Service": &corev1.Service{}, "NetworkPolicy": &networkingv1.NetworkPolicy{}}
	for _, o := range plan.Objects {
		check(t, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, typed[o.GetKind()]))
		_, err := api.Transact(t.Context(), sdk.CreateOp(typed[o.GetKind()]))
		check(t, err)
	}
	return api
}

func member(t *testing.T, api *sdk.Client, network string) *sharednet.Member {
	t.Helper()
	members, _, err := sharednet.Members(t.Context(), api, network)
	if err != nil || len(members) != 1 {
		t.Fatalf("%s: got %v, %v", network, members, err)
	}
	return members[0]
}

func TestShare(t *testing.T) {
	api := deploy(t, translate.Options{})
	owner := member(t, api, "proxy_default")
	if !owner.Private {
		t.Fatalf("got %+v", owner)
	}
	check(t, owner.Share(t.Context(), api))
	markers, err := sdk.List[*corev1.ConfigMap](t.Context(), api, sdk.ListOptions{Namespace: "proxy"})
	check(t, err)
	next := deploy(t, translate.Options{SharedNetworks: sharednet.Shared(markers.Items)})
	for when, api := range map[string]*sdk.Client{"after Share": api, "after the next up": next} {
		if member(t, api, "proxy_default").Private || !member(t, api, "proxy_back").Private {
			t.Errorf("%s: exactly proxy_default must be shared", when)
		}
	}
}
