package localvolume_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	model "github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/controllermanager/features/localvolume"
)

// world has the nodes a, b and c. Node b has the most free capacity.
type world struct {
	nodes  map[string]*corev1.Node
	free   map[string]int64
	lent   map[string]int64
	pod    *corev1.Pod
	others []*corev1.Pod
}

func newWorld() *world {
	w := &world{nodes: map[string]*corev1.Node{}, free: map[string]int64{"a": 10, "b": 30, "c": 20}}
	for name := range w.free {
		w.nodes[name] = &corev1.Node{
			Name: name, Labels: map[string]string{corev1.LabelHostname: name},
			Status: corev1.NodeStatus{DeclaredFeatures: []string{nodefeatures.VolumeData},
				Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}},
		}
	}
	w.pod = &corev1.Pod{Name: "db", OwnerReferences: []metav1.OwnerReference{{Controller: new(true)}}, Spec: corev1.PodSpec{NodeName: "a"}}
	return w
}

func (w *world) Node(host string) *corev1.Node                   { return w.nodes[host] }
func (w *world) Available(host string) int64                     { return w.free[host] }
func (w *world) Lent(host string) int64                          { return w.lent[host] }
func (w *world) On(string) []*corev1.PersistentVolume            { return nil }
func (w *world) Topologies(string) []corev1.TopologySelectorTerm { return nil }

func (w *world) Nodes() (nodes []*corev1.Node) {
	for _, node := range w.nodes {
		nodes = append(nodes, node)
	}
	return nodes
}

func (w *world) PodsOn(node *corev1.Node) []*corev1.Pod {
	return slices.DeleteFunc(slices.Clone(w.others), func(pod *corev1.Pod) bool { return pod.Spec.NodeName != node.Name })
}

func down(host string) func(*world) {
	return func(w *world) { w.nodes[host].Status.Conditions[0].Status = corev1.ConditionUnknown }
}

func leaving(host string) func(*world) {
	return func(w *world) {
		w.nodes[host].Spec.Unschedulable, w.nodes[host].Annotations = true, map[string]string{model.AnnotationNoStandbys: "true"}
	}
}

// volume builds a volume of 5 bytes on node a from "KEY=VALUE...", where keys lack their domain.
func volume(name, text string) *corev1.PersistentVolume {
	claim := &corev1.PersistentVolumeClaim{UID: types.UID(name)}
	claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("5")}
	pv := volumebinding.NewLocal(claim, &storagev1.StorageClass{}, "a")
	for word := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(word, "=")
		pv.Annotations["muster.io/"+key] = value
	}
	return pv
}

func describe(steps []localvolume.Step) string {
	var lines []string
	for _, s := range steps {
		line := fmt.Sprintf("%v %v evict=%d delete=%d", s.Delay, s.Calls, len(s.Evict), len(s.Delete))
		for _, pv := range s.Write {
			a := withoutReason(pv).Annotations
			line += fmt.Sprintf(" %s%s%s%s", volumebinding.LocalHost(pv), a[model.AnnotationPlacement], a[model.AnnotationMoveTo], a[model.AnnotationPromote])
		}
		lines = append(lines, strings.ReplaceAll(line, `"`, ""))
	}
	return strings.Join(lines, "\n") + "$"
}

func TestDecide(t *testing.T) {
	const (
		manual    = `standby=true placement={"standby":"b","term":1} `
		automatic = `standby=true failover=automatic placement={"standby":"b","term":1} `
		armed     = `standby=true failover=automatic placement={"standby":"b","term":2,"armed":true} `
		stopping  = `standby=true placement={"standby":"b","term":1,"move":{"to":"b","stopping":true}} `
		lost      = `data-lost=gone `
		promoted  = `evict=0 delete=1 b{epoch:1,term:%d,former:[{node:a,diverged:true}]}$`
	)
	cordonEvicted := func(w *world) { w.nodes["a"].Spec.Unschedulable, w.pod.Spec.NodeName = true, "" }
	repel := func(w *world) {
		w.others = []*corev1.Pod{{Spec: corev1.PodSpec{NodeName: "b"}}}
		w.pod.Spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
			RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{LabelSelector: &metav1.LabelSelector{}}}}}
	}
	for name, test := range map[string]struct {
		volumes string // separated by "|"
		change  func(*world)
		want    string // part of the description; "" for no step
	}{
		"plain volume":    {``, down("a"), ``},
		"most capacity":   {`standby=true`, nil, `a{standby:b,term:1}$`},
		"other zone":      {`standby=true`, func(w *world) { w.nodes["c"].Labels[corev1.LabelTopologyZone] = "z" }, `standby:c`},
		"old agent":       {`standby=true`, func(w *world) { w.nodes["b"].Status.DeclaredFeatures = nil }, `standby:c`},
		"taint":           {`standby=true`, func(w *world) { w.nodes["b"].Spec.Taints = []corev1.Taint{{Key: "k", Effect: "NoSchedule"}} }, `standby:c`},
		"anti-affinity":   {`standby=true`, repel, `standby:c`},
		"node selector":   {`standby=true`, func(w *world) { w.pod.Spec.NodeSelector = w.nodes["a"].Labels }, `no standby: node b does not match`},
		"group too large": {`standby=true|`, func(w *world) { w.free["b"], w.free["c"] = 9, 9 }, `node b does not have 10 of free capacity`},
		"joins a standby": {`standby=true placement={"standby":"c"}|`, nil, `a{standby:c,group:pvc-0} a{standby:c,term:1,group:pvc-0}$`},
		"settled":         {manual, nil, ``},
		"standby down":    {manual, down("b"), `10m0s [{Alive a}] evict=0 delete=0 a{standby:c,term:2,former:[{node:b}]}`},
		"no longer asked": {`placement={"standby":"b"}`, nil, `[{Alive a}] evict=0 delete=0 a{term:1,former:[{node:b}]}$`},
		"Node deleted":    {`placement={"standby":"b"}`, func(w *world) { delete(w.nodes, "a") }, `a{standby:b,problem:Node a is not Ready`},

		"arms":           {automatic, nil, `0s [{HasCopy b} {Alive a}] evict=0 delete=0 a{standby:b,term:2,armed:true}$`},
		"rearms":         {armed + `disarmed=2`, nil, `30s [{HasCopy b} {Alive a}] evict=0 delete=0 a{standby:b,term:3,armed:true}`},
		"host network":   {armed, func(w *world) { w.pod.Spec.HostNetwork = true }, `a{standby:b,term:3}`},
		"not all opt in": {automatic + `|` + manual, nil, `does not request it`},
		"fails over":     {armed, down("a"), `[{Fence b}] ` + fmt.Sprintf(promoted, 3)},
		"disarmed":       {armed + `disarmed=2`, down("a"), `a{standby:b,term:2,armed:true,problem:Node a is not Ready`},
		"promotes":       {manual + `promote=0`, down("a"), `[{HasCopy b}] ` + fmt.Sprintf(promoted, 2)},
		"primary is up":  {manual + `promote=0`, nil, `or turn the node off first}$`},
		"other epoch":    {manual + `promote=1`, down("a"), `is in epoch 0}$`},
		"being restored": {manual + `promote=0 data-source={"backup":true}`, down("a"), fmt.Sprintf(promoted, 2)},
		"retires":        {`placement={"epoch":1,"former":[{"node":"c"}]}`, nil, `[{Activate a} {Retire c}] evict=0 delete=0 a{epoch:1}$`},
		"former is down": {`placement={"epoch":1,"former":[{"node":"c"}]}`, down("c"), `[{Activate a}] evict=0 delete=0$`},
		"stray pod":      {`placement={"epoch":1}`, func(w *world) { w.pod.Spec.NodeName, w.pod.Status.Phase = "c", corev1.PodPending }, `5s [] evict=0 delete=1`},
		"out of service": {manual, func(w *world) {
			down("a")(w)
			w.nodes["a"].Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeOutOfService}}
		}, fmt.Sprintf(promoted, 2)},

		"lost, manual":           {manual + lost, nil, ``},
		"lost keeps its standby": {lost + `placement={"standby":"b"}`, nil, ``},
		"lost, standby down":     {manual + lost, down("b"), ``},
		"lost cannot move":       {manual + lost + `move-to=b`, nil, `The move failed: node a has lost the data: gone`},
		"lost, requested":        {manual + `promote=lost-0|` + manual + lost, nil, `0s [{HasCopy b}] evict=0 delete=0 a{standby:b,term:1,move:{to:b,stopping:true}`},
		"lost, automatic":        {armed + lost + `disarmed=2`, nil, `15s [{HasCopy b}] evict=0 delete=0 a{standby:b,term:2,armed:true,move:{to:b,stopping:true}}$`},
		"lost, leased":           {armed + lost, nil, `[{Fence b}] evict=0 delete=1 b{epoch:1,term:3,former:[{node:a,diverged:true}],lost:[a]}$`},
		"lost, stopped":          {stopping + lost + `promote=0`, func(w *world) { w.pod.DeletionTimestamp = &metav1.Time{} }, `[{Unused a} {HasCopy b}] evict=0 delete=1 b{`},
		"lost, then down":        {stopping + lost + `promote=lost-0`, down("a"), `a{standby:b,term:1,problem:The promotion failed: node a is no longer Ready`},
		"data returns":           {stopping + `promote=lost-0`, nil, `a{standby:b,term:1,problem:The promotion failed: node a is Ready`},
		"standby leaves":         {manual, leaving("b"), `0s [{Alive a}] evict=0 delete=0 a{standby:c,`},
		"last standby leaves":    {manual, func(w *world) { leaving("b")(w); down("c")(w) }, `[{Alive a}] evict=0 delete=0 a{term:2,former:[{node:b}]}$`},

		"starts":          {`move-to=c|`, nil, `a{move:{to:c},group:pvc-0}c a{move:{to:c},group:pvc-0}$`},
		"prefers standby": {`move-to=* placement={"standby":"c"}`, nil, `move:{to:c}`},
		"two targets":     {`move-to=b|move-to=c`, nil, `requests for different nodes`},
		"bare pod":        {`move-to=c`, func(w *world) { w.pod.OwnerReferences = nil }, `no controller would recreate pod db; delete the pod first}$`},
		"repelled":        {`move-to=b`, repel, `The move failed: node b has a pod`},
		"stops":           {`move-to=c placement={"move":{"to":"c"}}`, nil, `[{Receives c} {Alive a}] evict=1 delete=0 a{move:{to:c,stopping:true}}c$`},
		"evicts":          {stopping + `move-to=b`, nil, `[] evict=1 delete=0$`},
		"awaits the pod":  {stopping + `move-to=b`, func(w *world) { w.pod.DeletionTimestamp = &metav1.Time{} }, ``},
		"swaps":           {stopping + `move-to=b`, func(w *world) { w.pod.Spec.NodeName = "" }, `[{Seal a}] evict=0 delete=0 b{epoch:1,standby:a,term:2,former:[{node:a}]}$`},
		"target fails":    {stopping + `move-to=b`, down("b"), `a{standby:b,term:1,problem:The move failed: node b is not Ready}$`},
		"canceled":        {`placement={"move":{"to":"c","stopping":true}}`, nil, `a{former:[{node:c}]}$`},
		"only cordoned":   {`move-on-drain=true`, func(w *world) { w.nodes["a"].Spec.Unschedulable = true }, ``},
		"drained":         {`move-on-drain=true`, cordonEvicted, `a{move:{to:b}}$`},
		"stays on drain":  {manual, cordonEvicted, ``},
	} {
		w := newWorld()
		if test.change != nil {
			test.change(w)
		}
		g := localvolume.Group{Pods: []*corev1.Pod{w.pod}}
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

func TestGroups(t *testing.T) {
	const recorded = `placement={"group":"g"}`
	pods := map[string][]string{"pvc-1": {"x"}, "pvc-2": {"x", "y"}, "pvc-3": {"y"}, "pvc-6": {"z"}}
	volumes := []*corev1.PersistentVolume{volume("3", ""), volume("2", ""), volume("1", ""), volume("4", recorded), volume("5", recorded), volume("6", recorded)}
	got := ""
	for _, g := range localvolume.Groups(volumes, func(pv *corev1.PersistentVolume) (users []*corev1.Pod) {
		for _, name := range pods[pv.Name] {
			users = append(users, &corev1.Pod{Name: name})
		}
		return users
	}) {
		got += fmt.Sprintf("%s:%d+%d ", g.Volumes[0].Name, len(g.Volumes), len(g.Pods))
	}
	if want := "pvc-1:3+2 pvc-4:2+0 pvc-6:1+1 "; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
