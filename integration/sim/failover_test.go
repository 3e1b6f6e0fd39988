package sim_test

import (
	"context"
	"fmt"
	"maps"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/sdk"
)

// fate is what has become of the pods that lost nodes had.
type fate string

const (
	stay     fate = "stay"                // nothing has
	replaced fate = "replaced"            // others run in their place
	leaving  fate = "leave, without heir" // they are to end when their node is back
)

// fates are those of the kinds of pods, by the label app.
type fates map[string]fate

var allStay = fates{"deployment": stay, "statefulset": stay, "daemonset": stay, "job": stay, "alone": stay}

// The table in docs/explanation/node-failures.md. Some of five nodes are lost.
func TestWhatBecomesOfPodsWhenNodesAreLost(t *testing.T) {
	unplugged := func(n *sim.Node) { n.Cut() }
	late := fates{"deployment": replaced, "statefulset": leaving, "daemonset": stay, "job": replaced, "alone": leaving}
	soon := maps.Clone(allStay)
	soon["deployment"] = replaced
	for _, test := range []struct {
		name        string
		nodes       int
		lose, mend  func(*sim.Node)
		soon, later fates // after 10 s, and after 6 minutes and 10 s
	}{
		{"a cable is cut", 1, unplugged, (*sim.Node).Heal, soon, late},
		{"the agent is killed", 1, (*sim.Node).Kill, (*sim.Node).Start, allStay, late},
		{"the power is cut", 1, (*sim.Node).PowerOff, (*sim.Node).PowerOn, soon, late},
		{"two of five nodes vanish", 2, (*sim.Node).PowerOff, (*sim.Node).PowerOn, soon, late},
		{"three of five nodes vanish", 3, (*sim.Node).PowerOff, (*sim.Node).PowerOn, allStay, allStay},
	} {
		t.Run(test.name, func(t *testing.T) {
			simulate(t, 1, 5, func(t *testing.T, c *sim.Cluster) {
				createAllKinds(c)
				c.Settled(30 * time.Second)
				time.Sleep(10 * time.Second) // Many nodes at a time were not there yet as the cluster began.
				lost := c.Nodes[:test.nodes]
				had := podsOn(t, c, lost)
				begin := time.Now()
				for _, n := range lost {
					test.lose(n)
				}
				if test.soon["deployment"] == replaced {
					c.Eventually(10*time.Second, func(ctx context.Context) error {
						if got := fatesOf(t, c, had); got["deployment"] != replaced {
							return fmt.Errorf("deployment's pods %s", got["deployment"])
						}
						return nil
					})
					t.Logf("a Deployment's pods run elsewhere after %v", time.Since(begin))
				}
				time.Sleep(time.Until(begin.Add(10 * time.Second)))
				if got := fatesOf(t, c, had); !maps.Equal(got, test.soon) {
					t.Errorf("after 10 s: %v\nwant %v", got, test.soon)
				}
				time.Sleep(time.Until(begin.Add(370 * time.Second)))
				if got := fatesOf(t, c, had); !maps.Equal(got, test.later) {
					t.Errorf("after 370 s: %v\nwant %v", got, test.later)
				}
				for _, n := range lost {
					test.mend(n)
				}
				back := time.Now()
				c.WaitNodes()
				c.Settled(time.Minute)
				t.Logf("every pod runs once %v after the nodes are back", time.Since(back))
				removeAllKinds(t, c)
			})
		})
	}
}

// A node that only the servers do not reach keeps its pods for as long as one that is not ready,
// and so does one whose agent hangs while its machine runs. Its endpoints stay for 50 s.
func TestNodeWhoseMachineRunsKeepsItsPods(t *testing.T) {
	for reason, lose := range map[string]func(*sim.Cluster, *sim.Node){
		"OutOfReach":        func(c *sim.Cluster, n *sim.Node) { c.Net.Part(n.Host, c.Servers[0].Host) },
		"AgentNotAnswering": func(_ *sim.Cluster, n *sim.Node) { n.Hang() },
	} {
		t.Run(reason, func(t *testing.T) {
			simulate(t, 1, 3, func(t *testing.T, c *sim.Cluster) {
				sim.Create(c, sim.Deployment("web", 6))
				sim.Create(c, sim.Service("web"))
				c.Settled(10 * time.Second)
				before := containers(t, c)
				lose(c, c.Nodes[0])
				time.Sleep(49 * time.Second)
				if ready := must(c.ReadyEndpoints(t.Context(), "web")); len(ready) != 6 {
					t.Errorf("endpoints after 49 s: %v", ready)
				}
				time.Sleep(25 * time.Second)
				n := must(sdk.Get[*corev1.Node](t.Context(), c.Client, "", c.Nodes[0].Name))
				for _, condition := range n.Status.Conditions {
					if condition.Type == corev1.NodeReady && condition.Reason != reason {
						t.Errorf("the node is %+v", condition)
					}
				}
				c.Nodes[0].Heal()
				c.WaitNodes()
				c.Settled(10 * time.Second)
				sameContainers(t, before, containers(t, c))
			})
		})
	}
}

// A StatefulSet's pod is replaced as soon as an administrator says that its node is dead, and
// by nobody else: the table above has that it waits.
func TestStatefulSetsPodsMoveOnceTheirNodeIsGivenUp(t *testing.T) {
	for name, giveUp := range map[string]func(ctx context.Context, c *sim.Cluster, node string) error{
		"by the taint": func(ctx context.Context, c *sim.Cluster, node string) error {
			n, err := sdk.Get[*corev1.Node](ctx, c.Client, "", node)
			if err != nil {
				return err
			}
			n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: corev1.TaintNodeOutOfService, Value: "nodeshutdown", Effect: corev1.TaintEffectNoExecute})
			_, err = sdk.Update(ctx, c.Client, n)
			return err
		},
		"by its deletion": func(ctx context.Context, c *sim.Cluster, node string) error {
			return sdk.Delete[*corev1.Node](ctx, c.Client, "", node, sdk.DeleteOptions{})
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, 4, func(t *testing.T, c *sim.Cluster) {
				createAllKinds(c)
				c.Settled(30 * time.Second)
				// So many are lost that nothing is evicted for their loss alone.
				lost := c.Nodes[:3]
				had := podsOn(t, c, lost[:1])
				for _, n := range lost {
					n.PowerOff()
				}
				time.Sleep(10 * time.Second)
				begin := time.Now()
				c.Eventually(5*time.Second, func(ctx context.Context) error { return giveUp(ctx, c, lost[0].Name) })
				c.Eventually(10*time.Second, func(ctx context.Context) error {
					page, err := sdk.List[*corev1.Pod](ctx, c.Client, sdk.ListOptions{Namespace: "default", LabelSelector: "app=statefulset"})
					if err != nil {
						return err
					}
					ready := 0
					for _, p := range page.Items {
						if had["statefulset"][p.UID] {
							return fmt.Errorf("pod %s is the old one", p.Name)
						}
						if sim.IsReady(p) && p.Spec.NodeName == c.Nodes[3].Name {
							ready++
						}
					}
					if ready < 2 {
						return fmt.Errorf("%d pods are ready on the node that is left", ready)
					}
					return nil
				})
				t.Logf("replaced after %v", time.Since(begin))
				for _, n := range lost {
					n.PowerOn()
				}
				c.Eventually(30*time.Second, func(ctx context.Context) error {
					n, err := sdk.Get[*corev1.Node](ctx, c.Client, "", lost[0].Name)
					if err != nil {
						return err
					}
					n.Spec.Taints = nil
					_, err = sdk.Update(ctx, c.Client, n)
					return err
				})
				c.WaitNodes()
				removeAllKinds(t, c)
			})
		})
	}
}

// createAllKinds has pods of each kind on every node.
func createAllKinds(c *sim.Cluster) {
	template := func(name string) corev1.PodTemplateSpec { return sim.Deployment(name, 0).Spec.Template }
	meta := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "default", Name: name} }
	selector := func(name string) *metav1.LabelSelector {
		return &metav1.LabelSelector{MatchLabels: map[string]string{"app": name}}
	}
	sim.Create(c, sim.Deployment("deployment", 10))
	sim.Create(c, &appsv1.StatefulSet{ObjectMeta: meta("statefulset"), Spec: appsv1.StatefulSetSpec{
		Replicas: ptr.To[int32](5), Selector: selector("statefulset"), Template: template("statefulset"), PodManagementPolicy: appsv1.ParallelPodManagement,
	}})
	sim.Create(c, &appsv1.DaemonSet{ObjectMeta: meta("daemonset"), Spec: appsv1.DaemonSetSpec{Selector: selector("daemonset"), Template: template("daemonset")}})
	job := &batchv1.Job{ObjectMeta: meta("job"), Spec: batchv1.JobSpec{Parallelism: ptr.To[int32](10), Template: template("job")}}
	job.Spec.Template.Spec.RestartPolicy = corev1.RestartPolicyOnFailure
	job.Spec.Template.Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{ // Jobs are not spread by default.
		MaxSkew: 1, TopologyKey: corev1.LabelHostname, WhenUnsatisfiable: corev1.ScheduleAnyway, LabelSelector: selector("job"),
	}}
	sim.Create(c, job)
	for _, n := range c.Nodes {
		pod := &corev1.Pod{ObjectMeta: meta("alone-" + n.Name), Spec: template("alone").Spec}
		pod.Labels, pod.Spec.NodeName = map[string]string{"app": "alone"}, n.Name
		sim.Create(c, pod)
	}
}

func removeAllKinds(t *testing.T, c *sim.Cluster) {
	t.Helper()
	for _, remove := range []func() error{
		func() error {
			return sdk.Delete[*appsv1.StatefulSet](t.Context(), c.Client, "default", "statefulset", sdk.DeleteOptions{})
		},
		func() error {
			return sdk.Delete[*appsv1.DaemonSet](t.Context(), c.Client, "default", "daemonset", sdk.DeleteOptions{})
		},
		func() error {
			return sdk.Delete[*batchv1.Job](t.Context(), c.Client, "default", "job", sdk.DeleteOptions{Propagation: metav1.DeletePropagationBackground})
		},
	} {
		if err := remove(); err != nil {
			t.Fatal(err)
		}
	}
	for _, p := range must(c.Pods(t.Context(), "alone")) {
		if err := sdk.Delete[*corev1.Pod](t.Context(), c.Client, p.Namespace, p.Name, sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
	}
}

// podsOn returns the pods of each kind that nodes have, and fails where they have none.
func podsOn(t *testing.T, c *sim.Cluster, nodes []*sim.Node) map[string]map[types.UID]bool {
	t.Helper()
	on := map[string]map[types.UID]bool{}
	for _, app := range []string{"deployment", "statefulset", "daemonset", "job", "alone"} {
		on[app] = map[types.UID]bool{}
		for _, p := range must(c.Pods(t.Context(), app)) {
			for _, n := range nodes {
				if p.Spec.NodeName == n.Name {
					on[app][p.UID] = true
				}
			}
		}
		if len(on[app]) == 0 {
			t.Fatalf("no pod of %s is on the nodes that are to be lost", app)
		}
	}
	return on
}

func fatesOf(t *testing.T, c *sim.Cluster, had map[string]map[types.UID]bool) fates {
	t.Helper()
	wanted := map[string]int{"deployment": 10, "job": 10, "statefulset": 5}
	out := fates{}
	for app, lost := range had {
		stays, ready := 0, 0
		for _, p := range must(c.Pods(t.Context(), app)) {
			switch {
			case lost[p.UID] && p.DeletionTimestamp == nil:
				stays++
			case !lost[p.UID] && sim.IsReady(p):
				ready++
			}
		}
		switch {
		case stays == len(lost):
			out[app] = stay
		case stays > 0:
			out[app] = fate(fmt.Sprintf("%d of %d stay", stays, len(lost)))
		case wanted[app] > 0 && ready >= wanted[app]:
			out[app] = replaced
		default:
			out[app] = leaving
		}
	}
	return out
}

// The machine that is lost may have led: another one notices first that it leads now.
func TestPodsMoveWhenTheLeadersMachineIsLost(t *testing.T) {
	simulate(t, 3, 3, func(t *testing.T, c *sim.Cluster) {
		sim.Create(c, sim.Deployment("web", 6))
		sim.Create(c, sim.Service("web"))
		c.Settled(10 * time.Second)
		time.Sleep(time.Minute)
		manager, lost := c.Holder("kube-controller-manager"), c.Nodes[0]
		begin := time.Now()
		manager.Cut()
		manager.Kill()
		lost.PowerOff()
		c.Eventually(12*time.Second, func(ctx context.Context) error {
			ready, err := c.ReadyEndpoints(ctx, "web")
			for _, node := range ready {
				if node == lost.Name {
					err = errNotYet
				}
			}
			if err == nil && len(ready) != 6 {
				err = fmt.Errorf("%d of 6 pods are ready elsewhere", len(ready))
			}
			return err
		})
		t.Logf("all run elsewhere after %v", time.Since(begin))
		manager.Heal()
		manager.Start()
		lost.PowerOn()
		c.WaitNodes()
		c.Settled(time.Minute)
	})
}

// A full quota prevents fast failover. Once the pods are evicted, they leave their quota to their
// successors, although they cannot report that they have ended.
func TestQuotaHasRoomForTheSuccessorsOfLostPods(t *testing.T) {
	simulate(t, 1, 3, func(t *testing.T, c *sim.Cluster) {
		sim.Create(c, &corev1.ResourceQuota{Namespace: "default", Name: "q",
			Spec: corev1.ResourceQuotaSpec{Hard: corev1.ResourceList{corev1.ResourcePods: resource.MustParse("6")}}})
		sim.Create(c, sim.Deployment("web", 6))
		c.Settled(10 * time.Second)
		time.Sleep(10 * time.Second) // Many nodes at a time were not there yet as the cluster began.
		lost := c.Nodes[0]
		lost.PowerOff()
		time.Sleep(295 * time.Second)
		for _, p := range must(c.Pods(t.Context(), "web")) {
			if p.DeletionTimestamp != nil {
				t.Errorf("pod %s was deleted without a replacement", p.Name)
			}
		}
		c.Eventually(20*time.Second, func(ctx context.Context) error {
			ready := 0
			for _, p := range must(c.Pods(ctx, "web")) {
				if p.Spec.NodeName != lost.Name && sim.IsReady(p) {
					ready++
				}
			}
			if ready != 6 {
				return fmt.Errorf("%d of 6 pods are ready elsewhere", ready)
			}
			return nil
		})
		lost.PowerOn()
		c.WaitNodes()
		c.Settled(time.Minute)
		time.Sleep(time.Second)
		q := must(sdk.Get[*corev1.ResourceQuota](t.Context(), c.Client, "default", "q"))
		if used := q.Status.Used[corev1.ResourcePods]; used.Value() != 6 {
			t.Errorf("the quota counts %s pods", used.String())
		}
	})
}
