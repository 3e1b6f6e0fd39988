package plan_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
)

func TestUndoReleasesNoVolume(t *testing.T) {
	claim := func(name, volume string) *plan.Object {
		return object("PersistentVolumeClaim/"+name, "spec: {volumeName: '"+volume+"'}")
	}
	volume := func(policy, owner string) *plan.Object {
		const spec = "spec: {persistentVolumeReclaimPolicy: %s, claimRef: {namespace: shop, name: %s, uid: %q}}"
		return object("PersistentVolume/old", fmt.Sprintf(spec, policy, owner, claim(owner, "").GetUID()))
	}
	rebound := func(policy string, live ...*plan.Object) world {
		now := volume(policy, "swap")
		return world{history: []plan.Delta{{Before: volume(policy, "data"), After: now}}, live: append(live, now)}
	}
	exchange := plan.Delta{Before: claim("swap", "new"), After: claim("swap", "old")}
	exchanged := lines("error: an in-place restore has exchanged…")
	released := lines("error: persistentvolume/old would lose its data…")
	reverted := lines("update persistentvolume/old…")
	run(t, map[string]scenario{
		"exchange":       {world{history: []plan.Delta{exchange}, live: objects{exchange.After}}, exchanged},
		"exchanged copy": {world{history: []plan.Delta{{After: claim("swap", "")}, exchange}, live: objects{exchange.After}}, exchanged},
		"another volume": {rebound("Delete", claim("data", "new")), released},
		"deleted PVC":    {rebound("Delete"), released},
		"lost PVC":       {rebound("Delete", claim("data", "old")), reverted},
		"retained":       {rebound("Retain"), reverted},
	})
}
