package stateful_test

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/fake"
	"github.com/musterhq/muster/internal/model/localvolume"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
)

// volumeNames are the application's PVCs. A write creates a file of one name in both, so a row refers to its upload.
var volumeNames = [...]string{"rows", "uploads"}

// stampPrefix begins the name of the file that says which version has migrated a volume.
const stampPrefix = "v"

// content is the names of a volume's files.
type content string

func contentOf(dir string) content {
	entries, _ := os.ReadDir(dir) // A missing directory has no data.
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return content(strings.Join(names, " "))
}

func (c content) stamp() string {
	if _, version, found := strings.Cut(string(c), stampPrefix); found {
		return stampPrefix + version
	}
	return ""
}

// contents is the data of both volumes at one instant.
type contents [len(volumeNames)]content

type version struct {
	contents
	since time.Time
}

// writer is a container's use of one volume.
type writer struct {
	*process
	path string
}

// attempt is one run of `muster restore`.
type attempt struct {
	moment *recoveryv1.Moment
	// allowed has what the restore point may contain, and covers the volumes that it has.
	allowed []contents
	covers  [len(volumeNames)]bool
	// pending says which volumes may still get the data.
	pending [len(volumeNames)]bool
	// arrived is the restored data that pods have found, and former what it has replaced.
	arrived, former contents
	// migrates means that another version may start with the restored data.
	migrates bool
	// id is known once the servers have accepted an in-place restore. failure is why they have ended it.
	id, failure string
	// lost means that a failover has followed the end of the restore.
	lost bool
	// resembled means that a promoted standby has had the same data, so that arrived proves no replacement.
	resembled bool
}

// ledger knows all data that the application has had. Its methods are safe for concurrent use.
type ledger struct {
	trace
	state   sync.Mutex
	writers [len(volumeNames)]*writer
	writes  int
	live    contents
	history []version
	// attempts are ordered oldest first. Several are pending if the user repeats an interrupted restore.
	attempts []*attempt
	// deleted and promoted say which volumes may next be empty, or have earlier data.
	deleted, promoted [len(volumeNames)]bool
}

func (l *ledger) locked(do func()) {
	l.state.Lock()
	defer l.state.Unlock()
	do()
}

// tenantRuntime reports each start to the ledger.
type tenantRuntime struct {
	*fake.Runtime
	node    string
	tenants map[string]*tenant
}

func (r tenantRuntime) CreateAndStart(ctx context.Context, uid string, config runtime.ContainerConfig) (runtime.Container, error) {
	if ctx.Err() != nil { // A killed agent starts nothing.
		return runtime.Container{}, ctx.Err()
	}
	before, err := r.Pod(ctx, uid)
	if err != nil {
		return runtime.Container{}, err
	}
	started, err := r.Runtime.CreateAndStart(ctx, uid, config)
	if err != nil || slices.ContainsFunc(before.Containers, func(c runtime.Container) bool { return c.ID == started.ID }) {
		return started, err
	}
	p := &process{runtime: r.Runtime, node: r.node, pod: uid, name: before.Sandbox.Name, container: started}
	r.tenants[before.Sandbox.Namespace].starts(p, config)
	return started, nil
}

// Stop has the application write once more while it shuts down.
func (r tenantRuntime) Stop(ctx context.Context, uid, id string, grace time.Duration) error {
	if pod, err := r.Pod(ctx, uid); err == nil {
		time.AfterFunc((shutdownSeconds-1)*time.Second, r.tenants[pod.Sandbox.Namespace].write)
	}
	return r.Runtime.Stop(ctx, uid, id, grace)
}

// starts checks the data that a container finds, and migrates it.
func (l *ledger) starts(p *process, config runtime.ContainerConfig) {
	l.state.Lock()
	defer l.state.Unlock()
	var stamp string
	for _, variable := range config.Env {
		if number, found := strings.CutPrefix(variable, "VERSION="); found {
			stamp = stampPrefix + number
		}
	}
	for _, mount := range config.Mounts {
		i := slices.Index(volumeNames[:], path.Base(mount.Container))
		if i < 0 {
			continue
		}
		found := contentOf(mount.Host)
		l.log("%s of %s starts with %s [%s]", stamp, p, volumeNames[i], found)
		l.explain(i, found, stamp)
		l.writers[i] = &writer{p, mount.Host}
		if found.stamp() != "" {
			_ = os.Remove(filepath.Join(mount.Host, found.stamp())) // The next start finds a failure.
		}
		l.create(i, stamp)
	}
	l.record()
}

// explain finds the reason why a volume has its data.
func (l *ledger) explain(i int, found content, stamp string) {
	wasDeleted, wasPromoted := l.deleted[i], l.promoted[i]
	l.deleted[i], l.promoted[i] = false, false
	for _, a := range slices.Backward(l.attempts) {
		isRestored := a.pending[i] && slices.ContainsFunc(a.allowed, func(c contents) bool { return c[i] == found })
		if !isRestored {
			continue
		}
		if found != l.live[i] || a.arrived[i] == "" {
			a.arrived[i] = found
			a.former[i] = l.live[i]
			a.resembled = a.resembled || wasPromoted
		}
		isNew := found != l.live[i] && !wasPromoted
		if isNew && found.stamp() != stamp && !a.migrates && a.failure == "" {
			l.violate("version", "%s starts with the restored data of %s", stamp, found.stamp())
		}
		return
	}
	switch {
	case found == l.live[i]:
	case found == "" && (wasDeleted || wasPromoted): // A standby's first copy may precede the first pod.
	case wasPromoted && slices.ContainsFunc(l.history, func(v version) bool { return v.contents[i] == found }):
	default:
		l.violate("replaced", "%s had [%s], and no pending restore explains [%s]", volumeNames[i], l.live[i], found)
	}
}

func (l *ledger) create(i int, name string) {
	dir := l.writers[i].path
	if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
		l.violate("replaced", "%s cannot write: %v", l.writers[i], err)
	}
	l.live[i] = contentOf(dir)
}

func (l *ledger) record() { l.history = append(l.history, version{l.live, time.Now()}) }

func (l *ledger) isServing() bool {
	return !slices.ContainsFunc(l.writers[:], func(w *writer) bool { return w == nil || !w.running() })
}

// write stores an upload and its row, if the pods of both volumes run.
func (l *ledger) write() {
	l.state.Lock()
	defer l.state.Unlock()
	if !l.isServing() {
		return
	}
	l.writes++
	for i, w := range l.writers {
		if found := contentOf(w.path); found != l.live[i] {
			l.violate("replaced", "%s has changed from [%s] to [%s] while %s runs", volumeNames[i], l.live[i], found, w)
		}
		l.create(i, fmt.Sprintf("%02d", l.writes))
	}
	l.log("write %02d", l.writes)
	l.record()
}

// around returns the data of about that time. Some restore points know their time only to the second.
func (l *ledger) around(t time.Time) (all []contents) {
	for i, v := range l.history {
		hasEnded := i+1 < len(l.history) && l.history[i+1].since.Before(t.Add(-time.Second))
		if !hasEnded && !v.since.After(t.Add(time.Second)) {
			all = append(all, v.contents)
		}
	}
	return all
}

// allowedFor returns what a restore point may contain.
func (l *ledger) allowedFor(m *recoveryv1.Moment) (all []contents) {
	switch m.GetOccasion() {
	case recoveryv1.Occasion_OCCASION_REPLACEMENT:
		for _, a := range l.attempts {
			if a.id == m.GetId() && !a.lost && a.isComplete() {
				return []contents{a.former}
			}
		}
	case recoveryv1.Occasion_OCCASION_OTHER: // The time is that of a failover or of a copy.
	default:
		for _, p := range m.GetPoints() {
			all = append(all, l.around(p.GetTime().AsTime())...)
		}
		return all
	}
	for _, v := range l.history {
		all = append(all, v.contents)
	}
	return all
}

// begin lets the data of a restore point arrive.
func (l *ledger) begin(m *recoveryv1.Moment) *attempt {
	l.state.Lock()
	defer l.state.Unlock()
	a := &attempt{moment: m, allowed: l.allowedFor(m)}
	for _, p := range m.GetPoints() {
		if i := slices.Index(volumeNames[:], p.GetClaim()); i >= 0 { // A deleted namespace may have had the copies of a restore.
			a.covers[i] = true
		}
	}
	a.pending = a.covers
	l.attempts = append(l.attempts, a)
	return a
}

// endAttempts forbids any later replacement.
func (l *ledger) endAttempts() {
	for _, a := range l.attempts {
		clear(a.pending[:])
	}
}

// observe follows what the servers report about the newest restore.
func (l *ledger) observe(c *corev1.PersistentVolumeClaim) {
	l.state.Lock()
	defer l.state.Unlock()
	r, ok := localvolume.RestoringOf(c)
	if !ok || len(l.attempts) == 0 {
		return
	}
	if r.Failure == "" {
		l.attempts[len(l.attempts)-1].id = r.ID
		return
	}
	for _, a := range l.attempts {
		if a.id == r.ID && a.failure == "" {
			l.fail(a, r.Failure)
		}
	}
}

func (l *ledger) fail(a *attempt, failure string) {
	l.log("restore %s has failed: %s", a.id, failure)
	a.failure = failure
	if !strings.Contains(failure, "was not replaced") {
		return
	}
	clear(a.pending[:])
	if a.arrived != a.former && !a.resembled {
		l.violate("replaced", "the restore has replaced data, and denies that")
	}
}

func (a *attempt) isComplete() bool {
	for i, covered := range a.covers {
		if covered && a.arrived[i] == "" {
			return false
		}
	}
	return true
}

// isConsistent reports whether the data that has arrived is from one instant.
func (a *attempt) isConsistent() bool {
	return slices.Contains(a.covers[:], false) || slices.Contains(a.allowed, a.arrived)
}
