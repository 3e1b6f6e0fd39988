package scheduler_test

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

func upgraded(name string) *corev1.Node {
	n := disk(name)
	n.Status.DeclaredFeatures = nodefeatures.Declared()
	return n
}

// expectWaiting checks that a pod is unschedulable for a reason.
func (f *fixture) expectWaiting(name, reason string) {
	f.Helper()
	time.Sleep(time.Second)
	if p := f.pod(name); p.Spec.NodeName != "" || !strings.Contains(condition(p), reason) {
		f.Fatalf("pod %s is on node %q with the condition %q, want %q", name, p.Spec.NodeName, condition(p), reason)
	}
}

func (f *fixture) expectOn(name, node string) {
	f.Helper()
	time.Sleep(10 * time.Second)
	if p := f.pod(name); p.Spec.NodeName != node {
		f.Fatalf("pod %s is on node %q, want %s: %s", name, p.Spec.NodeName, node, condition(p))
	}
}

func (f *fixture) place(volume *corev1.PersistentVolume, host string, placement localvolume.Placement) *corev1.PersistentVolume {
	f.Helper()
	volume.Spec.NodeAffinity.Required.NodeSelectorTerms[0].MatchExpressions[0].Values = []string{host}
	localvolume.SetPlacement(volume, placement)
	volume, err := sdk.Update(f.Context(), f.client, volume)
	if err != nil {
		f.Fatal(err)
	}
	return volume
}

func TestStandbysNeedAndUseCapacity(t *testing.T) {
	inBubble(t, func(f *fixture) {
		protected := local()
		protected.Name, protected.Parameters = "protected", map[string]string{"standby": "true", "failover": "automatic"}
		create(f, local(), protected)
		create(f, upgraded("a"), disk("b"))
		create(f, room("a", "6Gi"))
		create(f, claim("data", "protected", "5Gi"), claim("plain", "local", "5Gi"))
		f.start("s")
		create(f, with(pod("p", "1"), "data"))
		f.expectWaiting("p", "no second node with enough free storage for the standby")
		create(f, room("b", "9Gi"))
		f.expectOn("p", "a") // b has more space, but an old agent.
		volume := f.volumes()[0]
		if policy := localvolume.PolicyOf(volume.Annotations); !policy.Standby || !policy.Automatic {
			t.Errorf("the policy is %+v", policy)
		}

		volume = f.place(volume, "a", localvolume.Placement{Standby: "b"})
		time.Sleep(time.Second)
		create(f, with(pod("q", "1"), "plain"))
		f.expectWaiting("q", "did not have enough free storage")
		f.place(volume, "a", localvolume.Placement{})
		f.expectOn("q", "b")
	})
}

func TestPodsWaitForAMoveAndFollowTheVolume(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, upgraded("a"), upgraded("b"))
		create(f, room("a", "6Gi"))
		create(f, local())
		create(f, claim("data", "local", "5Gi"))
		f.start("s")
		create(f, with(pod("p", "1"), "data"))
		f.expectOn("p", "a")
		volume := f.place(f.volumes()[0], "a", localvolume.Placement{Move: &localvolume.Move{To: "b", Stopping: true}})
		if err := sdk.Delete[*corev1.Pod](f.Context(), f.client, "default", "p", sdk.DeleteOptions{GracePeriodSeconds: new(int64(0))}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		create(f, with(pod("q", "1"), "data"))
		f.expectWaiting("q", "is being moved to another node")
		f.place(volume, "b", localvolume.Placement{Epoch: 1})
		f.expectOn("q", "b")
	})
}

func TestClaimsThatNeedDataGetNoEmptyVolume(t *testing.T) {
	inBubble(t, func(f *fixture) {
		clone, restored := claim("clone", "local", "1Gi"), claim("restored", "local", "1Gi")
		clone.Spec.DataSource = &corev1.TypedLocalObjectReference{Kind: "PersistentVolumeClaim", Name: "original"}
		restored.Spec.DataSource, restored.Annotations = clone.Spec.DataSource, map[string]string{localvolume.AnnotationRestore: "yes"}
		free := volumebinding.NewLocal(claim("", "local", "1Gi"), local(), "old")
		free.Name, free.Spec.ClaimRef, free.Status.Phase = "free", nil, corev1.VolumeAvailable
		create(f, free)
		create(f, disk("old"))
		create(f, room("old", "90Gi"), room("new", "5Gi"))
		create(f, local())
		create(f, clone, restored)
		f.start("s")
		create(f, with(pod("p", "1"), "clone"), with(pod("q", "1"), "restored"))
		f.expectWaiting("q", "had an agent that cannot restore")
		create(f, upgraded("new"))
		f.expectOn("q", "new")
		f.expectWaiting("p", "is waiting for its data source")
		volume, err := sdk.Get[*corev1.PersistentVolume](f.Context(), f.client, "", f.claim("restored").Spec.VolumeName)
		if err != nil {
			t.Fatal(err)
		}
		if source, _ := localvolume.SourceOf(volume); !source.Backup {
			t.Errorf("the source is %+v", source)
		}
	})
}

func TestOnlyTheOwnerOfAHostGetsItsVolumes(t *testing.T) {
	for _, name := range []string{"b", "a" + strings.Repeat("-", 63) + "b"} {
		inBubble(t, func(f *fixture) {
			create(f, disk("a"))
			create(f, room("a", "10Gi"))
			create(f, local())
			create(f, claim("bound", "local", "1Gi"), claim("new", "local", "1Gi"))
			f.start("s")
			create(f, with(pod("first", "1"), "bound"))
			time.Sleep(time.Second)
			impostor := node(name, "128")
			impostor.Labels[corev1.LabelHostname] = "a"
			create(f, impostor)
			if err := sdk.Delete[*corev1.Pod](f.Context(), f.client, "default", "first", sdk.DeleteOptions{GracePeriodSeconds: new(int64(0))}); err != nil {
				t.Fatal(err)
			}
			for _, claim := range []string{"bound", "new"} {
				create(f, with(pod(claim, "100"), claim)) // Only the impostor has that many CPUs.
				time.Sleep(time.Second)
				if got := f.pod(claim); got.Spec.NodeName != "" || condition(got) == "" {
					t.Errorf("the pod with the %s PVC is on node %q", claim, got.Spec.NodeName)
				}
			}
			f.expectWaiting("new", "hostname label")
		})
	}
}
