//go:build e2e

package sequences_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	appsclient "k8s.io/client-go/kubernetes/typed/apps/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/randtest"
)

func TestMain(m *testing.M) { harness.Main(m) }

func TestSequences(t *testing.T) {
	runSequences(t, randtest.Seed(t), plan{nodes: 2, sequences: 8, rounds: 2, steps: 3})
}

// plan is the size of a run on one cluster. Each round begins with a backup.
type plan struct {
	nodes, sequences, rounds, steps int
	nodeFailures                    bool
}

// class is a StorageClass.
type class struct {
	standby bool
	policy  string
}

func (c class) String() string { return strings.ToLower(fmt.Sprint(c.policy, "-standby-", c.standby)) }

func (c class) manifest() string {
	parameters := ""
	if c.standby {
		parameters = `standby: "true", standbyInterval: 10s`
	}
	return fmt.Sprintf(classManifest, c, c.policy, parameters)
}

const classManifest = `
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: %s}
provisioner: muster.io/local
volumeBindingMode: WaitForFirstConsumer
reclaimPolicy: %s
parameters: {%s}`

type cluster struct {
	*harness.Cluster

	t           *testing.T
	seed        uint64
	core        *coreclient.CoreV1Client
	apps        *appsclient.AppsV1Client
	nodes       []string
	destination string
	sequences   []*sequence

	mu     sync.Mutex
	counts map[string]int
}

func runSequences(t *testing.T, seed uint64, p plan) {
	c := newCluster(t, seed, p.nodes)
	classes := []class{{false, "Delete"}, {true, "Delete"}, {false, "Retain"}, {true, "Retain"}}
	for _, class := range classes {
		c.must(c.Kubectl(t.Context(), harness.OwnKubectl(), class.manifest(), "create", "-f", "-"))
	}
	for i := range p.sequences {
		s := &sequence{cluster: c, namespace: fmt.Sprint("s", i), class: classes[i%len(classes)]}
		s.random = rand.New(rand.NewPCG(seed, uint64(i)))
		s.model = model{retain: s.class.policy == "Retain", volumes: map[string]*volume{}}
		c.sequences = append(c.sequences, s)
	}
	c.each(func(s *sequence) {
		s.do((*sequence).apply)
		s.do((*sequence).write)
	})
	random := rand.New(rand.NewPCG(seed, uint64(p.sequences)))
	for range p.rounds {
		c.backUp()
		c.each(func(s *sequence) {
			for range p.steps {
				s.do((*sequence).randomStep)
			}
		})
		if p.nodeFailures && random.IntN(3) == 0 {
			c.failNode(c.nodes[random.IntN(len(c.nodes))], random.IntN(3) > 0)
		}
	}
	c.each(func(s *sequence) { s.do((*sequence).apply) }) // A pod checks the remaining promises.
	t.Logf("seed %d, %d sequences: %v", seed, p.sequences, c.counts)
	if c.counts["promises checked"] == 0 {
		t.Error("no command succeeded, so the run shows nothing")
	}
}

func newCluster(t *testing.T, seed uint64, nodes int) *cluster {
	c := &cluster{t: t, seed: seed, destination: t.TempDir(), counts: map[string]int{}}
	c.Cluster = harness.NewCluster(t, 1, nodes,
		"--extra-server-flag=--backup-to="+c.destination, "--extra-server-flag=--backup-every=0", "--extra-server-flag=--backup-keep=10")
	c.must(c.admin("image", "load", filepath.Join(harness.Root(), "build", "images", "busybox.tar")))
	config, err := clientcmd.BuildConfigFromFlags("", c.Kubeconfig())
	c.must("", err)
	config.QPS = -1
	c.core, c.apps = coreclient.NewForConfigOrDie(config), appsclient.NewForConfigOrDie(config)
	for i := range nodes {
		c.nodes = append(c.nodes, fmt.Sprint("node", i+1))
	}
	return c
}

func (c *cluster) must(out string, err error) string {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
	return out
}

func (c *cluster) admin(args ...string) (string, error) {
	return harness.Output(c.t.Context(), harness.Muster(), append(args, "--kubeconfig", c.Kubeconfig())...)
}

func (c *cluster) count(what string, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts[what] += n
}

// each runs a function for all sequences that have not failed, side by side.
func (c *cluster) each(do func(*sequence)) {
	var wg sync.WaitGroup
	for _, s := range c.sequences {
		if s.err != nil {
			continue
		}
		wg.Go(func() {
			do(s)
			if s.err != nil {
				_ = s.kubectl("get", "pods,pvc,events") // The log has the result.
				c.t.Errorf("seed %d, sequence %s, class %s: %v\n%s", c.seed, s.namespace, s.class, s.err, strings.Join(s.log, "\n"))
			}
		})
	}
	wg.Wait()
}

// disk returns a node's volumes directory.
func (c *cluster) disk(node string) string { return filepath.Join(c.Dir, node, "agent", "volumes") }

// read returns a namespace's writes in the directories that match a pattern.
func (c *cluster) read(namespace, node string, pattern ...string) (found writes) {
	files, _ := filepath.Glob(filepath.Join(c.disk(node), filepath.Join(pattern...), namespace+".*"))
	for _, file := range files {
		content, _ := os.ReadFile(file) // A file that has just been deleted has no write.
		found |= parseWrites(string(content))
	}
	return found
}

// copies returns the writes in the good copies that nodes have of a volume, or of all volumes for the handle "*".
func (c *cluster) copies(namespace, handle string) writes {
	handle = strings.Replace(handle, "*", "[^.]*", 1)
	return c.read(namespace, "*", handle) |
		c.read(namespace, "*", ".copies", handle, "data") |
		c.read(namespace, "*", ".diverged", handle+"-*")
}

// trashed returns the writes in the trash of a node, or of all nodes for "*".
func (c *cluster) trashed(namespace, node string) writes {
	return c.read(namespace, node, ".trash", "*", "data")
}

// backUp takes a backup, which fails in part while a volume is lost, and records the volumes that it protects.
func (c *cluster) backUp() {
	_, failure := c.admin("backup", "now")
	files, _ := filepath.Glob(filepath.Join(c.destination, "muster-*.age"))
	if len(files) == 0 {
		c.t.Fatal("no backup was taken: ", failure)
	}
	file := filepath.Base(files[len(files)-1])
	var listing struct {
		Volumes []struct {
			Namespace, PVC, PersistentVolume string
			Backup                           struct {
				State, Reason string
				Time          time.Time
			}
		}
	}
	c.must("", json.Unmarshal([]byte(c.must(c.admin("volume", "ls", "-A", "-o", "json"))), &listing))
	record := func(s *sequence) error {
		s.logf("backup now: %s", file)
		for _, listed := range listing.Volumes {
			v := s.volumes[listed.PersistentVolume]
			if v == nil {
				continue
			}
			s.logf("(%s is %s %s)", listed.PersistentVolume, listed.Backup.State, listed.Backup.Reason)
			if listed.Backup.State != "Protected" {
				continue
			}
			if v.lostOn != "" {
				return errors.New("the backup reports a lost volume as protected")
			}
			s.snapshots = append(s.snapshots, snapshot{file: file, taken: listed.Backup.Time, data: v.data, bound: listed.PVC != ""})
		}
		return nil
	}
	c.each(func(s *sequence) { s.do(record) })
}

// failNode cuts a node's power, and starts the node again with its volumes or with an empty disk.
func (c *cluster) failNode(node string, emptyDisk bool) {
	c.must(c.Dev(c.t.Context(), "kill", node))
	c.each(func(s *sequence) {
		s.logf("%s loses power; its disk is lost: %t", node, emptyDisk)
		s.err = s.checkDisks()
		for handle, v := range s.volumes {
			if emptyDisk && v.deleted {
				onlyInTrash := s.trashed(s.namespace, node) &^ s.copies(s.namespace, handle)
				v.data &^= onlyInTrash
			}
		}
	})
	if emptyDisk {
		dead := filepath.Join(c.t.TempDir(), "disk")
		c.must("", errors.Join(os.Rename(c.disk(node), dead), os.Mkdir(c.disk(node), 0o711)))
		c.each(func(s *sequence) {
			for handle, v := range s.volumes {
				if _, err := os.Stat(filepath.Join(dead, handle)); err == nil {
					v.lostOn = node
				}
				if v.lostOn != "" { // The disk may have had the standby of a primary that was lost earlier.
					s.recordLoss(handle, v.lostOn)
				}
			}
		})
	}
	c.must(c.Dev(c.t.Context(), "start", node))
	c.must(c.Kubectl(c.t.Context(), harness.OwnKubectl(), "", "wait", "--for=condition=Ready", "node/"+node))
	c.each(func(s *sequence) { s.err = s.check() })
}
