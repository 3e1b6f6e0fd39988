package cli_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/apiserver"
)

func TestRotateEncryptionKey(t *testing.T) {
	startServer(t, func(c *apiserver.Config) { c.InMemory = false })
	says(t, 0, fmt.Sprint("level ", apiserver.FeatureLevel), "upgrade", "confirm")
	encrypted, keys := regexp.MustCompile(`s1 +encrypted +(\w+)`), map[string]bool{}
	for range 2 {
		says(t, 0, "s1: all data is encrypted with the new key", "rotate", "encryption-key")
		shown := says(t, 0, "The key is stored with the data (servers: s1)", "encryption", "status")
		found := encrypted.FindStringSubmatch(shown)
		if found == nil || keys[found[1]] {
			t.Fatalf("no new key after %v:\n%s", keys, shown)
		}
		keys[found[1]] = true
	}
}

func TestExplainIngress(t *testing.T) {
	startServer(t)
	says(t, 0, "site", "apply", "-f", manifests(t, `
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: site}
spec: {defaultBackend: {service: {name: shop, port: {number: 80}}}}
`))
	says(t, 1, "Service shop is missing", "explain", "ingress", "site")
	says(t, 1, `Ingress "site" not found in namespace shop`, "explain", "ingress", "site", "-n", "shop")

	// The output lists what a restricted user may not read.
	alice := filepath.Join(t.TempDir(), "alice")
	says(t, 0, "", "token", "user", "alice", "--output", alice)
	says(t, 0, "alice", "apply", "-f", manifests(t, `
{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: alice}, rules: [{apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [get]}]}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: alice}, roleRef: {kind: Role, name: alice}, subjects: [{kind: User, name: alice}]}
`))
	t.Setenv("KUBECONFIG", alice)
	untilExplained(t, "ingress", "site", "(no permission to read): IngressClasses, Services in default")
}

func TestCompletionListsNamesFromTheCluster(t *testing.T) {
	startServer(t)
	poll.True(t, "the server's name is completed", func() bool { // One attempt may time out on a busy machine.
		_, out, _ := run("__complete", "member", "remove", "")
		return strings.HasPrefix(out, "s1\n")
	})
}
