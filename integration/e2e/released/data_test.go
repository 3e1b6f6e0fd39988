//go:build e2e

package released_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/security/pki"
)

// The name and address of the server that stored the data in testdata.
const (
	serverName    = "s1"
	serverAddress = "10.99.0.1"
)

// TestReleasedDataOpens opens a data directory and restores a backup of each release, and
// compares the objects with those that the release served.
func TestReleasedDataOpens(t *testing.T) {
	harness.MustOutput(t, "ip", "address", "add", serverAddress+"/24", "dev", "lo")
	t.Cleanup(func() {
		if _, err := harness.Output(context.Background(), "ip", "address", "del", serverAddress+"/24", "dev", "lo"); err != nil {
			t.Error(err)
		}
	})
	for _, r := range releases {
		t.Run(fmt.Sprintf("format %d", r.level), func(t *testing.T) {
			fixture := filepath.Join("testdata", strconv.Itoa(r.level))
			want := readObjects(t, filepath.Join(fixture, "objects.json.gz"))
			tmp := t.TempDir()
			harness.MustOutput(t, "tar", "-xzf", filepath.Join(fixture, "data.tar.gz"), "-C", tmp)
			data := filepath.Join(tmp, serverName)

			t.Run("data directory", func(t *testing.T) { checkServes(t, harness.Muster(), data, want) })
			// Until the feature level is raised, the release must still be able to open the data.
			t.Run("rollback", func(t *testing.T) { checkServes(t, r.binary(t), data, want) })
			t.Run("backup", func(t *testing.T) {
				restored := filepath.Join(tmp, "restored")
				args := append([]string{"snapshot", "restore", filepath.Join(fixture, "backup.snap")}, serverFlags(restored)...)
				if r.level >= 2 { // These backups are encrypted.
					args = append(args, "--key-file", filepath.Join(data, "recovery.key"), "--keep-identity")
				}
				harness.MustOutput(t, harness.Muster(), args...)
				checkServes(t, harness.Muster(), restored, want)
			})
		})
	}
}

func serverFlags(dir string) []string {
	return []string{"--name", serverName, "--advertise-address", serverAddress, "--data-dir", dir}
}

// checkServes starts a server on a data directory and checks that it serves the objects.
func checkServes(t *testing.T, binary, dir string, want []object) {
	t.Helper()
	server := start(t, binary, append([]string{"server"}, serverFlags(dir)...)...)
	var config *rest.Config
	server.await(t, func() (err error) {
		if config, err = adminConfig(dir); err != nil {
			return err
		}
		return discovery.NewDiscoveryClientForConfigOrDie(config).RESTClient().Get().AbsPath("/readyz").Do(t.Context()).Error()
	})
	served := listAll(t, config)
	for _, old := range want {
		for _, difference := range old.compare(served[old.key]) {
			t.Errorf("%s: %s", old.key, difference)
		}
	}
	t.Logf("compared %d objects", len(want))
	server.stop(t)
	if state := server.cmd.ProcessState; !state.Success() {
		t.Errorf("server shutdown: %s", state)
	}
}

// adminConfig issues a new client certificate, because the one in the stored kubeconfig expires
// a year after the fixture was created.
func adminConfig(dir string) (*rest.Config, error) {
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(dir, "kubeconfig"))
	if err != nil {
		return nil, err
	}
	ca, err := pki.LoadCA(filepath.Join(dir, "pki"))
	if err != nil {
		return nil, err
	}
	config.QPS, config.WarningHandler = -1, rest.NoWarnings{}
	config.CertData, config.KeyData, err = ca.Issue(pki.AdminIdentity(), nil, time.Hour)
	return config, err
}

// listAll lists the objects of every resource that the server serves.
func listAll(t *testing.T, config *rest.Config) map[objectKey]*unstructured.Unstructured {
	t.Helper()
	groups, err := discovery.NewDiscoveryClientForConfigOrDie(config).ServerPreferredResources()
	if err != nil {
		t.Fatal(err)
	}
	resources, err := discovery.GroupVersionResources(discovery.FilteredBy(discovery.SupportsAllVerbs{Verbs: []string{"list"}}, groups))
	if err != nil {
		t.Fatal(err)
	}
	client := dynamic.NewForConfigOrDie(config)
	objects := map[objectKey]*unstructured.Unstructured{}
	for resource := range resources {
		list, err := client.Resource(resource).List(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatalf("list %s: %v", resource, err)
		}
		for _, item := range list.Items {
			objects[objectKey{item.GetKind(), item.GetNamespace(), item.GetName()}] = &item
		}
	}
	return objects
}
