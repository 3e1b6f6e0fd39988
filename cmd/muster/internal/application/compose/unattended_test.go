package compose_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	apitypes "k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unattended"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk"
)

// brokenDigest is an image whose checked rollouts the fake cluster rolls back.
const brokenDigest = "sha256:broken"

func (c *cluster) source() unattended.Cluster {
	return unattended.Cluster{OpenFiles: c.openFiles, API: c.api}
}

func (c *cluster) commit(text string) *unattended.Project {
	c.Helper()
	c.write("compose.yaml", text)
	source := unattended.Source{Root: c.dir, Dir: c.dir, Name: namespace, Check: func(string) error { return nil }}
	p, err := unattended.Load(c.Context(), source)
	c.must(err)
	return p
}

func (c *cluster) push(text string) unattended.Result {
	c.Helper()
	result, err := c.commit(text).Deploy(c.Context(), c.source())
	c.must(err)
	return result
}

func (c *cluster) deploymentNamed(name string) *appsv1.Deployment {
	c.Helper()
	d, err := sdk.Get[*appsv1.Deployment](c.Context(), c.api, namespace, name)
	c.must(err)
	return d
}

func (c *cluster) holds(result unattended.Result, want string) (uids []apitypes.UID) {
	c.Helper()
	var held []string
	for _, item := range result.Held {
		held = append(held, item.Ref.Name)
		uids = append(uids, item.UID)
	}
	c.equal(held, want)
	return uids
}

func TestCommitHoldsMostServicesAndAllVolumes(t *testing.T) {
	simulate(t, func(c *cluster) {
		const all = "services: {a: {image: runs}, b: {image: runs}, c: {image: runs}, d: {image: runs, volumes: [data:/d]}}\nvolumes: {data: }"
		const one = "services: {a: {image: runs}}"
		confirm := func(text string, uids []apitypes.UID) unattended.Result {
			result, err := c.commit(text).Prune(c.Context(), c.source(), uids, nil)
			c.must(err)
			return result
		}
		c.push(all)
		services := c.holds(c.push(one), "b c d")
		confirm(all, services) // A revert makes a confirmation obsolete.
		c.equal(names[*appsv1.Deployment](c), "a b c d")
		confirm(one, services[:2])
		c.holds(c.push(one), "d")
		volumes := c.holds(confirm(one, services), "data")
		c.equal(names[*appsv1.Deployment](c), "a")
		c.holds(c.push(one), "data")
		confirm(all, volumes)
		c.equal(names[*corev1.PersistentVolumeClaim](c), "data")
		c.holds(confirm(one, volumes), "")
		c.equal(names[*corev1.PersistentVolumeClaim](c), "")
	})
}

func TestOrphanOutlivesItsSuccessorsStartUnlessTheyShareData(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {%s: {image: runs, volumes: [data:/d]}, %s: {image: %s}, z: {image: runs}}\nvolumes: {data: }"
		c.push(fmt.Sprintf(file, "db", "web", "runs"))
		c.expect("+db +web +z")
		c.push(fmt.Sprintf(file, "pg", "web", "runs"))
		c.expect("-db +pg")
		_, err := c.commit(fmt.Sprintf(file, "pg", "www", "unhealthy")).Deploy(c.Context(), c.source())
		c.fails(err, "fails its health check")
		c.expect("+www")
		c.push(fmt.Sprintf(file, "pg", "www", "runs"))
		c.expect("+www -www -web")
	})
}

func TestCommitKeepsReplicasAndChecksOnlyReversibleUpdates(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {db: {image: %s, volumes: [/d]}, web: {image: %[1]s, scale: %d}}"
		c.push(fmt.Sprintf(file, "runs", 1))
		scaler := &autoscalingv2.HorizontalPodAutoscaler{Namespace: namespace, Name: "web"}
		scaler.Spec.ScaleTargetRef = autoscalingv2.CrossVersionObjectReference{APIVersion: "apps/v1", Kind: "Deployment", Name: "web"}
		_, err := sdk.Create(c.Context(), c.api, scaler)
		c.must(err)
		c.push(fmt.Sprintf(file, "healthy", 3))
		web := c.deploymentNamed("web")
		c.equal([]string{fmt.Sprint(*web.Spec.Replicas), web.Annotations[rollout.StrategyAnnotation]}, "1 rolling")
		c.equal([]string{c.deploymentNamed("db").Annotations[rollout.StrategyAnnotation]}, "")
	})
}

func TestCommitReportsFilesThatAVolumeDoesNotGet(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {web: {image: runs, volumes: [./data:/data]}}"
		c.must(c.up(file, options{}))
		claim := list[*corev1.PersistentVolumeClaim](c.Context(), c)[0]
		claim.Spec.VolumeName = "bound"
		_, err := sdk.Update(c.Context(), c.api, claim)
		c.must(err)
		reports := func() string {
			return fmt.Sprint(slices.ContainsFunc(c.push(file).Warnings, func(w report.Warning) bool { return w.Kind == report.FilesNotCopied }))
		}
		c.equal([]string{reports()}, "false")
		c.must(os.Mkdir(filepath.Join(c.dir, "data"), 0o755))
		c.write("data/settings", "first")
		c.equal([]string{reports()}, "false")
		c.volumeHas("settings", "first")

		c.serviceWrites("settings", "the service's")
		c.write("data/settings", "second")
		c.write("data/other", "new")
		c.equal([]string{reports(), reports()}, "true true")
		c.volumeHas("settings", "the service's")
		c.volumeHas("other", "new")
		c.expect("+web")
	})
}

func TestFollowedTagIsRolledBackOnce(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {web: {image: app, pull_policy: every_20s}}"
		const interval = 20 * time.Second
		publish := func(digest string, after time.Duration, want string) {
			c.Helper()
			c.published.Store(&digest)
			time.Sleep(after)
			images, err := unattended.CheckImages(c.Context(), c.source(), namespace)
			c.must(err)
			_, err = c.commit(file).UpdateImages(c.Context(), c.source())
			c.must(err)
			running := c.deploymentNamed("web").Spec.Template.Spec.Containers[0].Image
			c.equal([]string{fmt.Sprint(images.Changed, images.Rejected, images.Unreachable != nil), running}, want)
		}
		c.published.Store(new("one"))
		c.push(file)
		publish("two", 0, "false [] false app@one")
		publish("two", interval, "true [] false app@two")
		publish("", interval, "false [] true app@two")
		publish(brokenDigest, interval, "true [] false app@two")
		c.push(strings.Replace(file, "image:", "tty: true, image:", 1))
		publish(brokenDigest, interval, "false [app@sha256:broken] false app@two")
		_, err := c.commit(file).Deploy(c.Context(), unattended.Cluster{API: c.api, Force: true})
		c.must(err)
		publish("three", 0, "true [] false app@three")
		publish(brokenDigest, interval, "false [app@sha256:broken] false app@three")
	})
}

func TestTakeoverNeedsTheVariables(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {db: {image: runs, environment: {PASSWORD: '%s'}}}"
		c.must(c.up(fmt.Sprintf(file, "secret"), options{}))
		_, err := c.commit(fmt.Sprintf(file, "$PASSWORD")).Deploy(c.Context(), c.source())
		c.fails(err, "empty values for PASSWORD", "--env-file")
		c.expect("+db")
		c.push(fmt.Sprintf(file, "${PASSWORD:-}"))
		c.down(nil, compose.DownOptions{})
		c.fails(errors.New(c.output.String()), "muster git suspend")
	})
}

func TestStoppedHeldServiceBlocksASecondWriterButAReaderDoesNot(t *testing.T) {
	for mount, rejected := range map[string]bool{"data:/d": true, "data:/d:ro": false} {
		simulate(t, func(c *cluster) {
			const file = "services: {z: {image: runs}, %s: {image: runs, volumes: ['%s']}}\nvolumes: {data: }"
			c.push(fmt.Sprintf(file, "old", mount))
			disablePruning[*appsv1.Deployment]("old")(c)
			c.must(c.client().Stop(c.Context(), compose.Selection{Services: []string{"old"}}))
			_, err := c.commit(fmt.Sprintf(file, "new", "data:/d")).Deploy(c.Context(), c.source())
			if rejected {
				c.fails(err, "still uses another service's volume", "pruning is disabled")
			} else {
				c.must(err)
			}
		})
	}
}
