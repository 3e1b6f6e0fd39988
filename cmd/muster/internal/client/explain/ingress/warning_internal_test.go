package ingress

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/services/controllermanager/features/ingress/offline"
)

func TestTheControllersWarningsAreUnderstood(t *testing.T) {
	for _, c := range []struct {
		annotation, host, path string
		want                   bool
	}{
		{`use-regex": "true`, "a.test", "/(?!a)", true}, {`use-regex": "false`, "a.test", "/a/*", false},
		{`auth-url": "https://$host/auth`, "", "/", true}, {`ssl-passthrough": "true`, "a.test", "/part", true},
		{`proxy-body-size": "much`, "a.test", "/", false},
		{`configuration-snippet": "deny all;`, "a.test", "/", false},
	} {
		cluster := offline.New()
		if _, err := cluster.Add(fmt.Appendf(nil, `{"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"annotations": {"nginx.ingress.kubernetes.io/%s"}},
			"spec": {"rules": [{"host": %q, "http": {"paths": [{"path": %q, "backend": {"service": {"name": "web"}}}]}}]}}`, c.annotation, c.host, c.path), "a"); err != nil {
			t.Fatal(err)
		}
		_, findings := cluster.Translate()
		got := false
		for _, f := range findings {
			got = got || onlyControllerSees(f.Cause)
		}
		if got != c.want {
			t.Errorf("%+v: in the way is %t", c, got)
		}
	}
}
