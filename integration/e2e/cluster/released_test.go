//go:build e2e

package cluster_test

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utiljson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/pki"
)

// releasedAddress is that of the server whose data testdata/released holds.
const releasedAddress = "10.99.0.1"

// shown is an object as clients saw it when its data was stored.
type shown struct {
	kind, namespace, name, uid string
	content                    map[string]any
}

// UnmarshalJSON reads a row of objects.json.gz: apiVersion, kind, namespace, name,
// uid, creation time and content, which is JSON in a string.
func (s *shown) UnmarshalJSON(text []byte) error {
	var row [7]string
	if err := json.Unmarshal(text, &row); err != nil {
		return err
	}
	s.kind, s.namespace, s.name, s.uid = row[1], row[2], row[3], row[4]
	return utiljson.Unmarshal([]byte(row[6]), &s.content) // numbers as client-go has them
}

func (s *shown) key() string { return s.kind + " " + s.namespace + "/" + s.name }

// changing are kinds that the cluster itself writes all the time, or that expire.
var changing = []string{"Event", "Lease", "Node", "EndpointSlice", "Endpoints", "Pod", "ReplicaSet", "ComponentStatus"}

// TestReleasedDataOpens opens what each released version stored, both a data
// directory and a backup, and compares every object with what clients saw then.
// The released version must be able to go on with a directory that this version
// had open: until the feature level rises, an upgrade can be taken back.
func TestReleasedDataOpens(t *testing.T) {
	formats, err := filepath.Glob(filepath.Join("testdata", "released", "*"))
	if err != nil || len(formats) == 0 {
		t.Fatalf("no released data: %v", err)
	}
	released, err := harness.Released(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, format := range formats {
		want := readShown(t, filepath.Join(format, "objects.json.gz"))
		m := newMachine(t, nil, 240)
		ip(t, "-n", m.namespace, "addr", "add", releasedAddress+"/24", "dev", "eth0")
		if out, err := harness.Run(t.Context(), "", "tar", "-xzf", filepath.Join(format, "data.tar.gz"), "-C", m.dir); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		restored := filepath.Join(m.dir, "restored")
		if out, err := m.run(t, harness.Muster(), "snapshot", "restore", filepath.Join(format, "backup.snap"),
			"--name", "s1", "--advertise-address", releasedAddress, "--data-dir", restored); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		for _, step := range []struct{ name, binary, dir string }{
			{"data directory", harness.Muster(), filepath.Join(m.dir, "s1")},
			{"data directory, again by the released version", released, filepath.Join(m.dir, "s1")},
			{"backup", harness.Muster(), restored},
		} {
			t.Run(filepath.Base(format)+"/"+step.name, func(t *testing.T) { m.holds(t, step.binary, step.dir, want) })
		}
	}
}

func readShown(t *testing.T, path string) []shown {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	text, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	var all []shown
	if err := json.NewDecoder(text).Decode(&all); err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(all, func(s shown) bool {
		// A restored cluster has a CA of its own, which this ConfigMap holds.
		return slices.Contains(changing, s.kind) || s.name == "kube-root-ca.crt"
	})
}

// holds starts a server on a data directory and compares all that it serves.
func (m *machine) holds(t *testing.T, binary, dir string, want []shown) {
	m.start(t, binary, "server", "--name", "s1", "--advertise-address", releasedAddress, "--data-dir", dir).says(t, "server is ready")
	now := m.everything(t, dir)
	if len(want) < 100 {
		t.Errorf("only %d objects to compare", len(want))
	}
	for _, old := range want {
		found, ok := now[old.key()]
		switch {
		case !ok:
			t.Errorf("%s is gone", old.key())
		case string(found.GetUID()) != old.uid:
			t.Errorf("%s is another object: uid %s, was %s", old.key(), found.GetUID(), old.uid)
		default:
			delete(old.content, "apiVersion") // a later version may serve another one first
			for _, path := range lost(old.content, found.Object, "") {
				t.Errorf("%s: %s has changed", old.key(), path)
			}
		}
	}
}

// lost returns the paths of fields that were there and are not as they were. New
// fields beside them, and new rules of default roles, are no loss.
func lost(old, now any, path string) []string {
	var out []string
	switch old := old.(type) {
	case map[string]any:
		if now, ok := now.(map[string]any); ok {
			for _, name := range slices.Sorted(maps.Keys(old)) {
				out = append(out, lost(old[name], now[name], path+"."+name)...)
			}
			return out
		}
	case []any:
		now, ok := now.([]any)
		if ok && path == ".rules" {
			for i, rule := range old {
				if !slices.ContainsFunc(now, func(other any) bool { return len(lost(rule, other, "")) == 0 }) {
					out = append(out, fmt.Sprintf("%s[%d]", path, i))
				}
			}
			return out
		}
		if ok && len(old) == len(now) {
			for i := range old {
				out = append(out, lost(old[i], now[i], fmt.Sprintf("%s[%d]", path, i))...)
			}
			return out
		}
	}
	if !reflect.DeepEqual(old, now) {
		out = append(out, path)
	}
	return out
}

// everything lists all objects of all kinds that the server serves.
func (m *machine) everything(t *testing.T, dir string) map[string]*unstructured.Unstructured {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(dir, "kubeconfig"))
	if err != nil {
		t.Fatal(err)
	}
	// The certificate in the kubeconfig expires a year after the data was made.
	ca, err := pki.LoadCA(filepath.Join(dir, "pki"))
	if err != nil {
		t.Fatal(err)
	}
	config.CertData, config.KeyData, err = ca.Issue(pki.AdminIdentity(), nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	config.QPS, config.Dial, config.WarningHandler = -1, m.dial, rest.NoWarnings{}
	kinds, err := discovery.NewDiscoveryClientForConfigOrDie(config).ServerPreferredResources()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]*unstructured.Unstructured{}
	client := dynamic.NewForConfigOrDie(config)
	for _, group := range kinds {
		version, err := schema.ParseGroupVersion(group.GroupVersion)
		if err != nil {
			t.Fatal(err)
		}
		for _, kind := range group.APIResources {
			if !slices.Contains(kind.Verbs, "list") {
				continue
			}
			list, err := client.Resource(version.WithResource(kind.Name)).List(t.Context(), metav1.ListOptions{})
			if err != nil {
				t.Fatalf("list %s: %v", kind.Name, err)
			}
			for _, item := range list.Items {
				out[item.GetKind()+" "+item.GetNamespace()+"/"+item.GetName()] = &item
			}
		}
	}
	return out
}

// dial connects from the machine's network. The thread that entered it is not
// given back, so it ends with its goroutine.
func (m *machine) dial(ctx context.Context, network, address string) (net.Conn, error) {
	type answer struct {
		conn net.Conn
		err  error
	}
	done := make(chan answer, 1)
	go func() {
		runtime.LockOSThread()
		fd, err := unix.Open("/run/netns/"+m.namespace, unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err == nil {
			defer unix.Close(fd)
			err = unix.Setns(fd, unix.CLONE_NEWNET)
		}
		if err != nil {
			done <- answer{err: err}
			return
		}
		conn, err := (&net.Dialer{}).DialContext(ctx, network, address)
		done <- answer{conn, err}
	}()
	a := <-done
	return a.conn, a.err
}
