package kubeconfig_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/internal/security/pki"
)

func adminPair(t *testing.T) *pki.KeyPair {
	t.Helper()
	ca, err := pki.NewCA("test")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.IssuePair(pki.AdminIdentity(), nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return pair
}

func TestWriteAndLoad(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "server")
	path := filepath.Join(dir, "kubeconfig")
	want := kubeconfig.Access{Cluster: "c1", Server: "https://127.0.0.1:1234", ServerName: "kubernetes", GRPC: []string{"10.0.0.1:6442", "10.0.0.2:6442"}, KeyPair: adminPair(t)}
	if err := kubeconfig.Write(path, want); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file with the key: %v, %v", info, err)
	}
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the server's directory: %v, %v", info, err)
	}
	got, err := kubeconfig.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	if got.Server != want.Server || got.ServerName != want.ServerName || !slices.Equal(got.GRPC, want.GRPC) || got.KeyPair.Identity().User != "kubernetes-admin" {
		t.Errorf("loaded %+v", got)
	}
	var printed bytes.Buffer
	written, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := kubeconfig.Print(&printed, want); err != nil || !bytes.Equal(printed.Bytes(), written) {
		t.Errorf("printed, %v:\n%s\nwritten:\n%s", err, &printed, written)
	}
	want.GRPC = nil
	if err := kubeconfig.Write(path, want); err != nil {
		t.Fatal(err)
	}
	if got, err := kubeconfig.Load(path); err != nil || !slices.Equal(got.GRPC, []string{"127.0.0.1:6442"}) {
		t.Errorf("without the extension: %v, %v", got.GRPC, err)
	}
}

// What kubectl would do by the file, muster's commands do, too.
func TestLoadReadsProxyAndImpersonation(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kubeconfig")
	if err := kubeconfig.Write(path, access(t, "c")); err != nil {
		t.Fatal(err)
	}
	config, err := clientcmd.LoadFromFile(path)
	if err != nil {
		t.Fatal(err)
	}
	config.Clusters["c"].ProxyURL = "socks5://localhost:1080"
	for _, user := range config.AuthInfos {
		user.Impersonate, user.ImpersonateGroups = "alice", []string{"readers"}
	}
	if err := clientcmd.WriteToFile(*config, path); err != nil {
		t.Fatal(err)
	}
	got, err := kubeconfig.Load(path)
	if err != nil || got.Dial == nil || got.Impersonate.User != "alice" || !slices.Equal(got.Impersonate.Groups, []string{"readers"}) {
		t.Errorf("loaded %+v, %v", got, err)
	}
}

func TestWriteToken(t *testing.T) {
	path := filepath.Join(t.TempDir(), "alice")
	admin := access(t, "c1")
	if err := kubeconfig.WriteToken(path, admin, "alice", "secret"); err != nil {
		t.Fatal(err)
	}
	got, err := clientcmd.BuildConfigFromFlags("", path)
	if err != nil || got.Host != admin.Server || got.BearerToken != "secret" || !bytes.Equal(got.CAData, admin.KeyPair.CAPEM()) || len(got.KeyData) > 0 {
		t.Errorf("%+v, %v", got, err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file with the token: %v, %v", info, err)
	}
}

func TestLoadSaysWhatToDo(t *testing.T) {
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "none"))
	if _, err := kubeconfig.Load(""); err == nil || !strings.Contains(err.Error(), "--kubeconfig") {
		t.Errorf("no file: %v", err)
	}
}

// Ordinary users of a server's machine type `muster member`, too.
func TestLoadSaysThatRootHasAFile(t *testing.T) {
	if err := kubeconfig.NoFile("/home/ann/.kube/config", os.ErrPermission); !strings.Contains(err.Error(), "try with sudo") {
		t.Error(err)
	}
	if err := kubeconfig.Unread("/x", errors.New(`error loading config file "/x": open /x: permission denied`)); !strings.Contains(err.Error(), "try with sudo") {
		t.Error(err)
	}
	if err := kubeconfig.NoFile("/home/ann/.kube/config", os.ErrNotExist); strings.Contains(err.Error(), "sudo") {
		t.Error(err)
	}
}

// `muster token create` works on a new server as it stands. Whoever has a file, or names
// one, does not get another cluster instead.
func TestLoadFindsTheServerOfThisMachine(t *testing.T) {
	dir := t.TempDir()
	server, home := filepath.Join(dir, "server"), filepath.Join(dir, "home")
	defer func(was string) { clientcmd.RecommendedHomeFile = was }(clientcmd.RecommendedHomeFile)
	clientcmd.RecommendedHomeFile = home
	if err := kubeconfig.Write(server, access(t, "of-server")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", "")
	if got, err := kubeconfig.LoadBeside("", server); err != nil || got.Cluster != "of-server" {
		t.Errorf("without a kubeconfig of one's own: %+v, %v", got, err)
	}
	mistyped := filepath.Join(dir, "mistyped")
	if _, err := kubeconfig.LoadBeside(mistyped, server); err == nil || !strings.Contains(err.Error(), mistyped) {
		t.Errorf("with --kubeconfig: %v", err)
	}
	t.Setenv("KUBECONFIG", mistyped)
	if _, err := kubeconfig.LoadBeside("", server); err == nil || !strings.Contains(err.Error(), mistyped) {
		t.Errorf("with KUBECONFIG: %v", err)
	}
	t.Setenv("KUBECONFIG", "")
	if err := kubeconfig.Write(home, access(t, "of-user")); err != nil {
		t.Fatal(err)
	}
	if got, err := kubeconfig.LoadBeside("", server); err != nil || got.Cluster != "of-user" {
		t.Errorf("with ~/.kube/config: %+v, %v", got, err)
	}
}
