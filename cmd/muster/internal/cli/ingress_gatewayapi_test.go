package cli_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/settings"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/kubeconfig"
	"github.com/musterhq/muster/services/apiserver"
	"github.com/musterhq/muster/services/controllermanager"
	"github.com/musterhq/muster/services/ingress/proxy/proxytest"
)

const gatewaySite = `apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: door, namespace: default}
spec: {gatewayClassName: muster, listeners: [{name: web, port: 80, protocol: HTTP}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: shop, namespace: default}
spec: {parentRefs: [{name: door}], hostnames: [shop.example.com], rules: [{backendRefs: [{name: shop, port: 80}]}]}
`

// startCluster runs a server, and returns a client of it.
func startCluster(t *testing.T, change ...func(*apiserver.Config)) *sdk.Client {
	t.Helper()
	startServer(t, change...)
	config, err := kubeconfig.Load("")
	if err != nil {
		t.Fatal(err)
	}
	client, err := sdk.Dial(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// manage runs a controller manager until stop is called, or the test ends.
func manage(t *testing.T, client *sdk.Client, disable ...string) (stop func()) {
	t.Helper()
	// All instances share an identity, so that none waits for the lease.
	manager, err := controllermanager.New(controllermanager.Config{Client: client, Identity: "test", Disable: disable, LeaseDuration: 2 * time.Minute, RenewDeadline: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	ctx, cancel := context.WithCancel(t.Context())
	go func() { ended <- manager.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return stop
}

func installGatewayAPI(t *testing.T) string {
	t.Helper()
	code, out, errs := run("ingress", "gateway-api")
	if code != 0 {
		t.Fatalf("code %d\n%s%s", code, out, errs)
	}
	return out
}

// untilServed waits until a proxy with the stored configuration shards responds with this status.
func untilServed(t *testing.T, client *sdk.Client, want int) {
	t.Helper()
	rig := proxytest.New(t)
	rig.Service("default", "shop", "web", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "open") }))
	poll.True(t, fmt.Sprint("the status is ", want), func() bool {
		stored, err := sdk.List[*corev1.Secret](t.Context(), client, sdk.ListOptions{Namespace: ingressconfig.Namespace, LabelSelector: ingressconfig.AuthorLabel})
		if err != nil {
			t.Fatal(err)
		}
		if len(stored.Items) == 0 {
			return want == 0
		}
		for _, s := range stored.Items {
			piece, err := ingressconfig.Read(s)
			if err != nil {
				t.Fatal(err)
			}
			rig.Set(s.Name, piece)
		}
		response, err := rig.Client(ingressconfig.GatewayFrontend("default", "door"), nil).Get("http://shop.example.com/")
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		return response.StatusCode == want
	})
}

// untilClassIs waits for the class's condition Accepted, which is written after the configuration shards.
func untilClassIs(t *testing.T, client *sdk.Client, want metav1.ConditionStatus) {
	t.Helper()
	poll.True(t, "the class's condition Accepted is "+string(want), func() bool {
		class, err := sdk.Get[*gatewayv1.GatewayClass](t.Context(), client, "", "muster")
		return err == nil && meta.IsStatusConditionPresentAndEqual(class.Status.Conditions, "Accepted", want)
	})
}

func pieceIDs(t *testing.T, client *sdk.Client) (out []string) {
	t.Helper()
	stored, err := sdk.List[*corev1.Secret](t.Context(), client, sdk.ListOptions{Namespace: ingressconfig.Namespace, LabelSelector: ingressconfig.AuthorLabel})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range stored.Items {
		out = append(out, string(s.UID))
	}
	return out
}

func TestGatewayControllerFollowsCRDInstallAndRemoval(t *testing.T) {
	client := startCluster(t)
	manage(t, client)
	site := manifests(t, gatewaySite)
	refused(t, []string{"muster ingress gateway-api"}, "-f", site)
	installGatewayAPI(t)
	if code, out, errs := run("apply", "-f", site); code != 0 {
		t.Fatal(out, errs)
	}
	untilServed(t, client, http.StatusInternalServerError)

	// A route takes effect once its backend exists.
	applied(t, "service/shop created\n", "-f", manifests(t, "{apiVersion: v1, kind: Service, metadata: {name: shop, namespace: default}, spec: {ports: [{name: web, port: 80}]}}"))
	untilServed(t, client, http.StatusOK)
	route := manifests(t, "%s", strings.Split(gatewaySite, "---\n")[1])
	if code, out, errs := run("apply", "--wait", "--timeout", "1m", "-f", route); code != 0 {
		t.Fatal(out, errs)
	}
	if class, err := sdk.Get[*gatewayv1.GatewayClass](t.Context(), client, "", "muster"); err != nil || class.Spec.ControllerName != "muster.io/gateway" {
		t.Errorf("the class is %v: %v", class, err)
	}

	if err := sdk.Delete[*apiextensionsv1.CustomResourceDefinition](t.Context(), client, "", "gateways.gateway.networking.k8s.io", sdk.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	untilServed(t, client, 0)
}

// untilExplained waits until `muster explain` says all of this, and nothing of what begins with "!".
func untilExplained(t *testing.T, kind, name string, want ...string) {
	t.Helper()
	poll.NoError(t, func() error {
		_, stdout, stderr := run("explain", kind, name)
		for _, w := range want {
			if text, not := strings.CutPrefix(w, "!"); strings.Contains(stdout+stderr, text) == not {
				return fmt.Errorf("%s\nwant %q", stdout+stderr, want)
			}
		}
		return nil
	})
}

func TestExplainReportsUnknownClassAndParent(t *testing.T) {
	client := startCluster(t)
	manage(t, client)
	untilExplained(t, "gateway", "door", "muster ingress gateway-api")
	installGatewayAPI(t)
	mistyped := strings.NewReplacer("ClassName: muster", "ClassName: mustre", "[{name: door}]", "[{name: dor}]").Replace(gatewaySite)
	if code, out, errs := run("apply", "-f", manifests(t, "%s", mistyped)); code != 0 {
		t.Fatal(out, errs)
	}
	untilExplained(t, "gateway", "door", "There is no GatewayClass mustre", "UnknownClass")
	untilExplained(t, "httproute", "shop", "There is no Gateway default/dor", "UnknownParent", "has problems")

	if code, out, errs := run("apply", "-f", manifests(t, gatewaySite)); code != 0 {
		t.Fatal(out, errs)
	}
	untilExplained(t, "gateway", "door", "muster, served by Muster", "80/HTTP   *      1")
	untilExplained(t, "httproute", "shop", "Service shop is missing", "Gateway default/door, listener web: ", "!UnknownParent")
}

func TestGatewaysSurviveFailoverAndStopWhenDisabled(t *testing.T) {
	client := startCluster(t)
	stop := manage(t, client)
	installGatewayAPI(t)
	if code, out, errs := run("apply", "-f", manifests(t, gatewaySite)); code != 0 {
		t.Fatal(out, errs)
	}
	untilServed(t, client, http.StatusInternalServerError)
	untilClassIs(t, client, metav1.ConditionTrue)
	stop()

	before := pieceIDs(t, client)
	if err := sdk.Delete[*gatewayv1.GatewayClass](t.Context(), client, "", "muster", sdk.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	stop = manage(t, client)
	untilClassIs(t, client, metav1.ConditionTrue)
	if after := pieceIDs(t, client); !slices.Equal(before, after) {
		t.Errorf("with a new leader, which re-created the class, the shards %v became %v", before, after)
	}
	stop()

	manage(t, client, settings.Ingress)
	untilClassIs(t, client, metav1.ConditionFalse)
	if left := pieceIDs(t, client); len(left) > 0 {
		t.Errorf("the shards %v are left", left)
	}
}

func TestGatewayAPIUpgradesOnlyOlderStandardCRDs(t *testing.T) {
	startServer(t)
	const definition = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: %[1]ss.gateway.networking.k8s.io
  annotations: {api-approved.kubernetes.io: unapproved, gateway.networking.k8s.io/bundle-version: %[3]s, gateway.networking.k8s.io/channel: %[4]s}
spec:
  group: gateway.networking.k8s.io
  names: {plural: %[1]ss, kind: %[2]s}
  scope: Namespaced
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
`
	cases := [][5]string{
		{"httproute", "HTTPRoute", "v1.2.1", "standard", "configured"},
		{"tcproute", "TCPRoute", "v1.10.0", "standard", "skipped: v1.10.0 is newer"},
		{"udproute", "UDPRoute", "v1.2.1", "experimental", "skipped: v1.2.1 is from the experimental channel"},
	}
	for _, c := range cases {
		if code, out, errs := run("apply", "--field-manager", "helm", "-f", manifests(t, definition, c[0], c[1], c[2], c[3])); code != 0 {
			t.Fatal(out, errs)
		}
	}
	out := installGatewayAPI(t)
	for _, c := range cases {
		if want := c[0] + "s.gateway.networking.k8s.io " + c[4]; !strings.Contains(out, want) || strings.Count(out, "/"+c[0]) != 1 {
			t.Errorf("%s\nwant only: %s", out, want)
		}
	}
}
