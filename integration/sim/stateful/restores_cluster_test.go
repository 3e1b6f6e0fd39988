package stateful_test

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/musterhq/muster/agent"
	"github.com/musterhq/muster/integration/framework/memnet"
	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/testing/randtest"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/apiserver"
	"github.com/musterhq/muster/services/apiserver/backup"
)

const (
	// latency lets a fault fall between two calls of a restore.
	latency = 2 * time.Millisecond
	// faultDelay is when a round's fault begins. It exceeds the duration of a restore.
	faultDelay = 9 * time.Second
	// maxVersion is the number of tags of the application's image.
	maxVersion = 20
)

// restoreFaults return when the cluster works again.
var restoreFaults = map[string]func(*mall, *sim.Node){
	"kill-server":     (*mall).killServer,
	"kill-agent":      (*mall).killAgent,
	"power-cycle":     (*mall).powerCycle,
	"failover":        (*mall).failOver,
	"full-disk":       (*mall).exhaustDisk,
	"restore-cluster": (*mall).restoreCluster,
}

// mall is a cluster with several applications, each in its own namespace.
type mall struct {
	*cluster
	tenants map[string]*tenant
	backups apiserver.BackupConfig
}

func simulateRestores(t *testing.T, seeds []uint64) (results []outcome) {
	randtest.Bubble(t, func(t *testing.T) {
		m := &mall{cluster: &cluster{t: t, ctx: t.Context()}, tenants: map[string]*tenant{}}
		var tenants []*tenant
		for _, seed := range seeds {
			a := newTenant(m, seed)
			m.tenants[a.namespace] = a
			tenants = append(tenants, a)
		}
		m.Cluster = sim.NewPrepared(t, 1, nodes, m.prepare)
		m.install()
		m.play(generateRounds(seeds[0]))
		for _, a := range tenants {
			results = append(results, a.result())
		}
	})
	return results
}

func (m *mall) prepare(simulated *sim.Cluster) {
	m.cluster.prepare(simulated)
	configureServer(simulated.Servers[0], func(config *apiserver.Config) {
		config.Backups.Keep = 10
		m.backups = config.Backups
	})
	for _, n := range simulated.Nodes {
		for version := range maxVersion {
			n.Runtime.Publish(fmt.Sprint("shop:", version+1))
		}
		configureNode(n, func(config *agent.Config) { config.Runtime = tenantRuntime{n.Runtime, n.Name, m.tenants} })
	}
}

func configureServer(s *sim.Server, change func(*apiserver.Config)) {
	earlier := s.Configure
	s.Configure = func(config *apiserver.Config) {
		earlier(config)
		change(config)
	}
}

func configureNode(n *sim.Node, change func(*agent.Config)) {
	earlier := n.Configure
	n.Configure = func(config *agent.Config) {
		earlier(config)
		change(config)
	}
}

func (m *mall) install() {
	must(clusterv1.NewClusterServiceClient(m.Client.Conn()).RaiseFeatureLevel(m.ctx, &clusterv1.RaiseFeatureLevelRequest{}))
	for name, days := range map[string]string{"trash": "7", "no-trash": "0"} {
		must(sdk.Create(m.ctx, m.Client, &storagev1.StorageClass{
			Name: name, Provisioner: volumebinding.LocalProvisioner,
			VolumeBindingMode: new(storagev1.VolumeBindingWaitForFirstConsumer),
			Parameters:        map[string]string{"standby": "true", "trashDays": days},
		}))
	}
	m.Net.SetLink(memnet.Link{Latency: latency})
}

func (m *mall) play(rounds []round) {
	var background sync.WaitGroup
	defer background.Wait()
	watching, stop := context.WithCancel(m.ctx)
	defer stop()
	claims := informer.New[*corev1.PersistentVolumeClaim](m.Client, informer.Options{})
	claims.OnChange(func(_, c *corev1.PersistentVolumeClaim) {
		if c != nil {
			m.tenants[c.Namespace].observe(c)
		}
	})
	background.Go(func() { _ = claims.Run(watching) })

	m.each((*tenant).deploy)
	for _, r := range rounds {
		m.each((*tenant).takeCalmStep)
		if r.backup {
			m.backUp()
		}
		m.each((*tenant).takeCalmStep)
		m.each(func(a *tenant) { a.prepareFor(r) })
		var fault sync.WaitGroup
		fault.Go(func() { m.inflict(r) })
		m.each((*tenant).restoreDuringFault)
		fault.Wait()
		m.each(func(a *tenant) { a.recoverFrom(r) })
	}
	m.each((*tenant).checkEnd)
}

// each calls do concurrently for the applications without a violation.
func (m *mall) each(do func(*tenant)) {
	var running sync.WaitGroup
	for _, a := range m.tenants {
		if !a.failed() {
			running.Go(func() { do(a) })
		}
	}
	running.Wait()
}

func (m *mall) announce(format string, args ...any) {
	for _, a := range m.tenants {
		a.log(format, args...)
	}
}

func (m *mall) backUp() {
	stdout, stderr, err := m.user.Run(m.ctx, "", "backup", "now")
	m.announce("$ muster backup now\n%s%s%v", stdout, stderr, err)
}

func (m *mall) inflict(r round) {
	time.Sleep(faultDelay)
	n := m.Nodes[r.node]
	m.announce("! %s %s", r.fault, n.Name)
	restoreFaults[r.fault](m, n)
	m.announce("! repaired")
	time.Sleep(10 * time.Second)
	m.WaitNodes()
}

func (m *mall) killServer(*sim.Node) {
	m.Servers[0].Kill()
	time.Sleep(3 * time.Second)
	m.Servers[0].Start()
	m.Servers[0].WaitReady()
}

func (m *mall) killAgent(n *sim.Node) {
	n.Kill()
	time.Sleep(3 * time.Second)
	n.Start()
}

func (m *mall) powerCycle(n *sim.Node) {
	n.PowerOff()
	time.Sleep(20 * time.Second)
	n.PowerOn()
}

func (m *mall) failOver(n *sim.Node) {
	n.PowerOff()
	time.Sleep(time.Minute)
	m.each(func(a *tenant) { a.promoteFrom(n.Name) })
	time.Sleep(10 * time.Second)
	n.PowerOn()
}

// exhaustDisk reserves the whole disk for pods, so that the node has no space for copies or for the trash.
func (m *mall) exhaustDisk(n *sim.Node) {
	usual := n.Configure
	configureNode(n, func(config *agent.Config) { config.Eviction.Hard = []string{"nodefs.available<99.999%"} })
	n.Stop()
	n.Start()
	time.Sleep(30 * time.Second)
	n.Configure = usual
	n.Stop()
	n.Start()
}

// restoreCluster takes a backup that contains the unfinished restores, and returns to it when these have ended.
func (m *mall) restoreCluster(*sim.Node) {
	m.backUp()
	time.Sleep(30 * time.Second)
	m.each((*tenant).forgetRestore)
	var keys []backup.Key
	for _, key := range must(backupv1.NewBackupServiceClient(m.Client.Conn()).GetKey(m.ctx, &backupv1.GetKeyRequest{})).GetKeys() {
		keys = append(keys, backup.Key(key))
	}
	server := m.Servers[0]
	server.Stop()
	m.announce("! the cluster returns to the backup")
	dir := sim.DataDir(m.t)
	newest := slices.Max(must(filepath.Glob(filepath.Join(m.backups.Storage.Location, "muster-*.age"))))
	data := apiserver.ClusterRestore{From: m.backups.Storage, Out: io.Discard}
	restored := must(backup.Restore(backup.File(newest, keys...), backup.Founder{
		Name: server.Name, RaftAddress: server.Host + ":6444", DataDir: dir, KeepIdentity: true, Prepare: data.Preparer(m.ctx, server.Name, dir),
	}))
	configureServer(server, func(config *apiserver.Config) {
		config.DataDir = dir
		config.Epoch = restored.Identity.Epoch
	})
	server.Start()
	server.WaitReady()
	time.Sleep(30 * time.Second)
}
