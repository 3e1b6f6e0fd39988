package volumesim_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/agent/volume/replica/replicatest"
	"github.com/musterhq/muster/integration/framework/memnet"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/volumebinding"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/sdk/sdktest"
)

const namespace, podName = "default", "db-0"

// nodeNames lists the first primary, the first standby and a spare node.
func nodeNames() []string { return []string{"n1", "n2", "n3"} }

// world has one pod with two volumes. Its two controllers run without an election, as two leaders briefly can.
type world struct {
	ctx     context.Context
	wg      sync.WaitGroup
	cluster *sdktest.Cluster
	admin   *sdk.Client
	wires   *memnet.Network
	net     network
	hosts   map[string]*host
	names   []string // of the volumes, which are also their handles
	volumes *informer.Informer[*corev1.PersistentVolume]
	pods    *informer.Informer[*corev1.Pod]
	bug     string
	began   time.Time

	mu         sync.Mutex
	random     *rand.Rand
	log        []string
	violations []string
	// faults strike at the steps with their numbers. Steps are counted once faults is set.
	faults map[int]fault
	steps  int
	seen   map[string]int
	// commitDelay holds up the controllers' transactions in the API server.
	commitDelay time.Duration
	commits     int
	// epoch is the current epoch, writes counts all writes, and last is the latest write on a primary.
	epoch        int64
	writes, last int
	// lossy is true from a promotion until a pod starts. diverged has a write that each former primary must keep.
	lossy    bool
	diverged map[*host]int
	// acknowledged is when a pod with a network last wrote.
	acknowledged time.Time
}

func (w *world) locked(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

func (w *world) must(err error) {
	if err != nil {
		panic(err)
	}
}

func (w *world) between(low, high time.Duration) (d time.Duration) {
	w.locked(func() { d = low + time.Duration(w.random.Int64N(int64(high-low))) })
	return d
}

func (w *world) logf(format string, args ...any) {
	w.locked(func() {
		w.log = append(w.log, fmt.Sprintf("%7.2f ", time.Since(w.began).Seconds())+fmt.Sprintf(format, args...))
	})
}

// violated needs the lock.
func (w *world) violated(format string, args ...any) {
	if len(w.violations) < 3 {
		w.violations = append(w.violations, fmt.Sprintf("%7.2f ", time.Since(w.began).Seconds())+fmt.Sprintf(format, args...))
	}
}

func newWorld(t *testing.T, seed uint64, failover, bug string) (_ *world, stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	w := &world{ctx: ctx, cluster: sdktest.New(t, api), wires: memnet.New(), net: network{until: map[[2]string]time.Time{}},
		hosts: map[string]*host{}, bug: bug, began: time.Now(), random: rand.New(rand.NewPCG(seed, 0)), diverged: map[*host]int{}, seen: map[string]int{}}
	w.admin = w.cluster.Client(t, func(cfg *sdk.Config) { cfg.ProbeInterval = -1 })
	for _, name := range append(nodeNames(), "c1", "c2") {
		w.hosts[name] = &host{w: w, name: name, running: map[string]int64{}, kill: func() {}}
	}
	w.populate(failover)
	w.cluster.Fail(w.beforeCall)
	w.volumes, w.pods = informer.New[*corev1.PersistentVolume](w.admin, informer.Options{}), informer.New[*corev1.Pod](w.admin, informer.Options{})
	w.volumes.OnChange(w.placed)
	evictions := informer.New[*policyv1.Eviction](w.admin, informer.Options{})
	for _, run := range []func(context.Context) error{w.volumes.Run, w.pods.Run, evictions.Run} {
		w.wg.Go(func() { _ = run(ctx) })
	}
	time.Sleep(time.Millisecond)
	w.schedule()
	time.Sleep(time.Millisecond)
	for _, h := range w.hosts {
		w.wg.Go(func() { h.supervise(ctx) })
	}
	w.every(251*time.Millisecond+1, w.write) // At odd times, so that no capture comes between the two volumes' writes.
	w.every(2*time.Second, w.monitor())
	w.every(500*time.Millisecond, func() {
		for _, e := range evictions.List() {
			_ = sdk.Delete[*corev1.Pod](ctx, w.admin, namespace, e.Name, sdk.DeleteOptions{UID: *e.DeleteOptions.Preconditions.UID})
			_ = sdk.Delete[*policyv1.Eviction](ctx, w.admin, namespace, e.Name, sdk.DeleteOptions{})
		}
		w.schedule()
	})
	return w, func() { cancel(); w.wg.Wait() }
}

func (w *world) every(d time.Duration, do func()) {
	w.wg.Go(func() {
		for sleep(w.ctx, d) {
			do()
		}
	})
}

func (w *world) populate(failover string) {
	create := func(obj sdk.Object) sdk.Object {
		done, err := new(sdk.Transaction).Create(obj).Commit(w.ctx, w.admin)
		w.must(err)
		stored, err := done.Metadata(0)
		w.must(err)
		obj.SetUID(stored.UID)
		return obj
	}
	for _, name := range nodeNames() {
		w.hosts[name].machine = replicatest.NewMachine()
		labels := map[string]string{corev1.LabelHostname: name}
		create(&corev1.Node{Name: name, Labels: labels, Status: nodeStatus(true)})
		create(&storagev1.CSIStorageCapacity{Namespace: metav1.NamespaceSystem, Name: name,
			StorageClassName: volumebinding.LocalClass, NodeTopology: &metav1.LabelSelector{MatchLabels: labels}, Capacity: new(resource.MustParse("1Gi"))})
	}
	for _, name := range []string{"data", "log"} {
		claim := &corev1.PersistentVolumeClaim{Namespace: namespace, Name: name}
		claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Mi")}
		create(claim)
		pv := volumebinding.NewLocal(claim, &storagev1.StorageClass{}, "n1")
		pv.Annotations[localvolume.AnnotationInterval], pv.Annotations["muster.io/path"] = "10s", "/"+name
		if failover != optional {
			pv.Annotations[localvolume.AnnotationStandby], pv.Annotations[localvolume.AnnotationFailover] = "true", failover
		}
		w.names = append(w.names, create(pv).GetName())
		pv.Status.Phase = corev1.VolumeBound
		_, err := sdk.UpdateStatus(w.ctx, w.admin, pv)
		w.must(err)
		w.hosts["n1"].machine.Write(pv.Name, "0")
	}
}

func nodeStatus(ready bool) corev1.NodeStatus {
	condition := corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionUnknown, LastTransitionTime: metav1.Now()}
	if ready {
		condition.Status = corev1.ConditionTrue
	}
	return corev1.NodeStatus{
		DeclaredFeatures: nodefeatures.Declared(),
		NodeInfo:         corev1.NodeSystemInfo{KubeletVersion: "v1.37.0+muster"},
		Conditions:       []corev1.NodeCondition{condition},
	}
}

// monitor returns a function that updates the nodes' Ready conditions.
func (w *world) monitor() func() {
	failed := map[string]bool{}
	return func() {
		for _, name := range nodeNames() {
			h := w.hosts[name]
			if now := h.left(&h.down) > 0 || h.left(&h.suspected) > 0 || w.net.stalled(name, api) > 0; now != failed[name] {
				failed[name] = now
				w.logf("%s is Ready: %v", name, !now)
				_, _ = sdk.UpdateStatus(w.ctx, w.admin, &corev1.Node{Name: name, Status: nodeStatus(!now)})
			}
		}
	}
}

// schedule is the StatefulSet controller and a scheduler that sometimes overlooks that a move is stopping.
func (w *world) schedule() {
	primary, p := w.placement()
	pod, exists := w.pods.Get(namespace, podName)
	if !exists {
		pod = &corev1.Pod{Namespace: namespace, Name: podName, OwnerReferences: []metav1.OwnerReference{{Controller: new(true)}}}
		for _, claim := range []string{"data", "log"} {
			pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}})
		}
		_, _ = sdk.Create(w.ctx, w.admin, pod)
	} else if pod.Spec.NodeName == "" && (p.Move == nil || !p.Move.Stopping || w.between(0, 4) == 0) {
		sleep(w.ctx, w.between(0, time.Second))
		_ = sdk.Bind(w.ctx, w.admin, pod, primary.name)
	}
}

func (w *world) placement() (primary *host, _ localvolume.Placement) {
	pv, _ := w.volumes.Get("", w.names[0])
	return w.hosts[volumebinding.LocalHost(pv)], localvolume.PlacementOf(pv)
}

func (w *world) annotate(key string, value any) {
	w.logf("%s=%v", key, value)
	_, err := sdk.MergePatch[*corev1.PersistentVolume](w.ctx, w.admin, "", w.names[0], "", map[string]any{"metadata": map[string]any{"annotations": map[string]any{key: value}}})
	w.must(err)
}

// beforeCall runs in the API server. Only the controllers send transactions.
func (w *world) beforeCall(_ string, request any) error {
	tx, ok := request.(*apiv1.TransactRequest)
	if !ok {
		return nil
	}
	w.reached(w.hosts["c1"], "commit")
	var delay time.Duration
	w.locked(func() {
		delay, w.commits = w.commitDelay, w.commits+1
		if w.commits > 200 {
			w.violated("the controllers write in a loop")
			delay = time.Minute
		}
	})
	sleep(w.ctx, delay)
	for _, op := range tx.GetOperations() {
		if object := op.GetUpdate().GetObject(); object != nil && w.bug == "unconditional transaction" {
			var pv corev1.PersistentVolume
			w.must(pv.Unmarshal(object.GetValue()))
			pv.ResourceVersion = ""
			object.Value, _ = pv.Marshal()
		}
	}
	return nil
}

func (w *world) placed(old, pv *corev1.PersistentVolume) {
	if old == nil || pv.Name != w.names[0] {
		return
	}
	p, from := localvolume.PlacementOf(pv), w.hosts[volumebinding.LocalHost(old)]
	w.logf("on %s %s disarmed=%s", volumebinding.LocalHost(pv), pv.Annotations[localvolume.AnnotationPlacement], pv.Annotations[localvolume.AnnotationDisarmed])
	w.locked(func() {
		if p.Epoch > w.epoch && slices.Contains(p.Former, localvolume.Former{Node: from.name, Diverged: true}) {
			if content, exists := from.machine.Read(pv.Name, replica.Live); exists && !w.lossy {
				w.diverged[from], _ = strconv.Atoi(content)
			}
			w.lossy = true
		}
		w.epoch = p.Epoch
		clear(w.seen)
	})
}

// start checks what a new pod finds in its volumes.
func (w *world) start(process context.Context, h *host, pod string, epoch int64) {
	data, _ := h.machine.Read(w.names[0], replica.Live)
	log, _ := h.machine.Read(w.names[1], replica.Live)
	w.logf("a pod starts on %s with %q", h.name, data)
	w.locked(func() {
		if process.Err() != nil {
			return
		}
		h.running[pod] = epoch
		switch n, err := strconv.Atoi(data); {
		case epoch < w.epoch: // The pod must be fenced, which write checks.
		case err != nil || data != log:
			w.violated("inconsistent volumes: a pod on %s finds %q and %q", h.name, data, log)
		case n != w.last && !w.lossy:
			w.violated("lost writes: a pod on %s finds %d instead of %d", h.name, n, w.last)
		default:
			w.last, w.lossy = n, false
		}
	})
}

// write lets every running pod write. A pod is a writer if it has a network to acknowledge the write.
func (w *world) write() {
	w.mu.Lock()
	defer w.mu.Unlock()
	writers := 0
	for _, h := range w.hosts {
		for pod, epoch := range h.running {
			// A pod whose data is lost stores nothing, but still counts as a writer.
			stores := h.hasData()
			if stores {
				w.writes++
				for _, name := range w.names {
					h.machine.Write(name, strconv.Itoa(w.writes))
				}
			}
			if stores && epoch == w.epoch {
				w.last = w.writes
			}
			if !h.machine.Connected(pod) {
				continue
			}
			// A writer of an earlier epoch counts even before the new pod has started.
			writers++
			if writers > 1 || epoch < w.epoch {
				w.violated("two writers: a pod of epoch %d on %s has its network in epoch %d", epoch, h.name, w.epoch)
			}
			if stores {
				w.acknowledged = time.Now()
			}
		}
	}
}
