package stateful_test

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/fake"
)

// The names of the two services, and of their workloads, containers and images.
const database, task = "db", "task"

const (
	// dataPath is where the database writes. It is a VOLUME of the image.
	dataPath = "/var/lib/db/data"
	// versions is the number of tags of each image.
	versions = 9
	// The database needs shutdownSeconds to stop, and the task taskSeconds to finish.
	shutdownSeconds, taskSeconds = 5, 3
	// recordPrefix begins the name of the file that each write creates.
	recordPrefix = "record-"
)

func publishImages(r *fake.Runtime) {
	for i := range versions {
		tag := fmt.Sprint(":", i+1)
		r.Publish(database+tag, task+tag)
		r.SetVolumes(database+tag, dataPath)
	}
}

// application is a node's container runtime. It reports each start to the model, so that no overlap is too short to be found.
type application struct {
	*fake.Runtime
	node   string
	worlds map[string]*world
}

func (a application) CreateAndStart(ctx context.Context, uid string, config runtime.ContainerConfig) (runtime.Container, error) {
	if ctx.Err() != nil { // A killed agent starts nothing.
		return runtime.Container{}, ctx.Err()
	}
	before, err := a.Pod(ctx, uid)
	if err != nil {
		return runtime.Container{}, err
	}
	config.Command = []string{"linger", fmt.Sprint(shutdownSeconds)}
	if config.Name == task {
		config.Command = []string{"sleep", fmt.Sprint(taskSeconds)}
	}
	started, err := a.Runtime.CreateAndStart(ctx, uid, config)
	if err != nil || slices.ContainsFunc(before.Containers, func(c runtime.Container) bool { return c.ID == started.ID }) {
		return started, err
	}
	w := a.worlds[before.Sandbox.Namespace]
	p := &process{runtime: a.Runtime, node: a.node, pod: uid, name: before.Sandbox.Name, container: started}
	if config.Name == task {
		w.taskStarts(p)
		return started, nil
	}
	p.dir, err = os.OpenRoot(hostDir(config.Mounts))
	if err != nil {
		w.violate("continuity", "%s has no data directory: %v", p, err)
		return started, nil
	}
	w.databaseStarts(p)
	return started, nil
}

// Stop has the database write once more just before it exits.
func (a application) Stop(ctx context.Context, uid, id string, grace time.Duration) error {
	if pod, err := a.Pod(ctx, uid); err == nil {
		time.AfterFunc(shutdownSeconds*time.Second-time.Millisecond, a.worlds[pod.Sandbox.Namespace].write)
	}
	return a.Runtime.Stop(ctx, uid, id, grace)
}

// hostDir returns the directory that a container sees at dataPath. A later mount hides an earlier mount.
func hostDir(mounts []runtime.Mount) (dir string) {
	for _, m := range mounts {
		if below := must(filepath.Rel(m.Container, dataPath)); filepath.IsLocal(below) {
			dir = filepath.Join(m.Host, below)
		}
	}
	return dir
}

// process is one run of a container.
type process struct {
	runtime *fake.Runtime
	// pod and name are the pod's UID and name.
	node, pod, name string
	container       runtime.Container
	// dir is a database's directory. Like a bind mount, it follows renames.
	dir *os.Root
	// records are those that a database has found or written.
	records []string
}

func (p *process) String() string { return p.name + " on " + p.node }

func (p *process) running() bool {
	pod, _ := p.runtime.Pod(context.Background(), p.pod) // A missing pod has no containers.
	return slices.ContainsFunc(pod.Containers, func(c runtime.Container) bool {
		return c.ID == p.container.ID && c.StartedAt.Equal(p.container.StartedAt) && c.State == runtime.Running
	})
}

func (p *process) sharesDirectory(other *process) bool {
	return os.SameFile(must(p.dir.Stat(".")), must(other.dir.Stat(".")))
}

// recordsIn returns the records in a volume that is mounted at dataPath, or one level above.
func recordsIn(volume fs.FS) []string {
	below := must(fs.Sub(volume, filepath.Base(dataPath)))
	return append(must(fs.Glob(volume, recordPrefix+"*")), must(fs.Glob(below, recordPrefix+"*"))...)
}
