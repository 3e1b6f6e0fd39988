package localvolume_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/controllermanager/features/localvolume"
)

func TestStandbyOnABadDisk(t *testing.T) {
	const assigned = `standby=true placement={"standby":"b"} `
	same := func(*world) {}
	for name, test := range map[string]struct {
		volumes, lacks string
		change         func(*world)
		want           string
	}{
		"failed":             {assigned, "DiskFailed", same, "15s [{Alive a}] evict=0 delete=0 a{standby:c,term:1,former:[{node:b}]}"},
		"no other node":      {assigned, "DiskFailed", down("c"), "a{standby:b,problem:The standby's node b has a failed disk}$"},
		"the primary is off": {assigned, "DiskFailed", down("a"), "a{standby:b,problem:Node a is not Ready"},
		"full":               {assigned, "DiskFull", same, "10m0s [{Alive a}] evict=0 delete=0 a{standby:c,"},
		"full, with a copy":  {assigned + "|" + assigned, "DiskFull", same, "a{standby:b,group:pvc-0}$"},
		"copying again":      {assigned, "CopyLost", same, ""},
		"a move avoids it":   {assigned + "move-to=*", "DiskFailed", same, "move:{to:c}"},
	} {
		w := newWorld()
		test.change(w)
		g := localvolume.Group{Pods: []*corev1.Pod{w.pod}, MissingCopies: strings.Fields(test.lacks)}
		for i, text := range strings.Split(test.volumes, "|") {
			g.Volumes = append(g.Volumes, volume(fmt.Sprint(i), text))
		}
		steps := localvolume.Decide(g, w, time.Time{})
		checkReasons(t, name, steps)
		if got := describe(steps); !strings.Contains(got, test.want) || (test.want == "" && len(steps) > 0) {
			t.Errorf("%s:\n got %s\nwant %s", name, got, test.want)
		}
	}
}
