// Package containerd implements runtime.Runtime with containerd. A sandbox is a cgroup and a directory of
// pinned namespaces, without a pause process. Labels on containerd's containers identify their pods, so no
// separate database is needed.
package containerd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/defaults"
	"github.com/containerd/containerd/v2/pkg/namespaces"
	"github.com/containerd/errdefs"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/utils/lru"
	"tags.cncf.io/container-device-interface/pkg/cdi"

	"github.com/musterhq/muster/agent/logs/writer/unpack"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/containerd/registry"
	"github.com/musterhq/muster/internal/process/badflag"
)

// Config selects the containerd instance and the state directory.
type Config struct {
	// Address of containerd's socket; its default when empty.
	Address string
	// Namespace within containerd; "muster" when empty.
	Namespace string
	// StateDir holds a directory for each pod, with pinned namespaces and exit records. It must be on a local
	// filesystem.
	StateDir string
	// Snapshotter is containerd's default when empty.
	Snapshotter string
	// LogWriter is the command, and at most one argument, that gets a
	// container's output on the descriptors 3 and 4; the log's path is added.
	// The command must be an absolute path. It is also the wrapper of package stdin.
	LogWriter []string
	// StandaloneLogWriter is a gzipped binary that replaces LogWriter's command where it can be executed. It may be empty.
	StandaloneLogWriter string
	// LogLosses is the named pipe that log writers report losses to; none if empty.
	LogLosses string
	// Reaper is the command that runs as PID 1 in pods with shareProcessNamespace: the absolute path of a
	// static binary, and its arguments. Without it, such pods cannot start.
	Reaper []string
	// Mirrors returns the registries that are tried before an image's own. It is called for each pull, and
	// may be nil.
	Mirrors func() []Mirror
	// MirrorCredentials returns the node's credentials for a mirror's HOST/REPOSITORY, or nil. It may be nil.
	MirrorCredentials func(repository string) *runtime.RegistryAuth
	// RegistryConfig is the directory with a HOST/hosts.toml for each registry; containerd's default when
	// empty.
	RegistryConfig string
	// CDIDirs hold CDI specs, by increasing priority; /etc/cdi and /var/run/cdi when empty.
	CDIDirs []string
	// Offline restricts pulls to the mirrors.
	Offline bool
	Logger  *slog.Logger
}

// Mirror is a registry that is tried for every image.
type Mirror = registry.Mirror

// connection is the client of containerd that Runtime's components share.
type connection struct {
	cfg    *Config
	client *client.Client
}

// Runtime implements runtime.Runtime. Its own methods manage sandboxes and containers.
type Runtime struct {
	connection
	imageStore
	executor
	handlerFinder

	logWriters logWriters

	leaser *leaser
	state  stateDir
	owners owners
	// listed is true once owners includes the containers of earlier agents.
	listed atomic.Bool
	// locks serialises work on one pod: its worker and a listing of all pods may both find that
	// one of its containers has exited.
	locks locks
	// held has a channel for each container that waits for a client, by container ID.
	held sync.Map
	// starts has the time at which a container's start took the lock, by pod UID.
	starts  sync.Map
	users   sync.Mutex // held while a pod's ID range is allocated
	weights sync.Mutex // held while the weights of QoS cgroups are updated
}

var _ runtime.Runtime = (*Runtime)(nil)

// New connects to containerd, which need not run yet: calls fail until it does.
func New(cfg Config) (*Runtime, error) {
	cfg.Address = cmp.Or(cfg.Address, defaults.DefaultAddress)
	cfg.Namespace = cmp.Or(cfg.Namespace, "muster")
	cfg.Snapshotter = cmp.Or(cfg.Snapshotter, defaults.DefaultSnapshotter)
	cfg.RegistryConfig = cmp.Or(cfg.RegistryConfig, registry.CertsDir)
	if len(cfg.CDIDirs) == 0 {
		cfg.CDIDirs = cdi.DefaultSpecDirs
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if len(cfg.LogWriter) != 2 || !filepath.IsAbs(cfg.LogWriter[0]) {
		return nil, errors.New("containerd runtime: LogWriter must be an absolute path and one argument")
	}
	if !filepath.IsAbs(cfg.StateDir) {
		return nil, fmt.Errorf("containerd runtime: state directory %q is not absolute", cfg.StateDir)
	}
	c, err := client.New(cfg.Address, client.WithDefaultNamespace(cfg.Namespace))
	if err != nil {
		return nil, fmt.Errorf("connect containerd %s: %w", cfg.Address, err)
	}
	conn := connection{cfg: &cfg, client: c}
	leaser := &leaser{connection: conn}
	return &Runtime{
		connection: conn, leaser: leaser, state: stateDir(cfg.StateDir), owners: newOwners(), locks: newLocks(),
		imageStore:    imageStore{connection: conn, leaser: leaser, layers: newLocks(), parsed: lru.New(maxParsedImages)},
		executor:      executor{connection: conn, run: rand.Text(), background: newBackground()},
		handlerFinder: handlerFinder{connection: conn},

		logWriters: logWriters{
			command: cfg.LogWriter, losses: cfg.LogLosses, state: stateDir(cfg.StateDir),
			standalone: unpack.New(cfg.StandaloneLogWriter, filepath.Join(cfg.StateDir, "log-writer"), cfg.Logger),
		},
	}, nil
}

// Close closes the connection. Containers and their clients' commands keep running.
func (r *Runtime) Close() error {
	r.background.stop()
	return r.client.Close()
}

// Version returns containerd's version.
func (r *Runtime) Version(ctx context.Context) (string, error) {
	v, err := r.client.Version(ctx)
	if code := status.Code(err); code == codes.Unavailable || code == codes.DeadlineExceeded || errdefs.IsUnavailable(err) {
		return "", badflag.Errorf("containerd",
			"containerd is not responding at %s: is it running? (systemctl status containerd; use --containerd for another socket): %w", r.cfg.Address, err)
	}
	if err != nil {
		return "", fmt.Errorf("get containerd version: %w", err)
	}
	return "containerd://" + v.Version, nil
}

func (c connection) context(ctx context.Context) context.Context {
	return namespaces.WithNamespace(ctx, c.cfg.Namespace)
}
