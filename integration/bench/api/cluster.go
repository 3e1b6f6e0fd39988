package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/integration/bench/controlplane"
	"github.com/musterhq/muster/integration/bench/fleet"
	"github.com/musterhq/muster/integration/bench/report"
	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/security/pki"
)

// podCIDR has a /24 for each of 5,000 nodes.
const podCIDR = "10.128.0.0/11"

// shape describes a cluster. The zero value is one server without nodes.
type shape struct {
	// simulated is the number of simulated nodes of that server.
	simulated int
	// members and nodes select a cluster of `muster dev` instead, whose nodes run pods.
	members, nodes int
	// ownDisk gives the server a separate file system, which a case can slow down.
	ownDisk bool
}

// bed is the cluster that cases are measured on.
type bed struct {
	system   string
	shape    shape
	options  Options
	progress func(step string)
	name     string // of the current case
	names    int    // counts the calls of newName

	plane      *controlplane.ControlPlane // nil if dev is set
	dev        *harness.Cluster
	fleet      *fleet.Fleet
	agents     *connected // nil until a case needs them
	startup    time.Duration
	pids       []int
	hosts      []string // the servers' URLs, to bypass the load balancer of `muster dev`
	kubeconfig string
	client     kubernetes.Interface // of the first server, with protobuf
}

func (b *bed) start(ctx context.Context, dir string) error {
	begin, start := time.Now(), b.startServer
	if b.shape.members > 0 {
		start = b.startDev
	}
	if err := start(ctx, dir); err != nil {
		return err
	}
	b.startup = time.Since(begin)
	if b.system != report.Nomad {
		clients, err := b.clients(asProtobuf)
		if err != nil {
			return err
		}
		b.client = clients[0]
	}
	if b.shape.simulated == 0 {
		return nil
	}
	b.progress(fmt.Sprintf("registering %d nodes", b.shape.simulated))
	return b.simulate(ctx, b.shape.simulated)
}

func (b *bed) stop() (err error) {
	if b.dev != nil {
		return b.dev.Down(context.Background())
	}
	if b.agents != nil {
		b.agents.Stop()
	}
	b.plane.Stop()
	if b.fleet != nil {
		err = b.fleet.Stop()
	}
	if b.shape.ownDisk {
		err = errors.Join(err, syscall.Unmount(b.plane.Dir, 0))
	}
	return err
}

func (b *bed) startServer(ctx context.Context, dir string) (err error) {
	b.plane = &controlplane.ControlPlane{Dir: dir, LogPrefix: b.options.Logs + "/", PodCIDR: podCIDR}
	if b.shape.ownDisk {
		const script = `truncate -s 16G "$0/disk"; mkfs.ext4 -q "$0/disk"; mount -o loop "$0/disk" "$0"`
		if _, err := harness.Output(ctx, "sh", "-ec", script, dir); err != nil {
			return err
		}
	}
	switch b.system {
	case report.Muster:
		err = b.plane.StartMuster(ctx, b.options.Muster)
	case report.Kubernetes:
		err = b.plane.StartKubernetes(ctx, true)
	case report.Nomad:
		err = b.plane.StartNomad(ctx)
	}
	if err != nil {
		return err
	}
	b.kubeconfig, b.hosts = b.plane.Kubeconfig, []string{""} // The kubeconfig has the URL.
	for _, p := range b.plane.Processes {
		b.pids = append(b.pids, p.PID())
	}
	return nil
}

// simulate adds simulated nodes, and waits until they are ready.
func (b *bed) simulate(ctx context.Context, nodes int) (err error) {
	address := netip.MustParseAddr(controlplane.Address)
	switch b.system {
	case report.Muster:
		var ca *pki.CA
		if ca, err = pki.LoadCA(join.PKIDir(filepath.Dir(b.kubeconfig))); err == nil {
			b.fleet, err = fleet.StartWithCA(ctx, b.client, ca, address, nodes, preassign)
		}
	case report.Kubernetes:
		err = fleet.Register(ctx, b.client, address, nodes, preassign)
	case report.Nomad:
		return b.plane.RegisterNomadNodes(ctx, nodes)
	}
	if err != nil {
		return err
	}
	return fleet.WaitReady(ctx, b.client, nodes)
}

// preassign gives a node what the controllers would add. That shortens the setup, which is not measured.
func preassign(i int, node *corev1.Node) {
	node.Spec.PodCIDR = fmt.Sprintf("10.%d.%d.0/24", 128+i/256, i%256)
	node.Spec.PodCIDRs = []string{node.Spec.PodCIDR}
	for _, label := range []string{corev1.LabelOSStable, corev1.LabelArchStable} {
		node.Labels["beta."+label] = node.Labels[label]
	}
}

func (b *bed) startDev(ctx context.Context, dir string) (err error) {
	b.dev, err = harness.UpBy(ctx, b.options.Muster, "bench", filepath.Join(dir, "cluster"), b.shape.members, b.shape.nodes, harness.OwnNames())
	if err != nil {
		return err
	}
	b.kubeconfig = b.dev.Kubeconfig()
	content, err := os.ReadFile(filepath.Join(b.dev.Dir, "cluster.json"))
	if err != nil {
		return err
	}
	var recorded struct {
		Members []struct {
			Role      string     `json:"role"`
			IP        netip.Addr `json:"ip"`
			Processes []struct {
				PID int `json:"pid"`
			} `json:"processes"`
		} `json:"members"`
	}
	if err := json.Unmarshal(content, &recorded); err != nil {
		return fmt.Errorf("read cluster.json: %w", err)
	}
	for _, m := range recorded.Members {
		if m.Role != "server" {
			continue
		}
		if len(m.Processes) != 1 {
			return fmt.Errorf("member %s has %d processes, not one", m.IP, len(m.Processes))
		}
		b.pids, b.hosts = append(b.pids, m.Processes[0].PID), append(b.hosts, "https://"+netip.AddrPortFrom(m.IP, 6443).String())
	}
	return nil
}

// config configures an administrator's client without rate limits. Compression is off, because it would only cost
// CPU time on the loopback interface.
func (b *bed) config(host, contentType string) (*rest.Config, error) {
	config, err := clientcmd.BuildConfigFromFlags(host, b.kubeconfig)
	if err != nil {
		return nil, err
	}
	config.QPS, config.DisableCompression = -1, true
	config.ContentType, config.AcceptContentTypes = contentType, contentType
	return config, nil
}

// clients returns an administrator's client for each server.
func (b *bed) clients(contentType string) ([]kubernetes.Interface, error) {
	var all []kubernetes.Interface
	for _, host := range b.hosts {
		config, err := b.config(host, contentType)
		if err != nil {
			return nil, err
		}
		client, err := kubernetes.NewForConfig(config)
		if err != nil {
			return nil, err
		}
		all = append(all, client)
	}
	return all, nil
}

// The encodings that clients may choose.
const (
	asProtobuf = runtime.ContentTypeProtobuf
	asJSON     = runtime.ContentTypeJSON
)
