package containerd

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/containerd/containerd/api/types/runc/options"
	"github.com/opencontainers/runtime-spec/specs-go/features"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/containerd/handler"
)

// featuresTimeout bounds the `features` command of an OCI runtime.
const featuresTimeout = 10 * time.Second

// handlerFinder finds the RuntimeClass handlers in containerd's configuration.
type handlerFinder struct {
	connection
	// features caches what each binary of an OCI runtime supports.
	features sync.Map
	// ignoredConfig is the last logged reason for not using containerd's default runtime.
	ignoredConfig atomic.Value
}

// Handlers implements runtime.Runtime.
func (f *handlerFinder) Handlers(ctx context.Context) []runtime.Handler {
	set := handler.Read(f.configPath(ctx))
	var out []runtime.Handler
	for _, name := range append([]string{""}, set.Names()...) {
		if h, _, err := set.Get(name); err == nil {
			out = append(out, runtime.Handler{Name: name, RecursiveReadOnly: f.recursiveReadOnly(h)})
		}
	}
	return out
}

// CheckDefaultHandler returns an error if pods without a RuntimeClass cannot start.
func (f *handlerFinder) CheckDefaultHandler(ctx context.Context) error {
	_, _, err := handler.Read(f.configPath(ctx)).Get("")
	return err
}

// find reads containerd's configuration for each new sandbox, so a new handler needs no restart.
func (f *handlerFinder) find(ctx context.Context, name string) (handler.Handler, error) {
	path := f.configPath(ctx)
	h, ignored, err := handler.Read(path).Get(name)
	if ignored != nil && f.ignoredConfig.Swap(ignored.Error()) != ignored.Error() {
		f.cfg.Logger.Warn("containerd's default runtime cannot be used; starting pods with runc", "path", path, "error", ignored)
	}
	return h, err
}

// configPath returns the configuration file of the running containerd.
func (c connection) configPath(ctx context.Context) string {
	pid, _ := listenerPID(ctx, strings.TrimPrefix(c.cfg.Address, "unix://")) // Process 0 has no command line.
	proc := filepath.Join("/proc", strconv.Itoa(pid))
	command, _ := os.ReadFile(filepath.Join(proc, "cmdline"))
	path := configFlag(strings.Split(string(command), "\x00"))
	if !filepath.IsAbs(path) {
		dir, _ := os.Readlink(filepath.Join(proc, "cwd"))
		path = filepath.Join(dir, path)
	}
	return path
}

// configFlag returns the value of --config or -c on containerd's command line.
func configFlag(args []string) string {
	for i, arg := range args {
		flag, value, joined := strings.Cut(arg, "=")
		switch {
		case flag != "--config" && flag != "-config" && flag != "-c":
		case joined:
			return value
		case i+1 < len(args):
			return args[i+1]
		}
	}
	return handler.DefaultConfig
}

// shimOptions makes the shim use a handler. containerd stores them with the container, so they also apply
// to exec, resize and deletion.
func shimOptions(h handler.Handler) *options.Options {
	return &options.Options{BinaryName: h.Binary, Root: h.Root, NoPivotRoot: h.NoPivotRoot, NoNewKeyring: h.NoNewKeyring}
}

// binary identifies one version of an OCI runtime.
type binary struct {
	path     string
	modified int64
}

// recursiveReadOnly reports whether both a handler and the kernel support recursive read-only mounts. An
// older runtime would ignore the option.
func (f *handlerFinder) recursiveReadOnly(h handler.Handler) bool {
	path, _ := exec.LookPath(h.Command()) // Stat rejects the empty path.
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	probe := sync.OnceValue(func() bool { return probeRecursiveReadOnly(path) })
	supported, _ := f.features.LoadOrStore(binary{path, info.ModTime().UnixNano()}, probe)
	return supported.(func() bool)()
}

func probeRecursiveReadOnly(path string) bool {
	err := unix.MountSetattr(-1, "", unix.AT_EMPTY_PATH, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY})
	if errors.Is(err, unix.ENOSYS) {
		return false
	}
	ctx, cancel := context.WithTimeout(context.Background(), featuresTimeout)
	defer cancel()
	command := exec.CommandContext(ctx, path, "features")
	command.WaitDelay = time.Second
	out, err := command.Output() // runc before 1.1 has no such command.
	var known features.Features
	return err == nil && json.Unmarshal(out, &known) == nil && slices.Contains(known.MountOptions, "rro")
}
