package manifestdir

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply"
	"github.com/musterhq/muster/internal/model/manifeststatus"
	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// startServer runs an API server, and returns a function that connects to it.
func startServer(t *testing.T) func() (*sdk.Client, error) {
	ca := must(pki.NewCA("test"))
	listen := func() net.Listener { return must(net.Listen("tcp", "127.0.0.1:0")) }
	config := apiserver.Config{
		Name: "s1", DataDir: t.TempDir(), AdvertiseAddress: "127.0.0.1", ClusterID: "test", RESTListener: listen(), GRPCListener: listen(), RaftListener: listen(),
		Authority: ca, KeyPair: must(ca.IssuePair(pki.ServerIdentity("s1"), pki.ServerAddresses(), time.Hour)), Bootstrap: true, InMemory: true,
		Logger: slog.New(slog.DiscardHandler),
	}
	server, ended := must(apiserver.New(config)), make(chan error, 1)
	go func() { ended <- server.Run(t.Context()) }()
	t.Cleanup(func() { <-ended })
	ready, cancel := context.WithTimeout(t.Context(), poll.Limit)
	defer cancel()
	check(server.WaitReady(ready))
	admin := must(ca.IssuePair(pki.AdminIdentity(), nil, time.Hour))
	return func() (*sdk.Client, error) {
		return sdk.Dial(sdk.Config{Servers: []string{config.GRPCListener.Addr().String()}, TLS: admin.PeerTLS(pki.IsServer, "h2")})
	}
}

// fixture steps a watcher with a clock that it controls.
type fixture struct {
	*testing.T
	w      *watcher
	client *sdk.Client
	now    time.Time
}

func (f *fixture) path(name string) string { return filepath.Join(f.w.Dir, name) }

func (f *fixture) write(name, content string) {
	check(os.MkdirAll(filepath.Dir(f.path(name)), 0o755))
	temporary := f.path(".new") // A new inode is a new version, even within the resolution of timestamps.
	check(os.WriteFile(temporary, []byte(content), 0o644))
	check(os.Rename(temporary, f.path(name)))
}

// step scans once, late enough for any retry.
func (f *fixture) step() {
	f.now = f.now.Add(2 * maxBackoff)
	f.w.step(f.Context(), f.now)
}

func (f *fixture) status() *corev1.ConfigMap {
	configMap, err := sdk.Get[*corev1.ConfigMap](f.Context(), f.client, manifeststatus.Namespace, manifeststatus.Name(f.w.Server))
	if apierrors.IsNotFound(err) {
		return nil
	}
	return must(configMap, err)
}

// settle lets the watcher apply the directory, and expects errors that contain these texts, by file.
func (f *fixture) settle(want map[string]string) {
	f.Helper()
	f.step()
	f.step()
	got := map[string]string{}
	for name, file := range manifeststatus.Of(f.status()).Files {
		if file.Error != "" {
			got[name] = file.Error
		}
	}
	if !maps.EqualFunc(got, want, strings.Contains) {
		f.Fatalf("got the errors %q, want %q", got, want)
	}
}

// expect checks the data of the ConfigMap that settings defines. nil means that it does not exist.
func (f *fixture) expect(name string, want map[string]string) *corev1.ConfigMap {
	f.Helper()
	got, err := sdk.Get[*corev1.ConfigMap](f.Context(), f.client, "default", name)
	if (want == nil && !apierrors.IsNotFound(err)) || (want != nil && (err != nil || !maps.Equal(got.Data, want))) {
		f.Fatalf("ConfigMap %s is %v (%v), want the data %v", name, got, err, want)
	}
	return got
}

// warnings returns the messages of the active warning Events.
func (f *fixture) warnings() (messages []string) {
	page := must(sdk.List[*corev1.Event](f.Context(), f.client, sdk.ListOptions{FieldSelector: "involvedObject.name=" + manifeststatus.Name(f.w.Server)}))
	for _, e := range warning.Active(page.Items, f.status().UID) {
		messages = append(messages, e.Message)
	}
	return messages
}

func settings(name, data string) string {
	return fmt.Sprintf("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s}\ndata: {%s}\n", name, data)
}

type texts = map[string]string

func TestWarningsAreReportedOnceAndUnchanged(t *testing.T) {
	w := &watcher{Logger: slog.New(slog.DiscardHandler)}
	got := w.summarize("a.yaml", []apply.Outcome{
		{Warnings: []string{"deprecated", "the webhook says Warning: slow"}},
		{Warnings: []string{"deprecated"}},
	})
	want := []note{{corev1.EventTypeWarning, reasonWarning, "a.yaml: deprecated; the webhook says Warning: slow"}}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestDirectory(t *testing.T) {
	connect := startServer(t)
	client := must(connect())
	defer client.Close()
	for name, test := range map[string]func(*fixture){
		"changes": testChanges, "dependencies": testDependencies, "errors": testErrors, "duplicates": testDuplicates,
		"partial": testPartialFiles, "names": testNames, "permissions": testPermissions, "disabled": testDisabled,
	} {
		t.Run(name, func(t *testing.T) {
			parent := t.TempDir()
			check(os.Chmod(parent, 0o700))
			config := Config{Dir: filepath.Join(parent, "manifests"), Server: name, Connect: connect, Logger: slog.New(slog.NewTextHandler(t.Output(), nil))}
			test(&fixture{T: t, w: newWatcher(config), client: client, now: time.Now()})
		})
	}
}

func testChanges(f *fixture) {
	f.settle(nil)
	if f.status() != nil || !f.w.due.IsZero() {
		f.Fatal("a missing directory has a status or a retry")
	}
	f.write("a.yaml", settings("a", "color: red, size: big")+settings("dropped", "a: b"))
	f.settle(nil)
	f.expect("a", texts{"color": "red", "size": "big"})
	f.write("a.yaml", settings("a", "color: blue"))
	f.settle(nil)
	edited := f.expect("a", texts{"color": "blue"})
	f.expect("dropped", texts{"a": "b"})
	if manager := edited.ManagedFields[0].Manager; manager != FieldManager {
		f.Errorf("the field manager is %s", manager)
	}

	edited.Data = texts{"color": "green", "added": "x"}
	must(sdk.Update(f.Context(), f.client, edited))
	f.write("other.yaml", settings("other", "a: b"))
	f.settle(nil)
	f.expect("a", edited.Data)
	before := f.status()
	f.w = newWatcher(f.w.Config) // a restart
	f.settle(nil)
	f.expect("a", texts{"color": "blue", "added": "x"})
	if after := f.status(); after.ResourceVersion != before.ResourceVersion {
		f.Errorf("a restart changed the status from %v to %v", before.Data, after.Data)
	}

	check(os.RemoveAll(f.w.Dir))
	f.settle(nil)
	if f.status() != nil {
		f.Error("the status outlives the directory")
	}
	f.expect("other", texts{"a": "b"})
}

func testDependencies(f *fixture) {
	const crd = `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: toys.example.com}, spec: {group: example.com,
  scope: Namespaced, names: {kind: Toy, plural: toys}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}`
	f.write("a.yaml", "{apiVersion: example.com/v1, kind: Toy, metadata: {name: ball, namespace: play}}\n"+settings("sibling", "a: b"))
	f.settle(texts{"a.yaml": `toy.example.com/ball (a.yaml:1): no matches for kind "Toy"`})
	edited := f.expect("sibling", texts{"a": "b"})
	edited.Data["a"] = "edited"
	must(sdk.Update(f.Context(), f.client, edited))
	f.write("z.yaml", crd)
	f.settle(texts{"a.yaml": `namespaces "play" not found`})
	must(sdk.Create(f.Context(), f.client, &corev1.Namespace{Name: "play"}))
	f.settle(nil)
	f.expect("sibling", texts{"a": "edited"}) // Only the failed object was retried.
}

func testErrors(f *fixture) {
	f.write("good.yaml", settings("good", "a: b"))
	f.write("tab.yaml", "kind: ConfigMap\nmetadata:\n\tname: x\n")
	f.write("field.yaml", settings("fine", "a: b")+settings("typo", "a: b")+"dta: {}\n")
	f.write("chart.yaml", "{apiVersion: helm.cattle.io/v1, kind: HelmChart, metadata: {name: grafana}}")
	f.write("job.yaml", "{apiVersion: batch/v1, kind: Job, metadata: {generateName: run-}}")
	f.write("secret.yaml", "{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {pin: 918273645}}")
	f.write("alias.yaml", "stringData: {pin: *918273645}")
	want := texts{"alias.yaml": "unknown anchor", "tab.yaml": "tab.yaml:3: invalid YAML", "field.yaml": "(field.yaml:7)", "chart.yaml": "helm template", "job.yaml": "generateName", "secret.yaml": "in quotes"}
	f.settle(want)
	f.expect("good", texts{"a": "b"})
	f.expect("fine", texts{"a": "b"})
	if got := f.warnings(); len(got) != len(want) || strings.Contains(fmt.Sprint(got, f.status().Data), "918273645") {
		f.Errorf("got the warnings %q, want one for each file and no Secret value", got)
	}
	f.write("tab.yaml", "# nothing\n")
	f.write("field.yaml", settings("typo", "a: b"))
	for _, name := range []string{"alias.yaml", "chart.yaml", "job.yaml", "secret.yaml"} {
		check(os.Remove(f.path(name)))
	}
	f.settle(nil)
	if len(f.warnings()) > 0 || !f.w.due.IsZero() {
		f.Errorf("after the corrections, the warnings are %q and a retry is due at %v", f.warnings(), f.w.due)
	}
}

func testDuplicates(f *fixture) {
	f.write("b.yaml", settings("twice", "from: b")+settings("same", "a: b"))
	f.settle(nil)
	f.write("a.yaml", settings("twice", "from: a")+settings("same", "a: b"))
	conflict := "already defined with different content in a.yaml:2"
	f.settle(texts{"b.yaml": conflict})
	f.write("a.yaml", "{")
	f.settle(texts{"a.yaml": "invalid YAML", "b.yaml": conflict})
	f.expect("twice", texts{"from": "a"})
	check(os.Remove(f.path("a.yaml")))
	f.settle(nil)
	f.expect("twice", texts{"from": "b"})
}

func testPartialFiles(f *fixture) {
	f.settle(nil)
	f.write("a.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: partial}\ndata:\n  a: b\n")
	f.step()
	f.expect("partial", nil)
	writer := must(os.OpenFile(f.path("a.yaml"), os.O_WRONLY|os.O_APPEND, 0))
	f.settle(texts{"a.yaml": "still open for writing"})
	f.expect("partial", nil)
	must(writer.WriteString("  c: d\n"))
	check(writer.Close())
	f.settle(nil)
	f.expect("partial", texts{"a": "b", "c": "d"})
}

func testNames(f *fixture) {
	for _, name := range []string{".a.yaml.swp", "a.yaml~", "#a.yaml#", ".#a.yaml", "a.yaml.dpkg-old", ".git/a.yaml", "off.yaml", "off.yaml.skip", "base/patch.yaml"} {
		f.write(name, settings("ignored", "a: b"))
	}
	f.write("base/kustomization.yaml", "resources: []")
	f.write("sub/My_Site.YML", "\ufeff"+strings.ReplaceAll(settings("windows", "a: b"), "\n", "\r\n"))
	f.write(".v1/linked.json", settings("linked", "a: one"))
	f.write(".v2/linked.json", settings("linked", "a: two"))
	for link, target := range (texts{"current": ".v1", "loop": ".", "gone.yaml": "nowhere"}) {
		check(os.Symlink(target, f.path(link)))
	}
	check(syscall.Mkfifo(f.path("pipe.yaml"), 0o600))
	f.write("huge.yaml", "")
	check(os.Truncate(f.path("huge.yaml"), maxFileSize+1))
	want := texts{"base": "must be rendered with kustomize", "gone.yaml": "missing file", "pipe.yaml": "not a regular file", "huge.yaml": "larger than"}
	f.settle(want)
	f.expect("ignored", nil)
	f.expect("windows", texts{"a": "b"})
	f.expect("linked", texts{"a": "one"})
	check(os.Remove(f.path("current")))
	check(os.Symlink(".v2", f.path("current")))
	f.settle(want)
	f.expect("linked", texts{"a": "two"})
}

func testPermissions(f *fixture) {
	f.write(".shared/a.yaml", settings("guarded", "a: b"))
	check(os.Mkdir(f.path(".between"), 0o700))
	check(os.Symlink("../.shared", f.path(".between/current")))
	check(os.Symlink(f.path(".between/current/a.yaml"), f.path("a.yaml")))
	paths := []string{filepath.Dir(f.w.Dir), f.w.Dir, f.path(".between"), f.path(".shared"), f.path(".shared/a.yaml")}
	for _, path := range paths {
		check(os.Chmod(path, 0o770))
	}
	for _, path := range paths {
		f.settle(texts{"a.yaml": "run chmod go-w " + path})
		f.expect("guarded", nil)
		check(os.Chmod(path, 0o700))
	}
	f.settle(nil)
	f.expect("guarded", texts{"a": "b"})
	if os.Geteuid() == 0 {
		check(os.Chown(f.path("a.yaml"), 1000, 1000))
		check(os.Truncate(f.path("a.yaml"), 0))
		f.settle(texts{"a.yaml": "belongs to user 1000"})
		check(os.Lchown(f.path("a.yaml"), 1001, 1001))
		f.settle(texts{"a.yaml": "belongs to user 1001"})
	}
}

func testDisabled(f *fixture) {
	f.write("a.yaml", "{")
	f.settle(texts{"a.yaml": "invalid YAML"})
	config := f.w.Config
	config.Dir = ""
	check(Run(f.Context(), config))
	if f.status() != nil {
		f.Error("the status remains")
	}
}

func TestScanIsBounded(t *testing.T) {
	dir := t.TempDir()
	for i := range maxFiles + 1 {
		check(os.WriteFile(filepath.Join(dir, fmt.Sprintf("%04d.yaml", i)), nil, 0o600))
	}
	found := scan(dir)
	if names := slices.Sorted(maps.Keys(found)); len(names) != maxFiles+1 || found["."].problem != errTooMany.Error() {
		t.Errorf("found %d paths, and the directory's problem is %q", len(names), found["."].problem)
	}
}
