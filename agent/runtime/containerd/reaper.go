package containerd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/contrib/seccomp"
	"github.com/containerd/containerd/v2/core/containers"
	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/pkg/cio"
	"github.com/containerd/containerd/v2/pkg/oci"
	"github.com/containerd/errdefs"
	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"
)

const (
	// labelReaper marks a reaper container with the UID of its pod.
	labelReaper = "muster.io/reaper-of"
	// reaperScore is the OOM score adjustment of Kubernetes' pause container.
	reaperScore = -998
	// nobody is the user of the reaper.
	nobody = 65535
)

// reaper is PID 1 of a pod's shared PID namespace. The namespace's inode guards against PID reuse.
type reaper struct {
	Pid       int    `json:"pid"`
	Namespace uint64 `json:"namespace"`
}

func (p *reaper) path() string { return fmt.Sprintf("/proc/%d/ns/pid", p.Pid) }

// alive reports whether the reaper runs. When it exits, all processes in its namespace are killed.
func (p *reaper) alive() bool {
	inode, err := inodeOf(p.path())
	return err == nil && inode == p.Namespace
}

// startReaper creates a pod's shared PID namespace. Such a namespace ends with its first process, so a bind
// mount cannot keep it. The leftovers of an interrupted call are replaced: nothing has run in them.
func (r *Runtime) startReaper(ctx context.Context, s sandboxRecord) (*reaper, error) {
	if len(r.cfg.Reaper) == 0 {
		return nil, errors.New("this agent has no reaper command configured")
	}
	if err := r.removeReaper(ctx, s.PodUID); err != nil {
		return nil, err
	}
	root := filepath.Join(r.state.podDir(s.PodUID), "reaper")
	if err := os.MkdirAll(root, 0o755); err != nil {
		return nil, err
	}
	var ctr client.Container
	err := r.leaser.leased(ctx, func(ctx context.Context) (err error) {
		ctr, err = r.client.NewContainer(ctx, sandboxID(s.PodUID),
			client.WithRuntime(runcRuntime, shimOptions(s.OCI)),
			client.WithContainerLabels(criLabels(s, "sandbox")),
			client.WithAdditionalContainerLabels(map[string]string{labelReaper: s.PodUID}),
			client.WithNewSpec(r.reaperSpec(s)...))
		return err
	})
	if err != nil {
		return nil, err
	}
	// Root in a user namespace must own the directory and cannot reach the state directory, so the shim mounts it.
	if err := os.Chown(root, int(s.FirstUser), int(s.FirstUser)); err != nil {
		return nil, err
	}
	task, err := newTask(ctx, ctr, cio.NullIO, client.WithRootFS([]mount.Mount{{Type: "bind", Source: root, Options: []string{"bind"}}}))
	if err != nil {
		return nil, err
	}
	if err := startTask(ctx, task); err != nil {
		return nil, err
	}
	p := &reaper{Pid: int(task.Pid())}
	p.Namespace, err = inodeOf(p.path())
	return p, err
}

// reaperSpec gives the reaper no privileges and an otherwise empty root, because the pod's containers can see
// that root through /proc.
func (r *Runtime) reaperSpec(s sandboxRecord) []oci.SpecOpts {
	program := "/" + filepath.Base(r.cfg.Reaper[0])
	return []oci.SpecOpts{
		withSpecVersion,
		oci.WithProcessArgs(append([]string{program}, r.cfg.Reaper[1:]...)...),
		oci.WithMounts([]specs.Mount{{Destination: program, Source: r.cfg.Reaper[0], Type: "bind", Options: []string{"bind", "ro"}}}),
		oci.WithUIDGID(nobody, nobody), oci.WithCapabilities(nil), oci.WithNoNewPrivileges, seccomp.WithDefaultProfile(),
		oci.WithCgroup(reaperCgroup(s)),
		func(ctx context.Context, _ oci.Client, _ *containers.Container, spec *oci.Spec) error {
			d, err := inspectDaemon(ctx, r.cfg.Address)
			if err != nil {
				return err
			}
			score := d.allowedOOMScoreAdj(reaperScore)
			spec.Process.OOMScoreAdj, spec.Process.Rlimits, spec.Root.Readonly = &score, nil, true
			spec.Linux.Namespaces = append(r.sandboxNamespaces(s), specs.LinuxNamespace{Type: specs.PIDNamespace})
			spec.Linux.UIDMappings, spec.Linux.GIDMappings = s.userMappings(), s.userMappings()
			return nil
		},
	}
}

// removeReaper kills the reaper, and with it all processes in its namespace.
func (r *Runtime) removeReaper(ctx context.Context, podUID string) error {
	ctr, err := r.client.LoadContainer(ctx, sandboxID(podUID))
	if errdefs.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return err
	}
	return r.remove(ctx, podUID, ctr)
}

func inodeOf(name string) (uint64, error) {
	var st unix.Stat_t
	if err := unix.Stat(name, &st); err != nil {
		return 0, fmt.Errorf("stat %s: %w", name, err)
	}
	return st.Ino, nil
}
