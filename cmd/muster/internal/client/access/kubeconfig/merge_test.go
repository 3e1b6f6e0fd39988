package kubeconfig_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
)

// others is a file as kubeadm and cloud tools write it.
const others = `apiVersion: v1
kind: Config
current-context: prod
clusters:
- name: prod
  cluster: {server: "https://prod.example.com", certificate-authority: pki/ca.crt}
- name: muster
  cluster: {server: "https://other.example.com"}
users:
- name: kubernetes-admin
  user: {token: secret}
contexts:
- name: prod
  context: {cluster: prod, user: kubernetes-admin, namespace: shop}
`

func access(t *testing.T, name string) kubeconfig.Access {
	t.Helper()
	return kubeconfig.Access{Cluster: name, Server: "https://127.0.0.1:6443", GRPC: []string{"127.0.0.1:6442"}, KeyPair: adminPair(t)}
}

func writeFile(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config")
	if err := os.WriteFile(path, []byte(text), 0o640); err != nil {
		t.Fatal(err)
	}
	return path
}

func load(t *testing.T, path string) *clientcmdapi.Config {
	t.Helper()
	config, err := clientcmd.LoadFromFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return config
}

func merge(t *testing.T, path string, a kubeconfig.Access) kubeconfig.Merged {
	t.Helper()
	merged, err := kubeconfig.Merge(path, a)
	if err != nil {
		t.Fatal(err)
	}
	return merged
}

func TestMergeKeepsOtherClusters(t *testing.T) {
	path := writeFile(t, others)
	before := load(t, path)
	a := access(t, "muster")
	for range 2 { // the second time changes nothing
		merge(t, path, a)
		after := load(t, path)
		if after.CurrentContext != "muster-2" || len(after.Clusters) != 3 || len(after.AuthInfos) != 2 || len(after.Contexts) != 2 {
			t.Fatalf("current %q; %d clusters, %d users, %d contexts", after.CurrentContext, len(after.Clusters), len(after.AuthInfos), len(after.Contexts))
		}
		for name, cluster := range before.Clusters {
			if !reflect.DeepEqual(after.Clusters[name], cluster) {
				t.Errorf("cluster %s became %+v", name, after.Clusters[name])
			}
		}
		if !reflect.DeepEqual(after.AuthInfos["kubernetes-admin"], before.AuthInfos["kubernetes-admin"]) || !reflect.DeepEqual(after.Contexts["prod"], before.Contexts["prod"]) {
			t.Errorf("the other cluster's user or context changed: %+v", after)
		}
	}
	got, err := kubeconfig.Load(path)
	if err != nil || got.Server != a.Server || !slices.Equal(got.GRPC, a.GRPC) {
		t.Errorf("the new context leads to %+v, %v", got, err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o640 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	if files, err := os.ReadDir(filepath.Dir(path)); err != nil || len(files) != 1 {
		t.Errorf("left beside the file: %v, %v", files, err)
	}
}

func TestMergeUpdatesTheSameCluster(t *testing.T) {
	path := filepath.Join(t.TempDir(), "new", "config")
	a := access(t, "muster")
	merge(t, path, a)
	config := load(t, path)
	config.Contexts["muster"].Namespace = "shop"
	if err := clientcmd.WriteToFile(*config, path); err != nil {
		t.Fatal(err)
	}
	a.Server = "https://balancer.example.com:6443"
	if merged := merge(t, path, a); merged != (kubeconfig.Merged{Context: "muster", Previous: "muster"}) {
		t.Errorf("%+v", merged)
	}
	after := load(t, path)
	if len(after.Clusters) != 1 || after.Clusters["muster"].Server != a.Server || after.Contexts["muster"].Namespace != "shop" {
		t.Errorf("%+v", after)
	}
}

// Scripts that write to a new file, or to one that mktemp made, get the same as ever.
func TestMergeIntoNothing(t *testing.T) {
	a := access(t, "muster")
	want := filepath.Join(t.TempDir(), "want")
	if err := kubeconfig.Write(want, a); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(want)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{writeFile(t, ""), filepath.Join(t.TempDir(), "a", "b")} {
		merge(t, path, a)
		if got, err := os.ReadFile(path); err != nil || string(got) != string(text) {
			t.Errorf("%v\n%s\nwant\n%s", err, got, text)
		}
	}
}

func TestMergeFollowsLinks(t *testing.T) {
	path := writeFile(t, others)
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	merge(t, link, access(t, "muster"))
	if target, err := os.Readlink(link); err != nil || target != path || load(t, path).CurrentContext != "muster-2" {
		t.Errorf("the link leads to %q, %v", target, err)
	}
}

// What is not understood would be lost, so it is left alone.
func TestMergeRefusesBrokenFiles(t *testing.T) {
	for _, text := range []string{
		"apiVersion: v1\nkind: Config\nclusters: [", "hello", "apiVersion: v1\nkind: Secret\n", `{"auths": {"registry": {}}}`,
		others + "from-the-future: true\n", others + "current-context: twice\n",
	} {
		path := writeFile(t, text)
		_, err := kubeconfig.Merge(path, access(t, "muster"))
		if err == nil || !strings.Contains(err.Error(), "choose another file") {
			t.Errorf("%q: %v", text, err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != text {
			t.Errorf("%q became %q, %v", text, got, err)
		}
	}
}

func TestConcurrentMerges(t *testing.T) {
	path := writeFile(t, others)
	var group sync.WaitGroup
	for _, name := range []string{"a", "b", "c", "d"} {
		a := access(t, name)
		group.Go(func() {
			if _, err := kubeconfig.Merge(path, a); err != nil {
				t.Error(err)
			}
		})
	}
	group.Wait()
	if config := load(t, path); len(config.Clusters) != 6 || len(config.Contexts) != 5 {
		t.Errorf("%d clusters, %d contexts", len(config.Clusters), len(config.Contexts))
	}
}

// As kubectl does it: relative names of files are relative to the kubeconfig, and
// KUBECONFIG may name several.
func TestLoadAsKubectl(t *testing.T) {
	dir := t.TempDir()
	a := access(t, "muster")
	for name, content := range map[string][]byte{"ca.crt": a.KeyPair.CAPEM(), "me.crt": a.KeyPair.CertificatePEM(), "me.key": a.KeyPair.KeyPEM()} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(dir, "config")
	if err := os.WriteFile(path, []byte(`{"apiVersion": "v1", "kind": "Config", "current-context": "c",
		"clusters": [{"name": "c", "cluster": {"server": "https://127.0.0.1:6443", "certificate-authority": "ca.crt"}}],
		"users": [{"name": "u", "user": {"client-certificate": "me.crt", "client-key": "me.key"}}],
		"contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}]}`), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", filepath.Join(dir, "none")+string(filepath.ListSeparator)+path)
	for _, named := range []string{"", path} {
		if got, err := kubeconfig.Load(named); err != nil || got.KeyPair.Identity().User != "kubernetes-admin" {
			t.Errorf("%q: %+v, %v", named, got, err)
		}
	}

	// The first file of several decides on the current context. Others are named.
	other := filepath.Join(dir, "other")
	if err := kubeconfig.Write(other, access(t, "second")); err != nil {
		t.Fatal(err)
	}
	t.Setenv("KUBECONFIG", path+string(filepath.ListSeparator)+other)
	for name, want := range map[string]string{"": "c", "c": "c", "second": "second"} {
		if got, err := kubeconfig.LoadContext("", name); err != nil || got.Cluster != want {
			t.Errorf("context %q: %+v, %v", name, got, err)
		}
	}
	if _, err := kubeconfig.LoadContext("", "third"); err == nil || !strings.Contains(err.Error(), `no context "third"; available contexts: c, second`) {
		t.Errorf("one that is not there: %v", err)
	}
	if got := kubeconfig.Contexts(""); !slices.Equal(got, []string{"c", "second"}) {
		t.Errorf("contexts %q", got)
	}
}

// A program that was killed while it wrote the file has left its lock.
func TestMergeRemovesStaleLock(t *testing.T) {
	path := writeFile(t, "")
	left, hourAgo := path+".lock", time.Now().Add(-time.Hour)
	if err := errors.Join(os.WriteFile(left, nil, 0o600), os.Chtimes(left, hourAgo, hourAgo)); err != nil {
		t.Fatal(err)
	}
	if _, err := kubeconfig.Merge(path, access(t, "c")); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(left); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the lock: %v", err)
	}
}
