package deployment_test

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/deployment"
	"github.com/musterhq/muster/services/controllermanager/internal/phases"
	"github.com/musterhq/muster/services/controllermanager/internal/verdict"
)

// cluster is a world with a rollout policy. It checks the invariants after every decision. The name of an image
// says how it behaves: "unready" pods never become ready, "crashing" pods restart, and "erring" pods fail requests.
type cluster struct {
	*world
	fail interface{ Fatalf(string, ...any) }
	// caches are earlier states of the objects.
	caches []deployment.Observed
	// blindUntil is when a new leader has its first measurement.
	blindUntil  time.Time
	withdrawnAt map[string]time.Time
	events      []string
	writes      int
	// capacity is the number of pods that fit, or 0 for any number. The image "large" never fits.
	capacity int32
	budgets  []*policyv1.PodDisruptionBudget
	// rejection keeps the image "unready" from having pods.
	rejection []appsv1.ReplicaSetCondition
	// outdated is the image whose configuration has changed.
	outdated string
	// lost puts the unavailable pods on a lost node, and hold is why no pod may be replaced.
	lost bool
	hold string
	// started is when a pod of the image "v1" last became available despite a limited capacity.
	started metav1.Time
}

func newCluster(t testing.TB, replicas int32, surge, unavailable intstr.IntOrString, annotations ...string) *cluster {
	c := &cluster{world: &world{sim: newSim(t, replicas, surge, unavailable), actual: map[string]actual{}}, fail: t, withdrawnAt: map[string]time.Time{}}
	c.d.Spec.RevisionHistoryLimit = new(int32)
	for pair := range slices.Chunk(annotations, 2) {
		c.annotate(pair[0], pair[1])
	}
	c.wait(5)
	return c
}

func (c *cluster) annotate(key, value string) {
	c.change(func(d *appsv1.Deployment) {
		metav1.SetMetaDataAnnotation(&d.ObjectMeta, key, value)
		if value == "" {
			delete(d.Annotations, key)
		}
	})
}

func (c *cluster) scale(n int32) { c.change(func(d *appsv1.Deployment) { d.Spec.Replicas = &n }) }

func (c *cluster) pause(paused bool) { c.change(func(d *appsv1.Deployment) { d.Spec.Paused = paused }) }

func (c *cluster) request(action rollout.Action) {
	c.annotate(rollout.RequestAnnotation, rollout.Request{Action: action, Position: c.state().Position(c.newest().Name)}.String())
}

func (c *cluster) newest() *appsv1.ReplicaSet {
	return slices.MaxFunc(c.sets, func(a, b *appsv1.ReplicaSet) int {
		x, _ := strconv.Atoi(a.Annotations["deployment.kubernetes.io/revision"])
		y, _ := strconv.Atoi(b.Annotations["deployment.kubernetes.io/revision"])
		return cmp.Compare(x, y)
	})
}

// state is zero without a checked rollout.
func (c *cluster) state() *rollout.State {
	if len(c.sets) == 0 {
		return &rollout.State{}
	}
	return cmp.Or(rollout.StateOf(c.newest()), &rollout.State{})
}

func (c *cluster) observe() deployment.Observed {
	o := deployment.Observed{Deployment: c.d.DeepCopy(), Sets: slices.Clone(c.sets), Budgets: c.budgets}
	o.Hold = func([]*corev1.Pod) string { return c.hold }
	for _, rs := range c.sets {
		if c.rejection != nil && imageOf(rs) == "unready" {
			rs.Status.Conditions = c.rejection
			continue
		}
		for i := range c.actual[rs.Name].replicas {
			pod := &corev1.Pod{
				Name: fmt.Sprint(rs.Name, "-", i), OwnerReferences: []metav1.OwnerReference{{UID: rs.UID, Controller: new(true)}}}
			switch {
			case i < c.actual[rs.Name].available:
				pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: c.started}}
			case c.lost:
				pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse, Reason: "NodeNotReady"}}
			case c.room(rs) == 0:
				pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse}}
			case !strings.HasPrefix(imageOf(rs), "unready"):
				pod.CreationTimestamp = metav1.NewTime(c.now)
				fallthrough
			default:
				pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse}}
			}
			if imageOf(rs) == c.outdated {
				pod.UID = "pod"
				pod.Annotations = map[string]string{configrestart.StateAnnotation: configrestart.Mark{State: configrestart.Outdated}.Value(pod)}
			}
			if strings.Contains(imageOf(rs), "crashing") {
				pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "c", RestartCount: 2}}
			}
			o.Pods = append(o.Pods, pod)
		}
	}
	return o
}

// room returns how many more pods of a set fit.
func (c *cluster) room(rs *appsv1.ReplicaSet) int32 {
	if imageOf(rs) == "large" {
		return 0
	}
	room := cmp.Or(c.capacity, 1000)
	for _, a := range c.actual {
		room -= a.available
	}
	return max(0, room)
}

// measure counts requests that grow with time, so that no two measurements are equal.
func (c *cluster) measure(trial string, _ rollout.Checks) verdict.Measurement {
	m, traffic := verdict.Measurement{Counted: !c.now.Before(c.blindUntil)}, c.state().Traffic
	if !m.Counted || traffic == nil || traffic.Trial != trial || traffic.Weight == 0 || c.actual[c.newest().Name].available == 0 {
		return m
	}
	m.New.Attempts = 1000 + uint64(c.now.Sub(c.state().Started.Time).Seconds())
	m.Stable.Attempts = m.New.Attempts
	if strings.HasPrefix(imageOf(c.newest()), "erring") {
		m.New.Failures = 200
	}
	return m
}

// reconcile decides on possibly stale objects, and applies the plan unless the API server would reject it.
func (c *cluster) reconcile(o deployment.Observed) {
	o.Now, o.Measure = c.now, c.measure
	plan, err := deployment.Decide(o)
	if err != nil {
		c.fail.Fatalf("%v", err)
	}
	if c.conflicts(o, plan) {
		return
	}
	before, secured, unchecked := slices.Clone(c.sets), c.secured(true), c.ordinary()
	c.commit(plan)
	c.writes += len(plan.Update)
	for _, e := range plan.Events {
		c.events = append(c.events, e.Reason+": "+e.Message)
	}
	// Proportional scaling in an ordinary rollout does not keep the limit, as in Kubernetes.
	if !unchecked || !c.ordinary() {
		c.checkSizes(before, secured)
	}
	if plan.Status != nil {
		c.checkStatus()
	}
}

func (c *cluster) ordinary() bool {
	return c.state().Phase == "" || c.state().Phase == rollout.Succeeded
}

func (c *cluster) conflicts(o deployment.Observed, plan deployment.Plan) bool {
	find := func(sets []*appsv1.ReplicaSet, name string) *appsv1.ReplicaSet {
		if i := slices.IndexFunc(sets, func(rs *appsv1.ReplicaSet) bool { return rs.Name == name }); i >= 0 {
			return sets[i]
		}
		return nil
	}
	stale := func(rs *appsv1.ReplicaSet) bool { return find(c.sets, rs.Name) != find(o.Sets, rs.Name) }
	return slices.ContainsFunc(slices.Concat(plan.Update, plan.Verify, plan.Delete), stale) ||
		(plan.Create != nil && find(c.sets, plan.Create.Name) != nil) ||
		((plan.Status != nil || plan.Revision != "") && !equality.Semantic.DeepEqual(o.Deployment, c.d))
}

// secured counts the available pods that have traffic and are not about to be deleted.
func (c *cluster) secured(reportedOnly bool) (n int32) {
	served := slices.ContainsFunc(c.sets, func(rs *appsv1.ReplicaSet) bool {
		return !podstate.RolesOf(c.sets)[rs.UID].Withdrawn() && min(*rs.Spec.Replicas, c.actual[rs.Name].available) > 0
	})
	for _, rs := range c.sets {
		available := min(*rs.Spec.Replicas, c.actual[rs.Name].available)
		if reportedOnly {
			available = min(available, rs.Status.AvailableReplicas)
		}
		if !served || !podstate.RolesOf(c.sets)[rs.UID].Withdrawn() {
			n += available
		}
	}
	return n
}

func (c *cluster) checkSizes(before []*appsv1.ReplicaSet, secured int32) {
	want, surge, unavailable := *c.d.Spec.Replicas, int32(0), *c.d.Spec.Replicas
	if c.d.Spec.Strategy.RollingUpdate != nil {
		surge, unavailable = deployment.Limits(c.d)
	}
	if c.capacity > 0 && c.state().Phase == rollout.RolledBack {
		secured-- // A failed pod may make room.
	}
	if now := c.secured(false); now < min(secured, want-unavailable) {
		c.fail.Fatalf("%d pods are available with traffic, after %d; the limit is %d: %s", now, secured, want-unavailable, c)
	}
	limit := want + surge
	if c.state().Strategy == rollout.BlueGreen {
		limit += want
	}
	for _, was := range before {
		rs := c.set(imageOf(was))
		if rs == nil {
			continue
		}
		if asked, _ := c.sums(); *rs.Spec.Replicas > *was.Spec.Replicas && asked > limit {
			c.fail.Fatalf("grew to %d pods, more than %d: %s", asked, limit, c)
		}
		if !podstate.RolesOf(c.sets)[rs.UID].Withdrawn() || was.Status.ReadyReplicas == 0 {
			delete(c.withdrawnAt, rs.Name)
		} else if !podstate.RolesOf(before)[rs.UID].Withdrawn() {
			c.withdrawnAt[rs.Name] = c.now
		}
		if *rs.Spec.Replicas < *was.Spec.Replicas && c.now.Sub(c.withdrawnAt[rs.Name]) < 3*time.Second {
			c.fail.Fatalf("%s shrank before its withdrawal could reach the proxies: %s", imageOf(rs), c)
		}
	}
}

func (c *cluster) checkStatus() {
	if c.ordinary() || phases.Blocked(c.state()) { // kubectl gives up at the progress deadline.
		return
	}
	if !slices.ContainsFunc(c.sets, func(rs *appsv1.ReplicaSet) bool { return rs.Name == c.state().Stable }) {
		c.fail.Fatalf("the stable set was pruned: %s", c)
	}
	want := map[bool]string{false: "waits", true: "fails"}[c.state().Phase.Final()]
	if got := c.kubectl(); got != want && *c.d.Spec.Replicas > 0 && imageOf(c.newest()) == c.d.Spec.Template.Spec.Containers[0].Image {
		c.fail.Fatalf("kubectl %s: %s", got, c)
	}
}

// kubectl returns what "kubectl rollout status" does, and checks that the Stalled condition agrees.
func (c *cluster) kubectl() string {
	s := c.d.Status
	timedOut := slices.ContainsFunc(s.Conditions, func(c appsv1.DeploymentCondition) bool { return c.Reason == "ProgressDeadlineExceeded" })
	if timedOut != slices.ContainsFunc(s.Conditions, func(c appsv1.DeploymentCondition) bool { return c.Type == "Stalled" }) {
		c.fail.Fatalf("the conditions disagree: %v", s.Conditions)
	}
	switch {
	case timedOut:
		return "fails"
	case s.UpdatedReplicas < *c.d.Spec.Replicas || s.Replicas > s.UpdatedReplicas || s.AvailableReplicas < s.UpdatedReplicas:
		return "waits"
	}
	return "succeeds"
}

// start makes up to n more pods of each set available.
func (c *cluster) start(n int32) {
	for _, rs := range c.sets {
		if a := c.actual[rs.Name]; !strings.HasPrefix(imageOf(rs), "unready") {
			a.available = min(a.replicas, a.available+min(n, c.room(rs)))
			if c.capacity > 0 && imageOf(rs) == "v1" && a.available > c.actual[rs.Name].available {
				c.started = metav1.NewTime(c.now)
			}
			c.actual[rs.Name] = a
		}
	}
}

// wait runs everything without lag for some seconds.
func (c *cluster) wait(seconds int) {
	for range seconds {
		c.reconcile(c.observe())
		for _, rs := range c.sets {
			c.run(rs)
		}
		c.start(1000)
		for i := range c.sets {
			c.report(i)
		}
		c.now = c.now.Add(time.Second)
	}
}

// String returns the sizes, the phase and the weight, such as "v1=9(9) v2=1(1) Observing 10%".
func (c *cluster) String() string {
	text := strings.TrimSpace(c.sim.String() + " " + string(c.state().Phase))
	if traffic := c.state().Traffic; traffic != nil {
		text += fmt.Sprintf(" %d%%", traffic.Weight)
	}
	return text
}
