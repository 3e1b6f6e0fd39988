package compose_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

// inspect plays the node for the pods that read images, and returns the other pods. The image "database" has the VOLUME
// /srv/data, unless the node is outdated. With the working directory /old-agent, that VOLUME hides the volume above it.
func (c *cluster) inspect(ctx context.Context, pods []*corev1.Pod) (others []*corev1.Pod) {
	for _, pod := range pods {
		if !imagevolume.Inspects(&pod.Spec.Containers[0]) {
			others = append(others, pod)
			continue
		}
		if !c.schedule(ctx, pod) {
			continue
		}
		pod.Status.ContainerStatuses = nil
		for _, container := range pod.Spec.Containers {
			status := corev1.ContainerStatus{Name: container.Name, VolumeMounts: temporaryVolumes(&pod.Spec, &container)}
			if container.Image == "exposes" {
				status.VolumeMounts = append(status.VolumeMounts, imagevolume.PortStatus(3000))
			}
			published := c.published.Load()
			switch {
			case container.Image == "missing", published != nil && *published == "":
				status.State.Waiting = &corev1.ContainerStateWaiting{Reason: "ErrImagePull"}
			case c.outdated.Load():
				status.State.Terminated = &corev1.ContainerStateTerminated{Reason: "StartError", ExitCode: 128}
			default:
				status.State.Waiting = &corev1.ContainerStateWaiting{Reason: imagevolume.ReasonInspected}
				status.ImageID = imageIDAfterPull(container)
				if published != nil {
					status.ImageID = container.Image + "@" + *published
				}
			}
			pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, status)
		}
		_, _ = sdk.UpdateStatus(ctx, c.api, pod)
	}
	return others
}

func temporaryVolumes(spec *corev1.PodSpec, c *corev1.Container) []corev1.VolumeMountStatus {
	if _, lasts := imagevolume.Locate(spec, c, "/srv/data"); (lasts && c.WorkingDir != "/old-agent") || c.Image != "database" {
		return nil
	}
	return []corev1.VolumeMountStatus{{Name: imagevolume.StatusName, MountPath: "/srv/data"}}
}

func TestImageThatCannotBePulledChangesNothing(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {db: {image: %s}, web: {image: runs, environment: {A: %[1]s}}}"
		c.must(c.up(fmt.Sprintf(file, "runs"), options{}))
		c.expect("+db +web")
		c.fails(c.up(fmt.Sprintf(file, "missing"), options{}), "nothing was changed", "service db: Pulling image missing failed")
		c.expect("")
		if pods := names[*corev1.Pod](c); len(pods) != 2 {
			c.Errorf("pods: %q", pods)
		}
	})
}

func TestImageVolumeKeepsItsPVC(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {db: {image: database, volumes: [%s]}, web: {image: runs}}\nvolumes: {data: }"
		c.must(c.up(fmt.Sprintf(file, ""), options{}))
		c.expect("+db +web")
		claims := names[*corev1.PersistentVolumeClaim](c)
		c.outdated.Store(true)
		c.must(c.up(fmt.Sprintf(file, ""), options{Services: []string{"web"}}))
		c.must(c.up(fmt.Sprintf(file, ""), options{}))
		if len(claims) != 1 || strings.Contains(c.output.String(), "not read") {
			c.Fatalf("PVCs: %q; unchanged services were inspected: %s", claims, &c.output)
		}
		c.must(c.up(fmt.Sprintf(file, "'data:/srv'"), options{}))
		spec := &list[*appsv1.Deployment](c.Context(), c)[0].Spec.Template.Spec
		if place, _ := imagevolume.Locate(spec, &spec.Containers[0], "/srv/data"); place.Name != claims[0] {
			c.Errorf("the VOLUME is in %+v", place)
		}
	})
}

func TestTemporaryVolumeIsHandedOver(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {db: {image: database}}"
		c.outdated.Store(true)
		c.must(c.up(file, options{}))
		if !strings.Contains(c.output.String(), "its image was not read") {
			c.Error(c.output.String())
		}
		c.fails(c.client().Restart(c.Context(), nil, nil, true), "only in its pod")
		c.expect("+db")
		pod := list[*corev1.Pod](c.Context(), c)[0]
		pod.Spec.NodeName = "n1"
		_, err := c.api.Transact(c.Context(), sdk.UpdateOp(pod))
		c.must(err)

		c.outdated.Store(false)
		c.fails(c.up(file, options{}), "service db keeps running, because its files at /srv/data are only on node n1")
		c.expect("")
		claim := list[*corev1.PersistentVolumeClaim](c.Context(), c)[0]
		moves, _ := imagevolume.Handovers(list[*corev1.Pod](c.Context(), c)[0])
		if len(moves) != 1 || moves[0].Claim != claim.Name || claim.Annotations[localvolume.AnnotationProvisionOn] != "n1" {
			c.Fatalf("handovers %+v to %+v", moves, claim)
		}

		claim.Spec.VolumeName = volumebinding.LocalName(claim.UID)
		claim.Annotations[volumebinding.AnnotationProvisioner] = volumebinding.LocalProvisioner
		_, err = c.api.Transact(c.Context(), sdk.UpdateOp(claim))
		c.must(err)
		c.must(c.up(file, options{}))
		c.expect("-db +db")
	})
}

func TestEvictedPodDoesNotHandOverInPlaceOfTheRunningPod(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {db: {image: database}}"
		c.outdated.Store(true)
		c.must(c.up(file, options{}))
		evicted := list[*corev1.Pod](c.Context(), c)[0]
		meta := metav1.ObjectMeta{Namespace: namespace, Name: "running", Labels: evicted.Labels, OwnerReferences: evicted.OwnerReferences}
		running := &corev1.Pod{ObjectMeta: meta, Spec: evicted.Spec}
		running.Spec.NodeName = "n2"
		_, err := sdk.Create(c.Context(), c.api, running)
		c.must(err)
		evicted.Labels["evicted"], evicted.Spec.NodeName = "true", "n1"
		_, err = c.api.Transact(c.Context(), sdk.UpdateOp(evicted))
		c.must(err)
		time.Sleep(time.Second)

		c.outdated.Store(false)
		c.fails(c.up(file, options{}), "its files at /srv/data are only on node n2")
	})
}

func TestUpWarnsIfHiddenFilesAreNotAtTheNewMount(t *testing.T) {
	for mount, warns := range map[string]bool{"/srv": false, "/srv/data": true} {
		simulate(t, func(c *cluster) {
			const file = "services: {db: {image: database, working_dir: /old-agent, volumes: ['data:%s']}}\nvolumes: {data: }"
			c.must(c.up(fmt.Sprintf(file, "/srv"), options{}))
			claim := list[*corev1.PersistentVolumeClaim](c.Context(), c)[0]
			claim.Spec.VolumeName = volumebinding.LocalName(claim.UID)
			_, err := c.api.Transact(c.Context(), sdk.UpdateOp(claim))
			c.must(err)
			c.must(c.up(fmt.Sprintf(file, mount), options{}))
			if out := c.output.String(); strings.Contains(out, `stay in directory "data"`) != warns || strings.Contains(out, "keeping") == warns {
				c.Errorf("with the mount at %s: %s", mount, out)
			}
		})
	}
}

func TestScalingStartsNoSecondInstanceOnAnImageVolume(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {db: {image: database, scale: %d}}"
		c.must(c.up(fmt.Sprintf(file, 1), options{}))
		single := list[*appsv1.Deployment](c.Context(), c)[0].UID
		_ = c.up(fmt.Sprintf(file, 2), options{WaitTimeout: time.Minute}) // The fake cluster runs one replica.
		if scaled := list[*appsv1.Deployment](c.Context(), c)[0]; scaled.UID == single || *scaled.Spec.Replicas != 2 {
			c.Errorf("the Deployment that mounts the PVC was not replaced: %s", &c.output)
		}
	})
}

func TestUpWarnsIfAMountMovesAwayFromItsFiles(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {db: {image: database, volumes: ['data:%s']}}\nvolumes: {data: }"
		c.must(c.up(fmt.Sprintf(file, "/srv"), options{}))
		c.must(c.up(fmt.Sprintf(file, "/srv"), options{}))
		c.says("former mount", false)
		c.must(c.up(fmt.Sprintf(file, "/srv/data"), options{}))
		c.says(`stay in directory "data"`, true)
		c.must(c.up(fmt.Sprintf(file, "/srv"), options{}))
		c.says(`stay in directory "."`, true)
	})
}

func TestFilesInAMountDoNotYieldToAnotherService(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {backup: &s {image: database, volumes: ['data:/srv']}, db: *s}\nvolumes: {data: }"
		c.outdated.Store(true)
		c.must(c.up(file, options{}))
		c.outdated.Store(false)
		c.must(c.up(file, options{}))
		c.down(nil, compose.DownOptions{})
		c.must(c.up(file, options{}))
		c.equal(names[*corev1.PersistentVolumeClaim](c), "data")
	})
}
