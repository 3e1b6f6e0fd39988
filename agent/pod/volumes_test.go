package pod_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// disks has the cluster's PersistentVolumes, each bound to a PVC of the same name.
type disks map[string]*corev1.PersistentVolume

func (d disks) Claim(_ context.Context, namespace, name string) (*corev1.PersistentVolumeClaim, error) {
	if d[name] == nil {
		return nil, apierrors.NewNotFound(schema.GroupResource{Resource: "persistentvolumeclaims"}, name)
	}
	claim := &corev1.PersistentVolumeClaim{
		Namespace: namespace, Name: name, UID: types.UID(name),
		Spec: corev1.PersistentVolumeClaimSpec{VolumeName: name}, Status: corev1.PersistentVolumeClaimStatus{Phase: corev1.ClaimBound},
	}
	switch name {
	case "leaving":
		claim.DeletionTimestamp = &metav1.Time{}
	case "discarded":
		claim.DeletionTimestamp, claim.Finalizers = &metav1.Time{}, []string{volumebinding.ClaimProtection}
	}
	return claim, nil
}

func (d disks) Volume(_ context.Context, name string) (*corev1.PersistentVolume, error) {
	return d[name].DeepCopy(), nil
}

func (d disks) Annotate(_ context.Context, name string, annotations map[string]string) error {
	d[name].Annotations = annotations
	return nil
}

func (disks) UpdateClaimStatus(context.Context, *corev1.PersistentVolumeClaim) error { return nil }

func disk(name string, modes ...corev1.PersistentVolumeAccessMode) *corev1.PersistentVolume {
	return &corev1.PersistentVolume{Name: name, Spec: corev1.PersistentVolumeSpec{
		AccessModes: modes, Capacity: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
		ClaimRef:               &corev1.ObjectReference{UID: types.UID(name)},
		PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: volumebinding.LocalDriver, VolumeHandle: name}},
	}}
}

// background mounts the inline volumes of two drivers in the background: "slow" takes 5 seconds, and "full"
// has no attachment left.
type background struct{ *persistent.Volumes }

func (b background) Mount(ctx context.Context, p *corev1.Pod, v *corev1.Volume) (string, error) {
	if v.CSI == nil || v.CSI.Driver == "example.com" {
		return b.Volumes.Mount(ctx, p, v)
	}
	done := time.After(5 * time.Second)
	return "", &driver.Pending{Wait: func(context.Context) (string, error) {
		if v.CSI.Driver == "full" {
			return "", driver.ErrAttachLimit
		}
		<-done
		return "/" + v.Name, nil
	}}
}

// Probe fails for volumes named "hung".
func (b background) Probe(_ context.Context, _, volume string) error {
	if volume == "hung" {
		return errors.New("not responding")
	}
	return nil
}

// Release fails for the pod named "stuck-volume".
func (b background) Release(ctx context.Context, podUID string) error {
	if podUID == "uid-stuck-volume" {
		return errors.New("the driver is gone")
	}
	return b.Volumes.Release(ctx, podUID)
}

func TestBrokenDriverKeepsNoEmptyDir(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(simple("stuck-volume", "serve"), func(p *corev1.Pod) {
			p.Spec.ActiveDeadlineSeconds = new(int64(5))
			p.Spec.Volumes = []corev1.Volume{{Name: "data", EmptyDir: &corev1.EmptyDirVolumeSource{}}}
		}))
		dir := r.dir + "/pods/uid-stuck-volume/volumes/data"
		_, before := os.Stat(dir)
		r.after(time.Minute)
		if _, after := os.Stat(dir); before != nil || !errors.Is(after, os.ErrNotExist) {
			t.Errorf("stat returns %v while the pod runs, and %v after it has failed", before, after)
		}
	})
}

func TestHungVolumeBlocksOnlyItsContainers(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		for _, name := range []string{"user", "server"} {
			r.apply(with(simple(name), func(p *corev1.Pod) {
				p.Spec.Volumes = []corev1.Volume{{Name: "hung", CSI: &corev1.CSIVolumeSource{Driver: "slow"}}}
				if name == "user" {
					p.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "hung", MountPath: "/data"}}
				}
			}))
		}
		r.after(7 * time.Second)
		if waiting := r.main("user").State.Waiting; waiting == nil || waiting.Message != "not responding" || !r.main("server").Ready {
			t.Errorf("the containers are %+v and %+v", r.main("user"), r.main("server"))
		}
	})
}

func TestVolumesMountedInTheBackground(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		for _, name := range []string{"slow", "full"} {
			r.apply(with(simple(name), func(p *corev1.Pod) {
				source := corev1.VolumeSource{CSI: &corev1.CSIVolumeSource{Driver: name}}
				p.Spec.Volumes = []corev1.Volume{{Name: "a", VolumeSource: source}, {Name: "b", VolumeSource: source}}
				p.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "a", MountPath: "/a"}, {Name: "b", MountPath: "/b"}}
			}))
		}
		r.after(7 * time.Second)
		if !r.main("slow").Ready {
			t.Errorf("the volumes were not mounted concurrently: %v", r.cluster.events)
		}
		if s := r.pod("full").Status; s.Phase != corev1.PodFailed || s.Reason != "VolumeAttachmentLimitExceeded" {
			t.Errorf("the pod whose volume cannot be attached is %s: %s", s.Phase, s.Reason)
		}
	})
}

func (r *rig) volumes() background {
	volumes, err := persistent.New(persistent.Config{
		Dir: r.dir + "/mounts", Local: directory.Driver{Dir: r.dir + "/volumes"}, API: r.cluster.disks, Events: r.cluster,
		Node: func() map[string]string { return nil }, Images: r.runtime,
	})
	if err != nil {
		r.t.Fatal(err)
	}
	return background{volumes}
}

func claiming(name, claim string) *corev1.Pod {
	return with(simple(name), func(p *corev1.Pod) {
		p.Spec.Volumes = []corev1.Volume{{Name: "data",
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}}
		p.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}
	})
}

func TestPVCKeepsItsDataAfterThePodIsDeleted(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.disks["disk"] = disk("disk", corev1.ReadWriteOnce)
		r.apply(claiming("a", "disk"))
		if !r.main("a").Ready {
			t.Fatalf("the pod does not run: %v", r.cluster.events)
		}
		mounted := filepath.Join(r.dir, "mounts", "uid-a", "data")
		if err := os.WriteFile(filepath.Join(mounted, "file"), []byte("kept"), 0o600); err != nil {
			t.Fatal(err)
		}
		r.end() // The agent is started again while the pod runs.
		r.start()
		r.after(time.Second)
		r.cluster.remove("a", 0)
		r.after(5 * time.Second)
		r.empty()
		r.apply(claiming("b", "disk"))
		text, err := os.ReadFile(filepath.Join(r.dir, "mounts", "uid-b", "data", "file"))
		if err != nil || string(text) != "kept" {
			t.Errorf("the next pod finds %q, %v", text, err)
		}
	})
}

func TestUnusedPVCIsMountedOnlyForAnEphemeralContainer(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.disks["disk"] = disk("disk", corev1.ReadWriteOnce)
		pod := claiming("a", "disk")
		debug := corev1.EphemeralContainerCommon(pod.Spec.Containers[0])
		debug.Name = "debug"
		pod.Spec.Containers[0].VolumeMounts = nil
		r.apply(pod)
		mounted := filepath.Join(r.dir, "mounts", "uid-a", "data")
		if _, err := os.Stat(mounted); err == nil || !r.main("a").Ready {
			t.Fatalf("the volume is mounted, or the pod does not run: %v", r.cluster.events)
		}
		pod = r.pod("a")
		pod.Generation++
		pod.Spec.EphemeralContainers = []corev1.EphemeralContainer{{EphemeralContainerCommon: debug}}
		r.apply(pod)
		if _, err := os.Stat(mounted); err != nil {
			t.Errorf("%v: %v", err, r.cluster.events)
		}
	})
}

func TestPodsRunDespiteACorruptVolumeRecord(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.disks["disk"] = disk("disk", corev1.ReadWriteOnce)
		r.apply(claiming("a", "disk"))
		r.end()
		if err := os.WriteFile(filepath.Join(r.dir, "mounts", "uid-a", "data.json"), []byte("{"), 0o600); err != nil {
			t.Fatal(err)
		}
		r.start()
		r.apply(simple("other", "serve"))
		if !r.main("a").Ready || !r.main("other").Ready {
			t.Fatalf("the pods do not run: %v", r.cluster.events)
		}
		r.cluster.remove("a", 0)
		r.cluster.remove("other", 0)
		r.after(5 * time.Second)
		r.empty()
	})
}

func TestReadWriteOncePod(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.disks["disk"] = disk("disk", corev1.ReadWriteOncePod)
		r.apply(claiming("a", "disk"))
		r.apply(claiming("b", "disk"))
		if r.main("b").Ready || r.cluster.countEvents("volume uses the ReadWriteOncePod access mode and is already in use by another pod") == 0 {
			t.Errorf("the second pod runs, or nobody says why not: %v", r.cluster.events)
		}
		r.cluster.remove("a", 0)
		r.after(time.Minute)
		if !r.main("b").Ready {
			t.Errorf("the second pod does not run when the first has gone: %v", r.cluster.events)
		}
	})
}

// The pod waits until the deleted pod's containers have exited, even if the agent was down during the deletion.
func TestPodWaitsForThePVCOfAForceDeletedPod(t *testing.T) {
	for name, away := range map[string]bool{"agent runs": false, "agent is away": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				r.cluster.disks["disk"] = disk("disk", corev1.ReadWriteOnce)
				old := with(claiming("db", "disk"), func(p *corev1.Pod) { p.Spec.Containers[0].Command = []string{"ignore-term"} })
				r.apply(old)
				next := with(claiming("db", "disk"), func(p *corev1.Pod) { p.UID = "uid-next" })
				if away {
					r.end()
					delete(r.cluster.pods, "db")
					r.cluster.pods["db"] = next
					r.start()
				} else if err := r.cluster.Delete(t.Context(), old); err != nil {
					t.Fatal(err)
				} else {
					r.cluster.put(next)
				}
				runs := func(uid string) bool {
					p, err := r.runtime.Pod(t.Context(), uid)
					return err == nil && len(p.Containers) > 0 && p.Containers[0].State == runtime.Running
				}
				for range 300 {
					r.after(100 * time.Millisecond)
					if runs("uid-db") && runs("uid-next") {
						t.Fatal("both pods have the volume")
					}
				}
				if runs("uid-db") || !runs("uid-next") {
					t.Errorf("the old pod runs: %t, the new one: %t; %v", runs("uid-db"), runs("uid-next"), r.cluster.events)
				}
			})
		})
	}
}

func TestImageVolumeIsPulledAndMounted(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		files := func(name, image string) *corev1.Pod {
			return with(simple(name), func(p *corev1.Pod) {
				p.Spec.Volumes = []corev1.Volume{{Name: "data",
					Image: &corev1.ImageVolumeSource{Reference: image, PullPolicy: corev1.PullAlways}}}
			})
		}
		r.apply(files("a", "other"))
		id, err := os.ReadFile(filepath.Join(r.dir, "mounts", "uid-a", "data", "id"))
		if err != nil || !r.main("a").Ready {
			t.Errorf("the pod finds %q, %v: %v", id, err, r.cluster.events)
		}
		r.apply(files("b", "missing"))
		if r.main("b").Ready || r.cluster.countEvents(`Failed to pull image "missing"`) == 0 {
			t.Errorf("a pod runs without its image, or nobody says why not: %v", r.cluster.events)
		}
		r.cluster.remove("a", 0)
		r.cluster.remove("b", 0)
		r.after(5 * time.Second)
		r.empty()
	})
}

// The events have kubelet's messages.
func TestPodWaitsForVolumesThatCannotBeMounted(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		lost := disk("lost")
		lost.Annotations = map[string]string{persistent.PathAnnotation: "/x"}
		r.cluster.disks["lost"] = lost
		r.apply(claiming("unclaimed", "none"))
		r.apply(claiming("emptied", "lost"))
		r.cluster.disks["leaving"] = disk("leaving")
		r.apply(claiming("late", "leaving"))
		r.apply(with(simple("csi"), func(p *corev1.Pod) {
			p.Spec.Volumes = []corev1.Volume{{Name: "data", CSI: &corev1.CSIVolumeSource{Driver: "example.com"}}}
			p.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}
		}))
		for _, want := range []string{
			`volume "data" : error processing PVC default/none: failed to fetch PVC from API server: persistentvolumeclaims "none" not found`,
			`volume "data" : error processing PVC default/leaving: PVC is being deleted`,
			`volume "data" : its data is gone from this node: ` + r.dir + `/volumes/lost is missing`,
			`volume "data" : driver name example.com not found in the list of registered CSI drivers`,
		} {
			if r.cluster.countEvents("FailedMount: MountVolume.SetUp failed for "+want) == 0 {
				t.Errorf("nobody says %s:\n%s", want, strings.Join(r.cluster.events, "\n"))
			}
		}
	})
}

func TestPodFailsWhenThePVCOfItsLostVolumeIsDeleted(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		for _, name := range []string{"lost", "discarded"} {
			r.cluster.disks[name] = disk(name)
			r.cluster.disks[name].Annotations = map[string]string{persistent.PathAnnotation: "/x"}
		}
		r.apply(claiming("waits", "lost"))
		r.apply(claiming("fails", "discarded"))
		r.after(time.Minute)
		if s := r.pod("waits").Status; s.Phase != corev1.PodPending {
			t.Errorf("the pod whose PVC exists is %s", s.Phase)
		}
		if s := r.pod("fails").Status; s.Phase != corev1.PodFailed || !strings.Contains(s.Message, "its PVC is being deleted") {
			t.Errorf("the pod whose PVC is being deleted is %s: %s", s.Phase, s.Message)
		}
	})
}
