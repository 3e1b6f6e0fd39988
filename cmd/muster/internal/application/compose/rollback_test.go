package compose_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/revert"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/sdk"
)

// versioned returns a project with the service web in a version, and with additional services.
func versioned(version int, services ...string) string {
	return fmt.Sprintf("services:\n  web: {image: runs, restart: always, environment: {VERSION: \"%d\"}}\n  %s", version, strings.Join(services, "\n  "))
}

func TestInterruptedRollbackIsRepeated(t *testing.T) {
	simulate(t, func(c *cluster) {
		for version := 1; version <= 3; version++ {
			c.must(c.up(migrated(version, "runs"), options{}))
		}
		plan, err := revert.Prepare(c.Context(), c.api, shopID, 0)
		c.must(err)
		ctx, cancel := context.WithCancel(c.Context())
		defer time.AfterFunc(200*time.Millisecond, cancel).Stop()
		c.fails(plan.Run(ctx, revert.Executors{Compose: func(application.ID) *compose.Client { return c.client() }}), "repeat the rollback")
		c.must(c.rollBack(0))
		c.revisions("CLI:Succeeded CLI:Succeeded CLI:Succeeded rollback to 2: rollback to 2:Succeeded")
		c.must(c.rollBack(0))
		c.equal([]string{c.password()}, "secret-1")
	})
}

func TestRollbackRemovesMostServicesButNoVolume(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(versioned(1, "db: {image: runs, volumes: [data:/data]}\nvolumes: {data: {}}"), options{}))
		renamed := versioned(1, "database: {image: runs, volumes: [data:/data]}", "cache: {image: runs, volumes: [cache:/cache]}\nvolumes: {data: {}, cache: {}}")
		c.must(c.up(renamed, options{RemoveOrphans: true}))
		plan, err := revert.Prepare(c.Context(), c.api, shopID, 0)
		c.must(err)
		c.equal([]string{fmt.Sprint(plan.Changes)}, "[db: added; image runs cache: removed database: removed]")
		c.must(c.rollBack(0))
		c.equal(names[*appsv1.Deployment](c), "db web")
		c.equal(names[*corev1.PersistentVolumeClaim](c), "cache data")
	})
}

func TestRollbackKeepsServicesThatNoLaterRevisionHasAdded(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(versioned(1, "orphan: {image: runs}"), options{}))
		c.must(c.up(versioned(2), options{}))
		c.must(c.up(versioned(3, "added: {image: runs}"), options{}))
		c.must(c.rollBack(0))
		c.equal(names[*appsv1.Deployment](c), "orphan web")
	})
}

func TestRollbackKeepsServicesThatAreOlderThanTheRecord(t *testing.T) {
	simulate(t, func(c *cluster) {
		const db = "db: {image: runs}"
		c.must(c.up(versioned(1, db), options{}))
		c.must(c.client().ForgetInput(c.Context()))
		time.Sleep(2 * time.Minute)
		c.must(c.up(versioned(2, db), options{Services: []string{"web"}}))
		c.must(c.up(versioned(3, db), options{}))
		c.must(c.rollBack(0))
		c.equal(names[*appsv1.Deployment](c), "db web")
	})
}

// noteCompletion does what the controller does after the pods of a Deployment have completed.
func (c *cluster) noteCompletion(name string) {
	c.Helper()
	d := c.deploymentNamed(name)
	d.Annotations[completion.Annotation] = append(completion.Of(d), completion.Run{Template: completion.Hash(&d.Spec.Template), Replicas: 1}).String()
	_, err := sdk.Update(c.Context(), c.api, d)
	c.must(err)
}

func TestRollbackStartsNoTaskWhoseDeploymentWasRemoved(t *testing.T) {
	for name, removeTask := range map[string]func(*cluster){
		"down":     func(c *cluster) { c.down(nil, compose.DownOptions{}) },
		"revision": func(c *cluster) { c.must(c.up(versioned(2), options{RemoveOrphans: true})) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				c.must(c.up(versioned(1, "migrate: {image: succeeds, volumes: [data:/data]}\nvolumes: {data: {}}"), options{}))
				c.noteCompletion("migrate")
				removeTask(c)
				c.must(c.rollBack(1))
				c.equal(names[*appsv1.Deployment](c), "web")
				state := c.state()
				c.must(c.rollBack(state.Record.Number()))
				c.equal(names[*appsv1.Deployment](c), "web")
				c.drift("")
			})
		})
	}
}

func TestUpOfAnotherServiceIsNoSuccessOfABrokenRevision(t *testing.T) {
	simulate(t, func(c *cluster) {
		const broken = "api: {image: crashes, restart: always}"
		c.fails(c.up(versioned(1, broken), options{Wait: true}), "api")
		c.must(c.up(versioned(2, broken), options{Services: []string{"web"}}))
		c.must(c.up(versioned(2, "api: {image: runs, restart: always}"), options{Services: []string{"api"}}))
		c.revisions("CLI:Failed CLI:Failed CLI:Succeeded")
	})
}

func TestCrashWithoutWaitIsNoSuccessUntilTheServiceRecovers(t *testing.T) {
	simulate(t, func(c *cluster) {
		const api = "api: {image: recovers, restart: always}"
		c.must(errorOf(c.client().Up(c.Context(), *c.load(versioned(1, api)), options{})))
		c.revisions("CLI:Failed")
		time.Sleep(time.Minute)
		c.must(c.up(versioned(2, api), options{}))
		c.revisions("CLI:Succeeded CLI:Succeeded")
	})
}

func TestCompletionAfterARollbackCountsForTheRestoredRevision(t *testing.T) {
	simulate(t, func(c *cluster) {
		const task = "migrate: {image: succeeds, volumes: [data:/data]}\nvolumes: {data: {}}"
		c.must(c.up(versioned(1, task), options{}))
		c.must(c.up(versioned(2, task), options{}))
		c.must(c.rollBack(1))
		c.noteCompletion("migrate")
		c.down(nil, compose.DownOptions{})
		c.must(c.rollBack(1))
		c.equal(names[*appsv1.Deployment](c), "web")
	})
}

func TestNoRecreateKeepsDrift(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(versioned(1), options{}))
		web := c.deploymentNamed("web")
		web.Spec.Template.Spec.Containers[0].Args = []string{"--debug"}
		_, err := sdk.Update(c.Context(), c.api, web)
		c.must(err)
		c.must(c.up(versioned(1), options{NoRecreate: true}))
		c.drift("deployment/web was changed")
	})
}

func TestJoiningServiceIsNoChangeOfACommand(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(versioned(1), options{}))
		c.must(c.up(versioned(1, `side: {image: runs, command: [proxy], network_mode: "service:web"}`), options{}))
		state := c.state()
		c.equal([]string{fmt.Sprint(state.Record.Newest().Changes)}, "[web: changed]")
	})
}

func TestRollbackReturnsToTheDigestBeforeAPull(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {web: {image: tagged}, cache: {image: runs}}"
		images := func(want string) {
			c.Helper()
			c.equal([]string{c.service("web").Spec.Template.Spec.Containers[0].Image, c.service("cache").Spec.Template.Spec.Containers[0].Image}, want)
		}
		c.must(c.up(file, options{}))
		c.must(c.up(file, options{Pins: map[string]string{"tagged": "tagged@sha256:second"}}))
		images("tagged@sha256:second runs")
		c.must(c.rollBack(0))
		images("tagged@sha256:first runs")
	})
}
