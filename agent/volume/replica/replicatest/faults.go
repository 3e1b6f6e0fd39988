package replicatest

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/musterhq/muster/agent/volume/replica"
)

// errBroken is what a broken disk returns.
var errBroken = fmt.Errorf("%w: input/output error", replica.ErrDiskFailed)

// disk is what a machine stores in its volumes directory.
type disk struct {
	records  map[string]replica.Record
	content  map[location]string
	journals map[string]string
	// replaced counts how often a Live directory was lost, which identifies the directory.
	replaced map[string]int
	// serial identifies the copies' directories.
	serial int
}

func newDisk() disk {
	return disk{content: map[location]string{}, journals: map[string]string{}, replaced: map[string]int{}}
}

// Lose deletes a directory, but no record.
func (m *Machine) Lose(handle string, at replica.Place) {
	m.do(func() {
		delete(m.content, location{handle, at})
		if at == replica.Live {
			m.replaced[handle]++
		}
	})
}

// Unplug takes all directories and records away, as when a disk is not mounted.
func (m *Machine) Unplug() {
	m.do(func() {
		m.unplugged = m.disk
		m.disk = newDisk()
		m.serial = m.unplugged.serial + 1
	})
}

// Replug mounts the unplugged disk again, which hides what was stored since.
func (m *Machine) Replug() {
	m.do(func() {
		m.disk = m.unplugged
		m.unplugged = newDisk()
	})
}

// Break makes all access to the disk fail, or work again.
func (m *Machine) Break(broken bool) { m.do(func() { m.broken = broken }) }

// Fill makes transfers to the disk fail for lack of space, or work again.
func (m *Machine) Fill(full bool) { m.do(func() { m.full = full }) }

func (m *Machine) fault() (err error) {
	m.do(func() {
		if m.broken {
			err = errBroken
		}
	})
	return err
}

// store is change for a change of the disk.
func (p process) store(name string, f func()) error {
	if err := p.fault(); err != nil {
		return err
	}
	return p.change(name, f)
}

func (p process) Inspect(v replica.Volume, at replica.Place) (dir replica.Directory, _ error) {
	p.do(func() {
		content, exists := p.content[location{v.Handle, at}]
		dir = replica.Directory{Path: v.Handle, Exists: exists, Empty: exists && content == "", ID: strconv.Itoa(p.replaced[v.Handle])}
		if at == replica.Copy {
			dir.ID = strconv.Itoa(p.serial)
		}
	})
	return dir, p.fault()
}

func (p process) List() (handles []string, _ error) {
	p.do(func() {
		for at := range maps.Keys(p.content) {
			if at.place == replica.Live {
				handles = append(handles, at.handle)
			}
		}
	})
	slices.Sort(handles)
	return handles, p.fault()
}

// SetPause sets how long each capture claims to have paused the pods.
func (m *Machine) SetPause(pause time.Duration) { m.do(func() { m.pause = pause }) }

// NeedSpace names the copies whose space the disk needs.
func (m *Machine) NeedSpace(handles ...string) { m.do(func() { m.surplus = handles }) }
