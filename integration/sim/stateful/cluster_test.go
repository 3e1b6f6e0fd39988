package stateful_test

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent"
	"github.com/musterhq/muster/cmd/muster/clitest"
	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/randtest"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/apiserver"
	"github.com/musterhq/muster/services/apiserver/backup"
)

const nodes = 2

// cluster runs several scripts at the same time, each in its own namespace.
type cluster struct {
	*sim.Cluster
	t    *testing.T
	ctx  context.Context
	user clitest.User
	pods *informer.Informer[*corev1.Pod]
	// worlds has the running scripts by namespace.
	worlds map[string]*world
	// edges counts the starts and the ends of faults. calm is set after the last fault.
	edges atomic.Int32
	calm  atomic.Bool
	// recovered is when the latest fault no longer affects commands, in Unix seconds.
	recovered atomic.Int64
}

// simulate plays scripts with the same faults on a new cluster.
func simulate(t *testing.T, scripts ...script) (results []outcome) {
	t.Setenv("PATH", "") // Compose must not find the machine's Docker.
	randtest.Bubble(t, func(t *testing.T) {
		c := &cluster{t: t, ctx: t.Context(), worlds: map[string]*world{}}
		var worlds []*world
		for i, s := range scripts {
			w := newWorld(c, fmt.Sprint("script", i), s)
			c.worlds[w.namespace] = w
			worlds = append(worlds, w)
		}
		c.Cluster = sim.NewPrepared(t, 1, nodes, c.prepare)
		must(clusterv1.NewClusterServiceClient(c.Client.Conn()).RaiseFeatureLevel(c.ctx, &clusterv1.RaiseFeatureLevelRequest{}))
		c.play(scripts)
		for _, w := range worlds {
			results = append(results, w.result())
		}
	})
	return results
}

func (c *cluster) prepare(simulated *sim.Cluster) {
	simulated.KeepWorkloads = true
	server := simulated.Servers[0]
	server.History = apiserver.HistoryConfig{Days: 1, SizeMiB: 16}
	dir := sim.DataDir(c.t)
	server.Configure = func(config *apiserver.Config) {
		ca := config.Authority
		admin := must(ca.IssuePair(pki.AdminIdentity(), nil, 365*24*time.Hour))
		c.user = clitest.User{Host: server.Host, KeyPair: admin, Dial: simulated.Net.Dialer("10.3.0.2")}
		identity := backup.Identity{
			CACertificate: ca.CertificatePEM(), CAKey: ca.KeyPEM(), ServiceAccountKey: config.ServiceAccountKeyPEM, GossipKey: config.GossipKey,
		}
		config.Backups = apiserver.BackupConfig{Keep: 1, Volumes: true, Identity: func() (backup.Identity, error) { return identity, nil }}
		config.Backups.Storage.Location = filepath.Join(dir, "backups")
	}
	for _, n := range simulated.Nodes {
		publishImages(n.Runtime)
		n.Configure = func(config *agent.Config) {
			config.DataDir = filepath.Join(dir, n.Name)
			config.Runtime = application{n.Runtime, n.Name, c.worlds}
			config.Eviction.TransitionPeriod = 10 * time.Second
			enableTrash(config)
		}
	}
}

func (c *cluster) play(scripts []script) {
	var background sync.WaitGroup
	defer background.Wait()
	watching, stop := context.WithCancel(c.ctx)
	defer stop()
	c.pods = informer.New[*corev1.Pod](c.Client, informer.Options{})
	c.pods.OnChange(func(_, pod *corev1.Pod) {
		if pod != nil {
			c.worlds[pod.Namespace].observe(pod)
		}
	})
	background.Go(func() { _ = c.pods.Run(watching) })

	c.each((*world).begin)
	if slices.ContainsFunc(scripts, func(s script) bool { return slices.ContainsFunc(s.steps, needsBackup) }) {
		c.each((*world).recordBackup)
		_, _, err := c.user.Run(c.ctx, "", "backup", "now")
		c.check(err)
	}
	background.Go(func() { c.inflict(scripts[0].faults) })
	c.each((*world).play)
}

// each calls do for all worlds concurrently.
func (c *cluster) each(do func(*world)) {
	var running sync.WaitGroup
	for _, w := range c.worlds {
		running.Go(func() { do(w) })
	}
	running.Wait()
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Error(err)
	}
}
