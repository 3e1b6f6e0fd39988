package scheduler_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"

	schedulerv1 "github.com/musterhq/muster/proto/muster/scheduler/v1"
	"github.com/musterhq/muster/sdk"
)

func gang(least int32) *schedulingv1beta1.PodGroup {
	return &schedulingv1beta1.PodGroup{Namespace: "default", Name: "train", Spec: schedulingv1beta1.PodGroupSpec{
		SchedulingPolicy: schedulingv1beta1.PodGroupSchedulingPolicy{Gang: &schedulingv1beta1.GangSchedulingPolicy{MinCount: least}},
	}}
}

func member(i int) *corev1.Pod {
	p, group := pod(fmt.Sprintf("p%d", i), "1"), "train"
	p.Spec.SchedulingGroup = &corev1.PodSchedulingGroup{PodGroupName: &group}
	return p
}

// began is the condition of the group.
func (f *fixture) began() string {
	f.Helper()
	g, err := sdk.Get[*schedulingv1beta1.PodGroup](f.Context(), f.client, "default", "train")
	if err != nil {
		f.Fatal(err)
	}
	if len(g.Status.Conditions) != 1 {
		return fmt.Sprint(g.Status.Conditions)
	}
	c := g.Status.Conditions[0]
	return fmt.Sprintf("%s %s %s: %s", c.Type, c.Status, c.Reason, c.Message)
}

// Pods of a gang start when all of them can.
func TestGang(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("n1", "2"))
		f.start("s1")
		expect := func(when string, bound int, why string) {
			t.Helper()
			time.Sleep(time.Second)
			if got := f.perNode(); got["n1"]+got["n2"] != bound {
				t.Errorf("%s: %v", when, got)
			}
			if got := condition(f.pod("p1")); got != why {
				t.Errorf("%s: %s", when, got)
			}
		}
		create(f, member(1), member(2))
		expect("without a group", 0, `False Unschedulable: 0/1 nodes are available: PodGroup "train" does not exist.`)
		create(f, gang(3))
		expect("two of three", 0, `False Unschedulable: 0/1 nodes are available: PodGroup "train" has fewer pods than its minCount of 3.`)
		create(f, member(3))
		expect("no room for the third", 0, `False Unschedulable: 0/1 nodes are available: the 3 pods that must start together do not all fit: Insufficient cpu.`)
		if got, want := f.began(), `PodGroupInitiallyScheduled False Unschedulable: `; len(got) < len(want) || got[:len(want)] != want {
			t.Error(got)
		}
		create(f, pod("single", "1"))
		expect("room for others", 1, `False Unschedulable: 0/1 nodes are available: the 3 pods that must start together do not all fit: Insufficient cpu.`)
		create(f, node("n2", "2"))
		expect("room for all", 4, "True : ")
		if got := f.began(); got != "PodGroupInitiallyScheduled True Scheduled: " {
			t.Error(got)
		}
	})
}

// A gang that is more important has others end, waits for the last of them, and loses its room to
// nobody meanwhile.
func TestGangPreempts(t *testing.T) {
	inBubble(t, func(f *fixture) {
		t := f.T
		create(f, node("n1", "2"), node("n2", "2"))
		create(f, pod("victim1", "2"), pod("victim2", "1"))
		s, _ := f.start("s1")
		g, ten := gang(3), int32(10)
		g.Spec.Priority = &ten
		create(f, g)
		for i := range 3 {
			p := member(i)
			p.Spec.Priority = &ten
			create(f, p)
		}
		time.Sleep(time.Second)
		create(f, pod("late", "1"))
		end := func(name string) {
			t.Helper()
			time.Sleep(time.Second)
			if f.pod(name).DeletionTimestamp == nil {
				t.Fatalf("%s is not evicted", name)
			}
			for i := range 3 {
				if p := f.pod(fmt.Sprint("p", i)); p.Spec.NodeName != "" || p.Status.NominatedNodeName == "" {
					t.Errorf("%s is on %q and waits for %q", p.Name, p.Spec.NodeName, p.Status.NominatedNodeName)
				}
			}
			at := int64(0) // as the node says that the pod has ended
			if err := sdk.Delete[*corev1.Pod](t.Context(), f.client, "default", name, sdk.DeleteOptions{GracePeriodSeconds: &at}); err != nil {
				t.Fatal(err)
			}
		}
		if resp, err := s.Explain(t.Context(), &schedulerv1.ExplainRequest{Namespace: "default", Name: "p1"}); err != nil || len(resp.Advice) == 0 || !strings.HasPrefix(resp.Advice[0], "wait for the preempted pods to terminate") {
			t.Errorf("advises %q, %v", resp.GetAdvice(), err)
		}
		end("victim1")
		time.Sleep(time.Second)
		if f.pod("victim2").DeletionTimestamp != nil {
			t.Error("a pod was evicted that could stay")
		}
		for i := range 3 {
			if p := f.pod(fmt.Sprint("p", i)); p.Spec.NodeName == "" {
				t.Errorf("%s does not run: %s", p.Name, condition(p))
			}
		}
		if on := f.pod("late").Spec.NodeName; on != "" {
			t.Errorf("a pod that is not important took room on %s", on)
		}
		if got := f.events("victim1"); !slices.ContainsFunc(got, func(e string) bool { return strings.HasPrefix(e, "Normal Preempted: Preempted by podgroup ") }) {
			t.Errorf("events %q", got)
		}
	})
}

// What is against a gang is explained for each of its pods, and what would help.
func TestExplainGang(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("n1", "2"))
		s, _ := f.start("s1")
		expect := func(pod, message, advice string) {
			f.Helper()
			time.Sleep(time.Second)
			resp, err := s.Explain(f.Context(), &schedulerv1.ExplainRequest{Namespace: "default", Name: pod})
			if err != nil || resp.Message != message || strings.Join(resp.Advice, "; ") != advice {
				f.Errorf("%s: %s %q, %v", pod, resp.GetMessage(), resp.GetAdvice(), err)
			}
		}
		other := gang(1)
		other.Name = "trian"
		create(f, other)
		create(f, member(1), member(2))
		expect("p1", `0/1 nodes are available: PodGroup "train" does not exist.`,
			`create the PodGroup "train" in the namespace "default", or recreate the pod with an existing PodGroup: trian`)
		create(f, gang(3))
		expect("p1", `0/1 nodes are available: PodGroup "train" has fewer pods than its minCount of 3.`,
			`create 1 more pod(s) with the schedulingGroup "train", or lower the minCount of the PodGroup to 2`)
		create(f, member(3))
		for _, p := range []string{"p1", "p2", "p3"} {
			expect(p, `0/1 nodes are available: only 2 of the 3 pods that must start together fit: Insufficient cpu.`, `free 1 of cpu on n1`)
		}
		large := gang(4)
		large.Name = "large"
		create(f, large)
		for i := range 4 {
			p := member(10 + i)
			p.Spec.SchedulingGroup.PodGroupName = &large.Name
			create(f, p)
		}
		expect("p10", `0/1 nodes are available: only 2 of the 4 pods that must start together fit: Insufficient cpu.`,
			`free 1 of cpu on n1, and do the same for 1 more pod(s) of the PodGroup`)
		important := member(4)
		ten := int32(10)
		important.Spec.Priority = &ten
		create(f, important)
		expect("p1", `0/1 nodes are available: pod "p4" has priority 10, but its PodGroup "train" has priority 0.`,
			`give the PodGroup and its pods the same priorityClassName; you must recreate both`)
	})
}

// A gang that had started never restarts with fewer than minCount pods, until minCount is lowered.
func TestGangDoesNotRestartWithFewer(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("n1", "4"))
		f.start("s1")
		create(f, gang(3))
		create(f, member(1), member(2), member(3))
		time.Sleep(time.Second)
		for name, phase := range map[string]corev1.PodPhase{"p1": corev1.PodSucceeded, "p2": corev1.PodSucceeded, "p3": corev1.PodFailed} {
			p := f.pod(name)
			p.Status.Phase = phase
			if _, err := sdk.UpdateStatus(f.Context(), f.client, p); err != nil {
				f.Fatal(err)
			}
		}
		create(f, member(4))
		time.Sleep(time.Minute)
		if p := f.pod("p4"); p.Spec.NodeName != "" {
			f.Error("one of three pods started alone")
		}
		g, err := sdk.Get[*schedulingv1beta1.PodGroup](f.Context(), f.client, "default", gang(3).Name)
		if err != nil {
			f.Fatal(err)
		}
		g.Spec.SchedulingPolicy.Gang.MinCount = 1
		if _, err := sdk.Update(f.Context(), f.client, g); err != nil {
			f.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		if p := f.pod("p4"); p.Spec.NodeName == "" {
			f.Errorf("the pod waits: %s", condition(p))
		}
	})
}

// Deleting a PodGroup stops no pod, and lets no pod start without its gang.
func TestDeletedPodGroup(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("n1", "4"))
		f.start("s1")
		create(f, gang(2))
		create(f, member(1), member(2))
		time.Sleep(time.Second)
		if err := sdk.Delete[*schedulingv1beta1.PodGroup](f.Context(), f.client, "default", gang(2).Name, sdk.DeleteOptions{}); err != nil {
			f.Fatal(err)
		}
		time.Sleep(time.Second)
		create(f, member(3))
		time.Sleep(time.Minute)
		if got, why := f.perNode()["n1"], condition(f.pod("p3")); got != 2 || !strings.Contains(why, "does not exist") {
			f.Errorf("%d pods run, and the third reports %q", got, why)
		}
	})
}

// Of two gangs that come at the same time one starts, and the other one when there is room again.
func TestTwoGangs(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("n1", "4"))
		f.start("s1")
		names := []string{"red", "blue"}
		for _, name := range names {
			g := gang(3)
			g.Name = name
			create(f, g)
		}
		for i := range 6 {
			p := member(i)
			p.Spec.SchedulingGroup.PodGroupName = &names[i%2]
			create(f, p)
		}
		time.Sleep(2 * time.Second)
		var running, waiting []string
		for i := range 6 {
			if name := fmt.Sprint("p", i); f.pod(name).Spec.NodeName != "" {
				running = append(running, name)
			} else {
				waiting = append(waiting, name)
			}
		}
		if len(running) != 3 || (running[0][1]-running[1][1])%2 != 0 || (running[0][1]-running[2][1])%2 != 0 {
			f.Fatalf("%v run", running)
		}
		for _, name := range running {
			p := f.pod(name)
			p.Status.Phase = corev1.PodSucceeded
			if _, err := sdk.UpdateStatus(f.Context(), f.client, p); err != nil {
				f.Fatal(err)
			}
		}
		time.Sleep(2 * time.Second)
		for _, name := range waiting {
			if f.pod(name).Spec.NodeName == "" {
				f.Errorf("%s waits", name)
			}
		}
	})
}

// A pod of a gang is not told again of each that comes: a gang may have thousands.
func TestGangFailureIsReportedOnce(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("n1", "2"))
		f.start("s1")
		create(f, gang(9))
		create(f, member(0))
		time.Sleep(time.Second)
		version := f.pod("p0").ResourceVersion
		for i := range 7 {
			create(f, member(i+1))
			time.Sleep(time.Second)
		}
		if f.pod("p0").ResourceVersion != version {
			f.Errorf("told again: %s", condition(f.pod("p0")))
		}
	})
}

// A scheduler that begins to lead while pods end for a gang has no others end for it.
func TestGangWaitsForTheVictimsOfAnother(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("n1", "2"), node("n2", "2"), node("n3", "2"))
		victims := []string{"v1", "v2", "v3"}
		for _, name := range victims {
			create(f, pod(name, "2"))
		}
		_, stop := f.start("s1")
		g, ten := gang(4), int32(10)
		g.Spec.Priority = &ten
		create(f, g)
		for i := range 4 {
			p := member(i)
			p.Spec.Priority = &ten
			create(f, p)
		}
		time.Sleep(time.Second)
		stop()
		f.start("s2")
		ending := func() (out []string) {
			time.Sleep(time.Second)
			for _, name := range victims {
				if p, err := sdk.Get[*corev1.Pod](f.Context(), f.client, "default", name); err == nil && p.DeletionTimestamp != nil {
					out = append(out, name)
				}
			}
			return out
		}
		first := ending()
		if len(first) != 2 {
			f.Fatalf("%v end", first)
		}
		for i, name := range first {
			at := int64(0) // as the node says that the pod has ended
			if err := sdk.Delete[*corev1.Pod](f.Context(), f.client, "default", name, sdk.DeleteOptions{GracePeriodSeconds: &at}); err != nil {
				f.Fatal(err)
			}
			if got := ending(); !slices.Equal(got, first[i+1:]) {
				f.Errorf("%v end, want %v", got, first[i+1:])
			}
		}
		if got := f.perNode(); got["n1"]+got["n2"]+got["n3"] != 5 {
			f.Errorf("runs: %v", got)
		}
	})
}

// When a gang is made anew while the old pods are ending, the new ones start together, too.
func TestGangIsRecreated(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("n1", "3"))
		f.start("s1")
		create(f, gang(2))
		create(f, member(1), member(2))
		time.Sleep(time.Second)
		for _, name := range []string{"p1", "p2"} {
			if err := sdk.Delete[*corev1.Pod](f.Context(), f.client, "default", name, sdk.DeleteOptions{}); err != nil {
				f.Fatal(err)
			}
		}
		create(f, member(3), member(4))
		time.Sleep(time.Second)
		for _, name := range []string{"p3", "p4"} {
			if on := f.pod(name).Spec.NodeName; on != "" {
				f.Errorf("%s runs without the other one", name)
			}
		}
		at := int64(0)
		for _, name := range []string{"p1", "p2"} {
			if err := sdk.Delete[*corev1.Pod](f.Context(), f.client, "default", name, sdk.DeleteOptions{GracePeriodSeconds: &at}); err != nil {
				f.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		if got := f.perNode()["n1"]; got != 2 {
			f.Errorf("%d run", got)
		}
	})
}
