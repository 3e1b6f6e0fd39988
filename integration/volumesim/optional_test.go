package volumesim_test

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/sdk"
)

// optional is the failover of a scenario whose volumes request no standby.
const optional = "optional"

func optionalScenarios() []scenario {
	return []scenario{
		{"optional standby gives way", optional, func(w *world) {
			_, before := w.placement()
			w.hosts["n2"].machine.NeedSpace(w.names[1])
			w.await(func() bool {
				_, p := w.placement()
				return p.Term > before.Term
			})
			w.hosts["n2"].machine.NeedSpace()
		}, "n1"},
		{"optional standby has the only copy", optional, func(w *world) {
			w.whileOff("n1", func() {
				w.hosts["n2"].machine.NeedSpace(w.names...)
				time.Sleep(30 * time.Second)
				w.promoteByHand()
				w.hosts["n2"].machine.NeedSpace()
			})
		}, "n2"},
		{"move off a full node", optional, func(w *world) {
			full := w.hosts["n1"].machine
			full.Fill(true)
			w.awaitPromotion(func() { w.annotate(localvolume.AnnotationMoveTo, "n2") })
			w.await(func() bool {
				_, hasData := full.Read(w.names[0], replica.Live)
				_, hasCopy := full.Read(w.names[0], replica.Copy)
				return !hasData && !hasCopy
			})
			full.Fill(false)
		}, "n2"},
		{"fenced reboot with an optional standby", optional, func(w *world) {
			w.whileOff("n1", w.taintBriefly)
			if w.promoted() {
				w.locked(func() { w.violated("lost writes: the taint has promoted an optional standby") })
			}
		}, "n1"},
		{"fenced reboot with a requested standby", "manual", func(w *world) { w.whileOff("n1", w.taintBriefly) }, "n2"},
	}
}

// taintBriefly marks n1 as out of service, as a fencing tool does while the node reboots.
func (w *world) taintBriefly() {
	set := func(taints ...corev1.Taint) {
		_, err := sdk.MergePatch[*corev1.Node](w.ctx, w.admin, "", "n1", "", map[string]any{"spec": map[string]any{"taints": taints}})
		w.must(err)
	}
	set(corev1.Taint{Key: corev1.TaintNodeOutOfService, Effect: corev1.TaintEffectNoExecute})
	time.Sleep(10 * time.Second)
	set()
}
