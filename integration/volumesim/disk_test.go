package volumesim_test

import (
	"slices"
	"strconv"
	"time"

	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/internal/model/localvolume"
)

// diskScenarios lose data on a node that stays Ready.
func diskScenarios() []scenario {
	return []scenario{
		{"lost directory, by hand", "manual", func(w *world) {
			w.locked(func() { w.hosts["n1"].machine.Lose(w.names[1], replica.Live) })
			// The pod needs longer to stop than the promotion needs otherwise.
			w.locked(func() { w.hosts["n1"].stuck = time.Now().Add(30 * time.Second) })
			w.awaitPromotion(func() { w.annotate(localvolume.AnnotationPromote, localvolume.PromoteLost+"0") })
		}, "n2"},
		{"empty directory", "automatic", func(w *world) {
			w.locked(func() {
				w.hosts["n1"].machine.Lose(w.names[1], replica.Live)
				w.hosts["n1"].machine.Write(w.names[1], "")
			})
			w.awaitPromotion(func() {})
		}, "n2"},
		{"reboot without the disk", "automatic", func(w *world) {
			h := w.hosts["n1"]
			h.powerOff(time.Second)
			h.machine.Reboot()
			last := w.unplug(h)
			w.awaitPromotion(func() {})
			time.Sleep(w.between(0, 10*time.Second))
			h.crash(time.Second)
			h.machine.Replug()
			w.locked(func() { w.diverged[h] = last })
			w.await(func() bool { return len(h.machine.Aside()) >= len(w.names) })
		}, "n2"},
		{"I/O errors with a hung pod", "automatic", func(w *world) {
			h := w.hosts["n1"]
			w.locked(func() { h.broken, h.stuck = true, time.Now().Add(time.Minute) })
			h.machine.Break(true)
			w.awaitPromotion(func() {})
			h.machine.Break(false)
			w.locked(func() { h.broken = false })
			h.crash(time.Second) // An agent that could not read its records needs a restart.
		}, "n2"},
		{"standby loses its copy", "automatic", func(w *world) {
			w.hosts["n2"].machine.Lose(w.names[0], replica.Copy)
			time.Sleep(15 * time.Second)
			w.await(func() bool {
				_, has := w.hosts["n2"].machine.Read(w.names[0], replica.Copy)
				return has || w.promoted()
			})
		}, "n1"},
	}
}

// hasData needs the lock.
func (h *host) hasData() bool {
	return !h.broken && !slices.ContainsFunc(h.w.names, func(name string) bool {
		content, _ := h.machine.Read(name, replica.Live)
		return content == ""
	})
}

// unplug takes a disk away, and returns the last write on it.
func (w *world) unplug(h *host) (last int) {
	w.locked(func() {
		content, _ := h.machine.Read(w.names[0], replica.Live)
		last, _ = strconv.Atoi(content)
		h.machine.Unplug()
	})
	return last
}

func (w *world) promoted() bool {
	_, p := w.placement()
	return p.Epoch > 0
}

func (w *world) awaitPromotion(request func()) {
	w.await(func() bool {
		if !w.promoted() {
			request()
		}
		return w.promoted()
	})
}

func (w *world) await(done func() bool) {
	for deadline := time.Now().Add(5 * time.Minute); !done(); time.Sleep(5 * time.Second) {
		if time.Now().After(deadline) {
			w.locked(func() { w.violated("no recovery: the scenario waits in vain") })
			return
		}
	}
}
