package compose_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unattended"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk"
)

func TestCommitObservesAServiceWithData(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {db: {image: %s, restart: always, volumes: [/d]}, z: {image: runs}, %s}"
		c.push(fmt.Sprintf(file, "runs", "old: {image: runs}"))
		_, err := c.commit(fmt.Sprintf(file, "flaps", "")).Deploy(c.Context(), c.source())
		c.fails(err, "service db: Container db exited with code 2", "It keeps exiting, and was not rolled back.")
		c.equal(names[*appsv1.Deployment](c), "db old z")
		c.push(fmt.Sprintf(file, "recovers", ""))
		c.equal(names[*appsv1.Deployment](c), "db z")
	})
}

func TestInteractiveUpDoesNotObserve(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up("services: {db: {image: flaps, restart: always}}", options{}))
	})
}

func TestServiceMayExitOnlyWhileItsDependencyStarts(t *testing.T) {
	for dbCommand, limit := range map[string]string{"old": "", "new": "8"} {
		simulate(t, func(c *cluster) {
			const file = "services: {db: {image: runs, command: [%s]}, web: {image: runs, command: [%s], depends_on: [db]}}"
			c.must(c.up(fmt.Sprintf(file, "old", "old"), options{}))
			c.push(fmt.Sprintf(file, dbCommand, "new"))
			c.equal([]string{c.deploymentNamed("web").Annotations[rollout.MaxRestartsAnnotation]}, limit)
		})
	}
}

// moveTag publishes a digest, and returns the pods that the update of a file's images has started.
func (c *cluster) moveTag(file, digest string) (started []string) {
	c.Helper()
	c.takeEvents()
	c.published.Store(&digest)
	time.Sleep(time.Minute)
	_, err := unattended.CheckImages(c.Context(), c.source(), namespace)
	c.must(err)
	_, err = c.commit(file).UpdateImages(c.Context(), c.source())
	c.must(err)
	return slices.DeleteFunc(strings.Fields(c.takeEvents()), func(event string) bool { return event[0] == '-' })
}

func TestOldImageOfAFollowedTagRunsNoTask(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = `services:
  migrate: {image: release, pull_policy: every_20s}
  web: {image: release, pull_policy: every_20s, depends_on: {migrate: {condition: service_completed_successfully}}}`
		c.published.Store(new("one"))
		c.push(file)
		c.equal(c.moveTag(file, brokenDigest), "+migrate +web +web")
		c.must(sdk.Delete[*batchv1.Job](c.Context(), c.api, namespace, "migrate", sdk.DeleteOptions{}))
		changed := strings.ReplaceAll(file, "image:", "tty: true, image:")
		warnings := c.push(changed).Warnings
		if !slices.ContainsFunc(warnings, func(w report.Warning) bool { return strings.Contains(w.Message, "service migrate does not run") }) {
			c.Errorf("warnings: %v", warnings)
		}
		c.equal(names[*batchv1.Job](c), "")
		c.equal(c.moveTag(changed, "three"), "+migrate +web")
	})
}

func TestRollbackOfOneTagRepeatsNoTaskOfAnother(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = `services:
  migrate: {image: release-tools, pull_policy: every_20s}
  web: {image: release, pull_policy: every_20s, depends_on: {migrate: {condition: service_completed_successfully}}}`
		c.published.Store(new("one"))
		c.push(file)
		c.equal(c.moveTag(file, brokenDigest), "+migrate +web +web")
	})
}
