package localvolume_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	model "github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/services/controllermanager/features/localvolume"
)

func TestOptionalStandby(t *testing.T) {
	const (
		assigned = `placement={"standby":"b","optional":true} `
		removed  = `[{Alive a}] evict=0 delete=0 a{term:1,former:[{node:b}]}$`
	)
	type group = localvolume.Group
	optOut := func(w *world, _ *group) {
		w.nodes["b"].Annotations = map[string]string{model.AnnotationNoStandbys: "true"}
	}
	old := func(host string) func(*world, *group) {
		return func(w *world, _ *group) {
			w.nodes[host].Status.DeclaredFeatures = w.nodes[host].Status.DeclaredFeatures[:1]
		}
	}
	off := func(host string) func(*world, *group) { return func(w *world, _ *group) { down(host)(w) } }
	full := func(free int64) func(*world, *group) {
		return func(w *world, g *group) {
			g.MissingCopies = []string{model.ReasonDiskFull}
			w.free["c"] = free
		}
	}
	noDefault := func(_ *world, g *group) { g.ByDefault = false }
	tainted := func(w *world, _ *group) {
		down("a")(w)
		w.nodes["a"].Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeOutOfService}}
	}
	pinned := func(w *world, _ *group) { w.pod.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "a"} }
	withPinnedJob := func(w *world, g *group) {
		g.Pods = append(g.Pods, w.pod.DeepCopy())
		pinned(w, g)
	}
	stopped := func(_ *world, g *group) { g.Pods = nil }
	retained := func(_ *world, g *group) {
		g.ByDefault = false
		g.Pods = nil
		g.Volumes[0].Status.Phase = corev1.VolumeReleased
		g.Volumes[0].Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimRetain
	}
	for name, test := range map[string]struct {
		volumes string // separated by "|"
		change  func(*world, *group)
		want    string
	}{
		"a new volume waits":    {``, nil, `30s [] evict=0 delete=0 a{standby:b,optional:true,term:1}$`},
		"copies are spread":     {``, func(w *world, _ *group) { w.lent = map[string]int64{"b": 15} }, `standby:c`},
		"the size is no limit":  {``, func(w *world, _ *group) { w.free["b"], w.free["c"] = 1, 0 }, `standby:b`},
		"no space":              {``, func(w *world, _ *group) { w.free = nil }, `no standby: node b has no free capacity`},
		"one machine":           {`|`, func(w *world, _ *group) { w.nodes = map[string]*corev1.Node{"a": w.nodes["a"]} }, ``},
		"below level 7":         {``, noDefault, ``},
		"an old primary":        {``, old("a"), ``},
		"an old receiver":       {``, old("b"), `standby:c`},
		"the node declines":     {``, optOut, `standby:c`},
		"the primary is down":   {``, off("a"), ``},
		"a sibling declines":    {`|standby=false`, nil, `problem:The volume has no standby: PersistentVolume pvc-1 of the same pod`},
		"a sibling requests":    {`|standby=true`, nil, `a{standby:b,term:1,group:pvc-0} a{standby:b,term:1,group:pvc-0}$`},
		"settled":               {assigned, nil, ``},
		"kept without a PVC":    {assigned, noDefault, ``},
		"declined later":        {assigned + `standby=false`, noDefault, removed},
		"excluded later":        {assigned + `backup=false`, noDefault, removed},
		"the node declines now": {assigned, optOut, removed},
		"rolled back":           {assigned, old("b"), removed},
		"yields":                {assigned, func(_ *world, g *group) { g.Yields = true }, removed},
		"may be the only copy":  {assigned, func(w *world, g *group) { g.Yields = true; down("a")(w) }, `a{standby:b,optional:true,problem:Node a is not Ready`},
		"the standby is down":   {assigned, off("b"), `10m0s [{Alive a}] evict=0 delete=0 a{standby:c,optional:true,term:1`},
		"full, like the others": {assigned, full(35), `a{standby:b,optional:true,problem:The standby's node b has not enough`},
		"full, unlike another":  {assigned, full(36), `a{standby:c,optional:true`},
		"requested later":       {assigned + `standby=true`, nil, `a{standby:b}$`},
		"no longer requested":   {`placement={"standby":"b","term":2,"armed":true}`, nil, `a{standby:b,optional:true,term:3}$`},
		"a move needs capacity": {assigned + `move-to=b`, func(w *world, _ *group) { w.free["b"] = 4 }, `node b does not have 5 of free capacity`},

		"the taint only advises":   {assigned, tainted, "with `muster volume promote pv/pvc-0`}$"},
		"requested while down":     {assigned + `standby=true`, tainted, `a{standby:b,optional:true,problem:Node a is out of service`},
		"declined while down":      {`placement={"standby":"b"} standby=false`, tainted, `a{standby:b,problem:Node a is out of service`},
		"promoted despite a taint": {assigned + `promote=0`, tainted, `[{HasCopy b}] evict=0 delete=1 b{epoch:1`},
		"a pinned pod":             {``, pinned, `a{problem:The volume has no standby: node b does not match the node selector`},
		"pinned later":             {assigned, pinned, `10m0s [{Alive a}] evict=0 delete=0 a{term:1,former:[{node:b}]}`},
		"no pod names its nodes":   {``, stopped, `a{problem:The volume has no standby: a node is chosen when a pod uses the volume}$`},
		"stopped later":            {assigned, stopped, ``},
		"a copy that cannot yield": {assigned, retained, `10m0s ` + removed},
		"only a job is pinned":     {assigned, withPinnedJob, `a{standby:b,optional:true,problem:The standby's node b does not match`},
	} {
		w := newWorld()
		for _, node := range w.nodes {
			node.Status.NodeInfo.KubeletVersion = "v1.37.0+muster"
			node.Status.DeclaredFeatures = append(node.Status.DeclaredFeatures, "MusterLevel7")
		}
		g := group{Pods: []*corev1.Pod{w.pod}, ByDefault: true}
		for i, text := range strings.Split(test.volumes, "|") {
			g.Volumes = append(g.Volumes, volume(fmt.Sprint(i), text))
		}
		if test.change != nil {
			test.change(w, &g)
		}
		steps := localvolume.Decide(g, w, time.Time{})
		got := describe(steps)
		isOnlyProblem := strings.Contains(test.want, "problem:")
		if !strings.Contains(got, test.want) || (test.want == "" && len(steps) > 0) || (isOnlyProblem && len(steps) > 1) {
			t.Errorf("%s:\n got %s\nwant %s", name, got, test.want)
		}
	}
}
