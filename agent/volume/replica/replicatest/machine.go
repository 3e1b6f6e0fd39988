// Package replicatest simulates what a replica.Node needs of its machine, for tests in virtual time.
package replicatest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/musterhq/muster/agent/volume/replica"
)

// Machine is a disk and a kernel, which outlive a replica.Node. A volume's content is a string.
type Machine struct {
	mu sync.Mutex
	disk
	unplugged    disk
	broken, full bool
	pause        time.Duration
	surplus      []string
	aside        []string
	users        map[string][]string
	deadlines    map[string]time.Time
	hostNetwork  map[string]bool
	locks        map[string]chan struct{}
}

type location struct {
	handle string
	place  replica.Place
}

// Torn is the content of a copy while it is being written.
const Torn = "(torn)"

// NewMachine returns an empty machine.
func NewMachine() *Machine {
	return &Machine{
		disk:        newDisk(),
		users:       map[string][]string{},
		deadlines:   map[string]time.Time{},
		hostNetwork: map[string]bool{},
		locks:       map[string]chan struct{}{},
	}
}

func (m *Machine) do(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// Write replaces the content of a Live directory, and creates it if necessary.
func (m *Machine) Write(handle, content string) {
	m.do(func() { m.content[location{handle, replica.Live}] = content })
}

// Read returns the content of a Live directory or a Copy.
func (m *Machine) Read(handle string, at replica.Place) (content string, exists bool) {
	m.do(func() { content, exists = m.content[location{handle, at}] })
	return content, exists
}

// Aside returns the contents that were set aside.
func (m *Machine) Aside() (contents []string) {
	m.do(func() { contents = slices.Clone(m.aside) })
	return contents
}

// Mount makes a pod a user of a volume, if gate succeeds under the volume's lock.
func (m *Machine) Mount(ctx context.Context, handle, pod string, gate func() error) error {
	return m.Locked(ctx, handle, func(pods []string) error {
		err := gate()
		if err == nil && !slices.Contains(pods, pod) {
			m.do(func() { m.users[handle] = append(m.users[handle], pod) })
		}
		return err
	})
}

// Release removes a pod from all volumes.
func (m *Machine) Release(pod string) {
	m.do(func() {
		for handle, pods := range m.users {
			m.users[handle] = slices.DeleteFunc(pods, func(p string) bool { return p == pod })
		}
		delete(m.hostNetwork, pod)
	})
}

// UseHostNetwork makes a pod impossible to fence.
func (m *Machine) UseHostNetwork(pod string) { m.do(func() { m.hostNetwork[pod] = true }) }

// Connected reports whether a pod can use the network now.
func (m *Machine) Connected(pod string) (connected bool) {
	m.do(func() {
		until, limited := m.deadlines[pod]
		connected = !limited || time.Now().Before(until)
	})
	return connected
}

// Reboot removes all fences. The pods remain users of their volumes, and have to pass the gate again.
func (m *Machine) Reboot() { m.do(func() { clear(m.deadlines) }) }

// Locked implements replica.Mounts.
func (m *Machine) Locked(ctx context.Context, handle string, do func(pods []string) error) error {
	var lock chan struct{}
	m.do(func() {
		if m.locks[handle] == nil {
			m.locks[handle] = make(chan struct{}, 1)
		}
		lock = m.locks[handle]
	})
	select {
	case lock <- struct{}{}:
		defer func() { <-lock }()
		return do(m.Users(handle))
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Users implements replica.Mounts.
func (m *Machine) Users(handle string) (pods []string) {
	m.do(func() { pods = slices.Clone(m.users[handle]) })
	return pods
}

// Attach sets the Mounts, Store, Disk and Fence of one agent process. step, unless it is nil, is called before and
// after each change, with the change's name. It may block to pause the process. To crash the process, it returns an
// error from then on.
func (m *Machine) Attach(cfg *replica.Config, step func(name string) error) {
	if step == nil {
		step = func(string) error { return nil }
	}
	p := process{m, step}
	cfg.Mounts = m
	cfg.Store = p
	cfg.Disk = p
	cfg.Fence = p
}

type process struct {
	*Machine
	step func(name string) error
}

func (p process) change(name string, f func()) error {
	if err := p.step(name); err != nil {
		return err
	}
	p.do(f)
	return p.step(name + " done")
}

func (p process) Load() (records map[string]replica.Record, _ error) {
	p.do(func() { records = maps.Clone(p.records) })
	return records, p.fault()
}

func (p process) Save(records map[string]replica.Record) error {
	return p.store("save", func() { p.records = records })
}

func (p process) Has(v replica.Volume, at replica.Place) (bool, error) {
	_, exists := p.Read(v.Handle, at)
	return exists, p.fault()
}

func (p process) Move(v replica.Volume, from, to replica.Place) (path string, failed error) {
	err := p.store("move", func() {
		content, exists := p.content[location{v.Handle, from}]
		switch {
		case !exists && from != replica.Nowhere:
			return
		case p.content[location{v.Handle, to}] != "":
			failed = errors.New("the destination has data")
			return
		case to == replica.Aside:
			p.aside = append(p.aside, content)
		case to != replica.Nowhere:
			p.content[location{v.Handle, to}] = content
		}
		delete(p.content, location{v.Handle, from})
		path = fmt.Sprint(v.Handle, "/", to)
		if from == replica.Copy {
			delete(p.journals, v.Handle)
		}
	})
	return path, cmp.Or(err, failed)
}

func (p process) Receive(_ context.Context, v replica.Volume, first bool, peer io.ReadWriter) error {
	var content string
	if err := json.NewDecoder(peer).Decode(&content); err != nil {
		return err
	}
	var full bool
	p.do(func() { full = p.full })
	if full {
		return replica.ErrFull
	}
	if first {
		return p.writeCopy(v.Handle, content)
	}
	return p.store("journal", func() { p.journals[v.Handle] = content })
}

func (p process) writeCopy(handle, content string) error {
	if err := p.store("tear", func() { p.content[location{handle, replica.Copy}] = Torn }); err != nil {
		return err
	}
	return p.store("write", func() {
		p.content[location{handle, replica.Copy}] = content
		delete(p.journals, handle)
	})
}

func (p process) Surplus(context.Context, []string) (handles []string, isShort bool) {
	p.do(func() { handles = p.surplus })
	return handles, len(handles) > 0
}

func (p process) Apply(v replica.Volume) error {
	var content string
	var exists bool
	p.do(func() { content, exists = p.journals[v.Handle] })
	if !exists {
		return nil
	}
	return p.writeCopy(v.Handle, content)
}

func (p process) Check(_ context.Context, pod string) (err error) {
	p.do(func() {
		if p.hostNetwork[pod] {
			err = fmt.Errorf("pod %s uses the host network", pod)
		}
	})
	return err
}

func (p process) Limit(ctx context.Context, pod string, until time.Time) error {
	if err := p.Check(ctx, pod); err != nil {
		return err
	}
	return p.change("limit", func() {
		if _, limited := p.deadlines[pod]; !limited || !until.IsZero() {
			p.deadlines[pod] = until
		}
	})
}

func (p process) Lift(_ context.Context, pod string) error {
	return p.change("lift", func() { delete(p.deadlines, pod) })
}

type capture struct {
	machine           *Machine
	handles, contents []string
}

func (p process) Capture(_ context.Context, handles []string, _ replica.Capture, _ bool) (replica.Capture, error) {
	c := capture{machine: p.Machine, handles: handles}
	err := p.store("capture", func() { c.contents = c.current() })
	if err == nil && len(c.contents) < len(handles) {
		err = errors.New("the volume has no data on this node")
	}
	return c, err
}

func (c capture) current() (contents []string) {
	for _, handle := range c.handles {
		if content, exists := c.machine.content[location{handle, replica.Live}]; exists {
			contents = append(contents, content)
		}
	}
	return contents
}

func (c capture) Send(_ context.Context, i int, peer io.ReadWriter) error {
	text, err := json.Marshal(c.contents[i])
	if err == nil {
		_, err = peer.Write(text)
	}
	return err
}

func (c capture) Pause() (pause time.Duration) {
	c.machine.do(func() { pause = c.machine.pause })
	return pause
}

func (capture) Release() {}

func (c capture) Unchanged(context.Context) (same bool) {
	c.machine.do(func() { same = slices.Equal(c.contents, c.current()) })
	return same
}
