package cli_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
)

// ends runs a command, and checks its exit code and that its output matches a regular expression.
func ends(t *testing.T, code int, want string, args ...string) string {
	t.Helper()
	got, out, errOut := run(args...)
	if got != code || !regexp.MustCompile(want).MatchString(out+errOut) {
		t.Fatalf("%q: %d, want %d and %s\n%s%s", args, got, code, want, out, errOut)
	}
	return strings.TrimSpace(out)
}

func TestTokenListAndRevoke(t *testing.T) {
	startServer(t)
	joining := ends(t, 0, "", "token", "create", "--role", "node", "--ttl", "1h")
	bob := ends(t, 0, "", "token", "user", "bob", "--ttl", "2h")
	ends(t, 0, "", "token", "user", "alice", "--group", "dev", "--ttl", "3h")
	ends(t, 0, "", "token", "user", "alice", "--ttl", "4h")
	ends(t, 0, "", "token", "user", "carol\nforged", "--ttl", "5h")
	list := ends(t, 0, `^ID .*\n\w+ +join +node .*\n\w+ +user +bob .*\n\w+ +user +alice \(dev\) .*\n.* alice .*\n.*"carol\\nforged".*\n$`, "token", "list")
	carol := strings.Fields(strings.Split(list, "\n")[5])[0]

	ends(t, 2, "specify a token ID", "token", "revoke")
	ends(t, 1, `no token "nothing", so none was revoked`, "token", "revoke", carol, "nothing")
	ends(t, 1, `user "" has no token`, "token", "revoke", "--user", "") // as join tokens have
	ends(t, 0, `^(user token \w+ for alice.* is revoked\n){2}$`, "token", "revoke", "--user", "alice")
	ends(t, 0, `^join token .*\n.* bob .*\n.*carol.*\n$`, "token", "revoke", "--", carol, joining, bob)
	ends(t, 0, `^ID .*\n$`, "token", "list")
	ends(t, 1, "the join token is wrong, revoked", "scheduler", "--join", revokedFor(t, "scheduler"), "--data-dir", t.TempDir(), "--advertise-address", "127.0.0.1")
}

func revokedFor(t *testing.T, role string) string {
	token := ends(t, 0, "", "token", "create", "--role", role)
	ends(t, 0, "is revoked", "token", "revoke", token)
	return token
}

func TestTeamKubeconfigHasNoCredentials(t *testing.T) {
	startServer(t)
	file := filepath.Join(t.TempDir(), "team")
	team := []string{"kubeconfig", "team", "--issuer", "https://login.invalid", "--client-id", "muster", "-o", file}
	ends(t, 2, "--issuer", "kubeconfig", "team", "--client-id", "muster")
	ends(t, 2, "is not allowed in a shared kubeconfig", append(team, "--", "--password=x")...)
	ends(t, 0, "", append(team, "--scope", "groups", "--", "--grant-type=device-code")...)
	ends(t, 1, "already exists", team...)
	config, err := clientcmd.LoadFromFile(file)
	if err != nil {
		t.Fatal(err)
	}
	user := config.AuthInfos[config.Contexts[config.CurrentContext].AuthInfo]
	want := "get-token --oidc-issuer-url=https://login.invalid --oidc-client-id=muster --oidc-extra-scope=groups --grant-type=device-code"
	if len(config.AuthInfos) != 1 || len(user.ClientKeyData)+len(user.Token) > 0 || strings.Join(user.Exec.Args, " ") != want {
		t.Errorf("users: %v", config.AuthInfos)
	}
}

func TestCertificateRenewThroughCluster(t *testing.T) {
	startServer(t)
	file, empty := os.Getenv("KUBECONFIG"), t.TempDir()
	createIdentity(t, empty+"/server", "other") // whose CA is not to be used
	ends(t, 0, `kubernetes-admin +ok .* minutes`, "certificate", "--kubeconfig", file)
	ends(t, 0, "renewed "+file+": the certificate of kubernetes-admin expires in 36. days", "certificate", "renew", "--kubeconfig", file, "--data-dir", empty)
	ends(t, 0, `kubernetes-admin +ok .* 36. days`, "certificate", "--kubeconfig", file)
	ends(t, 0, "^ID ", "token", "list")
}

func TestCertificateListAndRenewAfterExpiry(t *testing.T) {
	const day = 24 * time.Hour
	dir := filepath.Join(t.TempDir(), "server")
	createIdentity(t, dir, "s1")
	ends(t, 0, `(?s)CA +ok.*muster:server:s1 +ok.*scheduler +ok.*controller-manager +ok.*kubernetes-admin +ok`, "certificate", "--data-dir", dir)
	ca, err := pki.LoadCA(join.PKIDir(dir))
	if err != nil {
		t.Fatal(err)
	}
	// issued replaces the server's certificate and its kubeconfig with ones that were issued some time ago.
	issued := func(ago time.Duration) {
		then := time.Now().Add(-ago)
		randtest.Bubble(t, func(t *testing.T) {
			time.Sleep(time.Until(then))
			pair, err := join.LoadPair(dir, "server")
			if err == nil {
				_, err = pair.Reissue(ca)
			}
			if err != nil {
				t.Fatal(err)
			}
			admin, err := ca.IssuePair(pki.AdminIdentity(), nil, pki.CertificateLife)
			if err == nil {
				err = kubeconfig.Write(dir+"/kubeconfig", kubeconfig.Access{Cluster: "c", Server: "https://127.0.0.1:1", KeyPair: admin})
			}
			if err != nil {
				t.Fatal(err)
			}
		})
	}
	issued(300 * day)
	ends(t, 1, "(?s)muster:server:s1 +expiring.*expires in 6. days: run `muster certificate renew`", "certificate", "--data-dir", dir)
	issued(400 * day)
	ends(t, 1, "(?s)kubernetes-admin +expired.*expired 3. days ago", "certificate", "--data-dir", dir)
	ends(t, 0, `^(renewed .* expires in 36. days\n){4}$`, "certificate", "renew", "--data-dir", dir)
	ends(t, 0, "", "certificate", "--data-dir", dir)
	if pair, err := join.LoadPair(dir, "server"); err != nil || pair.Leaf().VerifyHostname("127.0.0.1") != nil {
		t.Errorf("the server's addresses are lost (%v)", err)
	}
}

func TestNodeRevoke(t *testing.T) {
	startServer(t)
	manifest := filepath.Join(t.TempDir(), "node.yaml")
	if err := os.WriteFile(manifest, []byte("{apiVersion: v1, kind: Node, metadata: {name: n1}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	ends(t, 0, "created", "apply", "-f", manifest)
	ends(t, 0, `n1 +NotReady +- +- `, "node", "list")
	ends(t, 0, `"name": "n1"`, "node", "ls", "-o", "json")
	ends(t, 0, "(?s)no Node n2.*Nothing was changed", "node", "revoke", "n2", "--force", "--dry-run")
	ends(t, 1, "no record of a node", "node", "revoke", "n2")
	ends(t, 0, "node n2 is revoked", "node", "revoke", "n2", "--force")
	for range 2 {
		ends(t, 0, "(?s)node n1 is revoked.*muster rotate gossip-key", "node", "revoke", "n1")
	}
	ends(t, 0, "created", "apply", "-f", manifest) // The Node was deleted.
	ends(t, 1, "no other role", "token", "create", "--node", "n1", "--role", "server")
	ends(t, 0, "", "token", "create", "--node", "n1")
	ends(t, 0, `join +node \(n1\)`, "token", "list")
}
