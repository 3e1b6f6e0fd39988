//go:build long

// Package random_test plays random commits and failures against a Git source in a real cluster.
package random_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/url"
	"path/filepath"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/gitserver"
	"github.com/musterhq/muster/internal/testing/randtest"
)

// shop is the name of the source and of its namespace.
const shop = "shop"

var sequences = flag.Int("sequences", 1, "number of consecutive seeds")

func TestMain(m *testing.M) { harness.Main(m) }

// A sequence has every kind of step. The seed determines their order and arguments, but not how they overlap with
// the runner's work. The test never runs `muster git sync`, so the source must recover automatically.
func TestSourceConvergesAndKeepsData(t *testing.T) {
	for _, seed := range randtest.Seeds(t, *sequences) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			w := newWorld(t, seed)
			w.addSource()
			w.converge()
			w.writeData()
			for i, s := range shuffledSteps(w.random) {
				t.Logf("%s step %d: %s", time.Now().Format(time.TimeOnly), i, s.name)
				s.run(w)
				w.pause()
				w.checkInvariants()
			}
			w.returnDatabases()
			w.checkMountedData()
			w.checkRecords()
		})
	}
}

// world is a cluster, a repository, and the model of both.
type world struct {
	t       *testing.T
	random  *rand.Rand
	cluster *harness.Cluster
	servers int
	shell   harness.Shell
	client  kubernetes.Interface
	git     *gitserver.Server
	repo    *gitserver.Repository

	targets []*target
	head    string
	commits map[string]bool
	// uids has the PVCs and the moving ConfigMap.
	uids map[string]types.UID
	// leftovers are the ConfigMaps that may stay, because their target has vanished or an undo has restored them.
	leftovers map[string]bool
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{
		t:         t,
		random:    rand.New(rand.NewPCG(seed, 0)),
		servers:   []int{3, 1}[seed%2],
		targets:   []*target{{name: plain, hasMover: true}, {name: kustomize}, {name: compose}},
		commits:   map[string]bool{},
		leftovers: map[string]bool{},
	}
	w.cluster, _ = harness.NewExampleCluster(t, w.servers, 1, "--extra-server-flag=--backup-to="+t.TempDir())
	w.shell = w.cluster.Shell(t)
	config, err := clientcmd.BuildConfigFromFlags("", w.cluster.Kubeconfig())
	harness.Must(t, err)
	config.QPS, config.Timeout = -1, 10*time.Second
	w.client, err = kubernetes.NewForConfig(config)
	harness.Must(t, err)
	w.git = gitserver.New(t, fmt.Sprintf("10.89.%d.1", w.cluster.State(t).Index))
	w.repo = w.git.Repository(shop)
	address, err := url.Parse(w.repo.HTTPURL())
	harness.Must(t, err)
	for _, each := range w.targets {
		each.registry = address.Host
	}
	t.Cleanup(w.describeFailure)
	return w
}

func (w *world) addSource() {
	w.push(w.repo.Commit)
	harness.WriteFile(w.t, filepath.Join(w.shell.Dir, "token"), w.git.Token)
	harness.WriteFile(w.t, filepath.Join(w.shell.Dir, "ca"), string(w.git.CA))
	w.shell.Must(w.t, "muster git add shop "+w.repo.HTTPSURL()+" --path 'apps/*' --interval 1s --wait=false"+
		" --token-file token --ca-file ca --username "+gitserver.Username)
}

// push commits the model's files.
func (w *world) push(commit func(string, gitserver.Files) string) {
	w.repo.Remove("apps")
	for _, t := range w.targets {
		w.repo.Write(t.files())
	}
	w.head = commit(fmt.Sprint("Change ", len(w.commits)), nil)
	w.commits[w.head] = true
	w.t.Logf("  %.7s %v", w.head, w.targets)
}

// pause varies how far the runner gets before the next action. No result depends on it.
func (w *world) pause() { time.Sleep(time.Duration(w.random.IntN(4000)) * time.Millisecond) }

func pick[T any](w *world, among ...T) T { return among[w.random.IntN(len(among))] }
