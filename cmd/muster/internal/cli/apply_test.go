package cli_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/apiserver"
)

// startServer runs a single API server until the test ends, and points KUBECONFIG at it.
func startServer(t *testing.T, change ...func(*apiserver.Config)) {
	t.Helper()
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	issue := func(id pki.Identity) *pki.KeyPair {
		pair, err := ca.IssuePair(id, pki.ServerAddresses("127.0.0.1"), time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		return pair
	}
	var doors [3]net.Listener
	for i := range doors {
		if doors[i], err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
	}
	config := apiserver.Config{
		Name: "s1", DataDir: t.TempDir(), AdvertiseAddress: "127.0.0.1", ClusterID: "test",
		RESTListener: doors[0], GRPCListener: doors[1], RaftListener: doors[2],
		Authority: ca, KeyPair: issue(pki.ServerIdentity("s1")), Bootstrap: true, InMemory: true,
		Logger: slog.New(slog.DiscardHandler),
	}
	for _, f := range change {
		f(&config)
	}
	server, err := apiserver.New(config)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- server.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("run: %v", err)
		}
	})
	ready, stop := context.WithTimeout(ctx, poll.Limit)
	defer stop()
	if err := server.WaitReady(ready); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "kubeconfig")
	if err := kubeconfig.Write(path, kubeconfig.Access{Cluster: "test", Server: "https://" + doors[0].Addr().String(),
		GRPC: []string{doors[1].Addr().String()}, KeyPair: issue(pki.AdminIdentity())}); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", path)
}

// shop is a namespace and its objects, in reverse dependency order.
const shop = `apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: %s
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: jwilder/whoami}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: settings, namespace: shop}
data: {color: %s}
---
apiVersion: v1
kind: Namespace
metadata: {name: shop, labels: {team: shop}}
`

// manifests writes a manifest file, and returns its path.
func manifests(t *testing.T, text string, args ...any) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "shop.yaml")
	if err := os.WriteFile(path, fmt.Appendf(nil, text, args...), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func applied(t *testing.T, want string, args ...string) {
	t.Helper()
	code, out, errs := run(append([]string{"apply"}, args...)...)
	if code != 0 || out != want {
		t.Errorf("muster apply %s: code %d\n%s%s\nwant:\n%s", strings.Join(args, " "), code, out, errs, want)
	}
}

func refused(t *testing.T, want []string, args ...string) (stdout string) {
	t.Helper()
	code, out, errs := run(append([]string{"apply"}, args...)...)
	for _, w := range want {
		if code != 1 || !strings.Contains(errs, w) {
			t.Errorf("muster apply %s: code %d\n%s%s\nwant: %s", strings.Join(args, " "), code, out, errs, w)
		}
	}
	return out
}

func TestApplyAtomic(t *testing.T) {
	startServer(t)
	// If one object is rejected, none is created.
	out := refused(t, []string{"nothing was applied: deployment.apps/web in namespace shop (", "shop.yaml:1) was rejected: ", "spec.replicas"},
		"--atomic", "-f", manifests(t, shop, "-1", "red"))
	if out != "" {
		t.Errorf("the output reports changes: %s", out)
	}
	good := manifests(t, shop, "2", "red")
	applied(t, "deployment.apps/web created (server dry run)\nconfigmap/settings created (server dry run)\nnamespace/shop created (server dry run)\n",
		"--atomic", "--dry-run=server", "-f", good)
	applied(t, "deployment.apps/web created\nconfigmap/settings created\nnamespace/shop created\n", "--atomic", "-f", good)
	applied(t, "deployment.apps/web unchanged\nconfigmap/settings unchanged\nnamespace/shop unchanged\n", "--atomic", "-f", good)
	applied(t, "deployment.apps/web unchanged\nconfigmap/settings configured\nnamespace/shop unchanged\n", "--atomic", "-f", manifests(t, shop, "2", "blue"))
	// The valid ConfigMap stays unchanged, because the Deployment is rejected.
	refused(t, []string{"nothing was applied: deployment.apps/web"}, "--atomic", "-f", manifests(t, shop, "-1", "green"))
	applied(t, "deployment.apps/web unchanged\nconfigmap/settings unchanged\nnamespace/shop unchanged\n", "--atomic", "-f", manifests(t, shop, "2", "blue"))
	// Another field manager sets a conflicting value.
	refused(t, []string{"conflict", "--force-conflicts"}, "--atomic", "--field-manager", "painter", "-f", manifests(t, shop, "2", "black"))
	applied(t, "deployment.apps/web configured\nconfigmap/settings configured\nnamespace/shop configured\n",
		"--atomic", "--field-manager", "painter", "--force-conflicts", "-f", manifests(t, shop, "2", "black"))
}

func TestApplySequential(t *testing.T) {
	startServer(t)
	out := refused(t, []string{"1 of 3 objects were not applied", "deployment.apps/web in namespace shop (", "spec.replicas"}, "-f", manifests(t, shop, "-1", "red"))
	if out != "namespace/shop created\nconfigmap/settings created\n" {
		t.Errorf("applied:\n%s", out)
	}
	applied(t, "namespace/shop unchanged\nconfigmap/settings unchanged\ndeployment.apps/web created\n", "-f", manifests(t, shop, "1", "red"))
	// Files often begin with the same namespace. If two differ, the last one applies.
	applied(t, "namespace/shop unchanged\nnamespace/shop configured\n", "-f", manifests(t, "%s", strings.Repeat(
		"---\napiVersion: v1\nkind: Namespace\nmetadata: {name: shop, labels: {team: shop}}\n", 2)+
		"---\napiVersion: v1\nkind: Namespace\nmetadata: {name: shop, labels: {team: web}}\n"))
	// The namespace of a cluster-scoped object is ignored.
	applied(t, "ingressclass.networking.k8s.io/a created\n", "-f",
		manifests(t, "%s", "apiVersion: networking.k8s.io/v1\nkind: IngressClass\nmetadata: {name: a, namespace: shop}\nspec: {controller: a.example/b}\n"))
}

// Errors that the client can detect are reported before any request is sent.
func TestApplyRejectsInvalidManifests(t *testing.T) {
	startServer(t)
	const cm = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s}\n"
	many := strings.Builder{}
	for i := range 1001 {
		fmt.Fprintf(&many, "---\n"+cm, fmt.Sprint("c", i))
	}
	for name, test := range map[string]struct{ text, want string }{
		"a kind that is not served": {"apiVersion: example.com/v1\nkind: Toy\nmetadata: {name: a}\n", `no matches for kind "Toy" in version "example.com/v1"`},
		"a mistyped kind":           {"apiVersion: v1\nkind: ConfigMapp\nmetadata: {name: a}\n", "did you mean ConfigMap?"},
		"a version that is gone":    {"apiVersion: batch/v2alpha1\nkind: CronJob\nmetadata: {name: a}\n", "batch/v2alpha1 no longer exists; use batch/v1"},
		"two meanings":              {fmt.Sprintf(cm+"---\n"+cm+"data: {a: b}\n", "a", "a"), "configmap/a in namespace default is defined twice with different content, in "},
		"nothing":                   {"# nothing\n", "no objects found"},
		"too many":                  {many.String(), "1001 objects exceed the limit of 1000 per transaction"},
		"a number as a text":        {"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {port: 80}\n", "put numbers, and words like true and yes, in quotes"},
		"a text as a number":        {"apiVersion: v1\nkind: Service\nmetadata: {name: a}\nspec: {ports: [{port: '80'}]}\n", "write them without quotes"},
		"no such namespace":         {fmt.Sprintf(cm, "a, namespace: none"), "or create it: kubectl create namespace none"},
		"an unknown field":          {"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndaata: {}\n", "shop.yaml:1): failed to create typed patch object (default/a; /v1, Kind=ConfigMap): .daata"},
	} {
		refused(t, []string{test.want}, "--atomic", "-f", manifests(t, "%s", test.text))
		if t.Failed() {
			t.Fatalf("that was %s", name)
		}
	}
	for args, want := range map[string]string{
		"":                            "needs -f",
		"shop.yaml":                   "muster apply -f shop.yaml",
		"-k shop -f shop.yaml":        "-k cannot be combined",
		"-k shop --prune --wait":      "takes the name",
		"-k shop --prune=":            "invalid inventory name",
		"-k shop --prune=false":       "takes the name",
		"-k shop --confirm-prune 1":   "needs --prune",
		"--prune -f shop.yaml":        "takes the name",
		"-f none --server-side=false": "always uses server-side apply",
	} {
		code, _, errs := run(append([]string{"apply"}, strings.Fields(args)...)...)
		if (code != 2 && want != "") || !strings.Contains(errs, want) {
			t.Errorf("muster apply %s: code %d, %s; want %q", args, code, errs, want)
		}
	}
}

// A kubeconfig with a token and no certificate is sufficient.
func TestApplyWithBearerToken(t *testing.T) {
	startServer(t)
	path := filepath.Join(t.TempDir(), "alice")
	if code, _, errs := run("token", "user", "alice", "--group", "system:masters", "--output", path); code != 0 {
		t.Fatal(errs)
	}
	applied(t, "namespace/a created\n", "--kubeconfig", path, "-f", manifests(t, "{apiVersion: v1, kind: Namespace, metadata: {name: a}}"))
	if code, _, errs := run("kubeconfig", "--output", "-", "--kubeconfig", path); code != 1 || !strings.Contains(errs, "has a bearer token, but this command needs a client certificate") {
		t.Errorf("kubeconfig: code %d, %s", code, errs)
	}
}

func TestApplyAtomicWithMaximumObjects(t *testing.T) {
	startServer(t)
	var text strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&text, "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: c%d}\ndata: {k: %q}\n", i, strings.Repeat("x", 1024))
	}
	code, out, errs := run("apply", "--atomic", "-n", "default", "-f", manifests(t, "%s", text.String()))
	if code != 0 || strings.Count(out, " created\n") != 1000 {
		t.Errorf("code %d, %d created, %s", code, strings.Count(out, " created\n"), errs)
	}
}
