//go:build e2e

package released_test

import (
	"context"
	"path/filepath"
	"strconv"
	"strings"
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

// reports show stored data that is not an object, in the fixtures from a feature level on. The histories of changes and
// alerts are missing, because their records expire.
var reports = []struct {
	level         int
	command, want string
}{
	{5, "backup host-path list", "/mnt/media excluded"},
	{5, "rotate status", "signing key uses RS256"},
	{6, "settings", "backup-keep 28"},
	{6, "history applications -A", "ledger"},
}

// TestReleasedDataOpens opens a data directory and restores a backup of each release, and
// compares the objects with those that the release served.
func TestReleasedDataOpens(t *testing.T) {
	harness.MustOutput(t, "ip", "address", "add", serverAddress+"/24", "dev", "lo")
	t.Cleanup(func() {
		if _, err := harness.Output(context.Background(), "ip", "address", "del", serverAddress+"/24", "dev", "lo"); err != nil {
			t.Error(err)
		}
	})
	for _, r := range harness.Releases() {
		t.Run(r.Version, func(t *testing.T) {
			fixture := filepath.Join("testdata", strconv.Itoa(r.Level))
			want := readObjects(t, filepath.Join(fixture, "objects.json.gz"))
			tmp := t.TempDir()
			harness.MustOutput(t, "tar", "-xzf", filepath.Join(fixture, "data.tar.gz"), "-C", tmp)
			data := filepath.Join(tmp, serverName)

			t.Run("data directory", func(t *testing.T) { checkServes(t, harness.Muster(), data, r.Level, want) })
			if r == harness.LatestRelease() { // Until the feature level is raised, it must still be able to open the data.
				t.Run("rollback", func(t *testing.T) { checkServes(t, releasedBinary(t, r), data, r.Level, want) })
			}
			t.Run("backup", func(t *testing.T) {
				restored := filepath.Join(tmp, "restored")
				args := append([]string{"backup", "restore-cluster", filepath.Join(fixture, "backup.snap")}, serverFlags(restored)...)
				if r.Level >= 2 { // These backups are encrypted.
					args = append(args, "--key-file", filepath.Join(data, "recovery.key"), "--keep-identity")
				}
				harness.MustOutput(t, harness.Muster(), args...)
				checkServes(t, harness.Muster(), restored, r.Level, want)
			})
		})
	}
}

func serverFlags(dir string) []string {
	return []string{"--name", serverName, "--advertise-address", serverAddress, "--data-dir", dir}
}

// checkServes starts a server on a data directory and checks that it serves the objects, and the reports of a feature level.
func checkServes(t *testing.T, binary, dir string, level int, want []object) {
	t.Helper()
	server := start(t, binary, append([]string{"server"}, serverFlags(dir)...)...)
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	var config *rest.Config
	server.await(t, func() (err error) {
		if config, err = adminConfig(dir, kubeconfig); err != nil {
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
	for _, report := range reports {
		if level < report.level {
			continue
		}
		out := harness.MustOutput(t, binary, append(strings.Fields(report.command), "--kubeconfig", kubeconfig)...)
		if !strings.Contains(strings.Join(strings.Fields(out), " "), report.want) {
			t.Errorf("muster %s does not print %q:\n%s", report.command, report.want, out)
		}
	}
	server.stop(t)
	if state := server.cmd.ProcessState; !state.Success() {
		t.Errorf("server shutdown: %s", state)
	}
}

// adminConfig writes a kubeconfig with a new client certificate, because the one in the stored kubeconfig expires
// a year after the fixture was created.
func adminConfig(dir, kubeconfig string) (*rest.Config, error) {
	stored, err := clientcmd.LoadFromFile(filepath.Join(dir, "kubeconfig"))
	if err != nil {
		return nil, err
	}
	ca, err := pki.LoadCA(filepath.Join(dir, "pki"))
	if err != nil {
		return nil, err
	}
	for _, user := range stored.AuthInfos {
		user.ClientCertificateData, user.ClientKeyData, err = ca.Issue(pki.AdminIdentity(), nil, time.Hour)
		if err != nil {
			return nil, err
		}
	}
	if err := clientcmd.WriteToFile(*stored, kubeconfig); err != nil {
		return nil, err
	}
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return nil, err
	}
	config.QPS, config.WarningHandler = -1, rest.NoWarnings{}
	return config, nil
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
