package cli_test

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

func TestTopUsageErrors(t *testing.T) {
	t.Setenv("KUBECONFIG", "/none")
	for args, want := range map[string]string{
		"web":                   `unknown type "web"`,
		"workload/web":          "such as deploy/web",
		"pod/shop/web":          "select a namespace with --namespace",
		"pod/web -A":            "applies only to lists",
		"--since 1h --until 2h": "at least one minute before --until",
		"--since 400d":          "at most 90 days",
		"--sort-by age":         "choose cpu, memory, restarts or name",
		"--width 5":             "at least 44",
	} {
		if code, _, complaint := run(strings.Fields("top " + args)...); code != 2 || !strings.Contains(complaint, want) {
			t.Errorf("%s: exit %d, %s", args, code, complaint)
		}
	}
}

// serveMetrics starts a server, and selects it with a kubeconfig for the namespace shop.
func serveMetrics(t *testing.T, handler http.HandlerFunc) {
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	path := filepath.Join(t.TempDir(), "kubeconfig")
	if err := clientcmd.WriteToFile(clientcmdapi.Config{
		CurrentContext: "c",
		Contexts:       map[string]*clientcmdapi.Context{"c": {Cluster: "c", AuthInfo: "alice", Namespace: "shop"}},
		Clusters:       map[string]*clientcmdapi.Cluster{"c": {Server: server.URL, CertificateAuthorityData: ca}},
		AuthInfos:      map[string]*clientcmdapi.AuthInfo{"alice": {Token: "secret"}},
	}, path); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", path)
}

func TestTopUsesTheContextsTokenAndNamespace(t *testing.T) {
	serveMetrics(t, func(w http.ResponseWriter, r *http.Request) {
		var result string
		if r.Header.Get("Authorization") == "Bearer secret" && strings.Contains(r.FormValue("query"), `namespace="shop"`) {
			result = fmt.Sprintf(`{"metric":{"pod":"web"},"values":[[%s,"2"]]}`, r.FormValue("end"))
		}
		_, _ = fmt.Fprintf(w, `{"data":{"result":[%s]},"warnings":["node b is down"]}`, result)
	})
	for _, test := range []struct {
		args           string
		code           int
		out, complaint string
	}{
		{"pods", 0, "\nweb     2     2", ""},
		{"pod web --width 80", 0, "Pod shop/web", ""},
		{"pods -n other", 0, "", `No metrics for pods in namespace "other"`},
		{"pods -n other -o json", 0, `"objects": []`, ""},
		{"pod/web -n other", 1, "", `no metrics for Pod "web" in namespace "other"`},
	} {
		code, out, complaint := run(strings.Fields("top " + test.args)...)
		if code != test.code || !strings.Contains(out, test.out) || !strings.Contains(complaint, test.complaint) || strings.Count(complaint, "Warning: node b is down") != 1 {
			t.Errorf("%s: exit %d\n%s%s", test.args, code, out, complaint)
		}
	}
}
