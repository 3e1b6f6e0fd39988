package compose_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/revert"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/sdk"
)

var shopID = application.ID{Namespace: namespace, Kind: application.Compose, Name: namespace}

// migrated returns a project with a database, a migration and a web service, all of which change with the version.
func migrated(version int, webImage string) string {
	return fmt.Sprintf(`services:
  db: {image: runs, environment: {PASSWORD: secret-%[1]d}, volumes: [data:/data]}
  migrate: {image: succeeds, restart: "no", environment: {VERSION: "%[1]d"}, depends_on: [db]}
  web: {image: %[2]s, restart: always, environment: {VERSION: "%[1]d"}, depends_on: {migrate: {condition: service_completed_successfully}}}
volumes: {data: {}}`, version, webImage)
}

func (c *cluster) state() revision.State {
	c.Helper()
	state, err := revision.Observe(c.Context(), c.api, shopID)
	c.must(err)
	return state
}

// revisions checks the origin and the outcome of each revision.
func (c *cluster) revisions(want string) {
	c.Helper()
	var got []string
	for _, r := range c.state().Record.Revisions {
		got = append(got, fmt.Sprintf("%s:%s", r.Origin(), r.Outcome))
	}
	c.equal(got, want)
}

func (c *cluster) drift(want string) {
	c.Helper()
	var got []string
	for _, difference := range c.state().Drift {
		got = append(got, difference.String())
	}
	c.equal(got, want)
}

func (c *cluster) rollBack(number int) error {
	plan, err := revert.Prepare(c.Context(), c.api, shopID, number)
	if err != nil {
		return err
	}
	return plan.Run(c.Context(), revert.Executors{Client: application.CLI, Compose: func(application.ID) *compose.Client { return c.client() }})
}

// service returns the Deployment of a service, whose name may have a prefix, or nil.
func (c *cluster) service(name string) *appsv1.Deployment {
	for _, d := range list[*appsv1.Deployment](c.Context(), c) {
		if d.Labels[translate.LabelProject] == namespace && d.Labels[translate.LabelService] == name {
			return d
		}
	}
	return nil
}

// password returns the value that the database's template refers to.
func (c *cluster) password() string {
	c.Helper()
	container := c.service("db").Spec.Template.Spec.Containers[0]
	var name string
	for _, source := range container.EnvFrom {
		name = source.SecretRef.Name
	}
	for _, variable := range container.Env {
		if variable.Name == "PASSWORD" {
			name = variable.ValueFrom.SecretKeyRef.Name
		}
	}
	secret, err := sdk.Get[*corev1.Secret](c.Context(), c.api, namespace, name)
	c.must(err)
	return string(secret.Data["PASSWORD"]) + secret.StringData["PASSWORD"]
}

// commitRequest is the request with which a source deploys a version.
func commitRequest(source string, version int) revision.Request {
	owner := application.Owner{Client: application.Git, Namespace: namespace, Source: source, Path: source}
	return revision.Request{Client: owner, Commit: fmt.Sprint("c", version), Digest: fmt.Sprint(source, version)}
}

// deployCommit does what a runner does: it stores its status, and then deploys.
func (c *cluster) deployCommit(request revision.Request, text string) error {
	target := gitstatus.Target{State: gitstatus.Deploying, Project: namespace, Namespace: namespace}
	data, err := gitstatus.Status{Targets: map[string]gitstatus.Target{request.Client.Path: target}}.Data()
	c.must(err)
	meta := metav1.ObjectMeta{Namespace: namespace, Name: gitstatus.StatusName(request.Client.Source)}
	_, _ = sdk.Create(c.Context(), c.api, &corev1.ConfigMap{ObjectMeta: meta, Data: data}) // It may exist.
	source := c.source()
	source.Request = request
	_, err = c.commit(text).Deploy(c.Context(), source)
	return err
}

func (c *cluster) is(err, want error) {
	c.Helper()
	if !errors.Is(err, want) {
		c.Fatalf("got the error %v, want %v", err, want)
	}
}

func remove[T sdk.Object](c *cluster, name string) {
	c.Helper()
	c.must(sdk.Delete[T](c.Context(), c.api, namespace, name, sdk.DeleteOptions{}))
}

func TestEachChangeIsOneRevision(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(migrated(1, "runs"), options{}))
		before, err := sdk.Get[*corev1.ConfigMap](c.Context(), c.api, namespace, shopID.RecordName())
		c.must(err)
		c.must(c.up(migrated(1, "runs"), options{}))
		after, err := sdk.Get[*corev1.ConfigMap](c.Context(), c.api, namespace, shopID.RecordName())
		c.must(err)
		c.equal([]string{after.ResourceVersion}, before.ResourceVersion)

		c.fails(c.up(migrated(2, "crashes"), options{}), "web")
		c.revisions("CLI:Succeeded CLI:Failed")
		state := c.state()
		c.equal([]string{fmt.Sprint(state.Record.Newest().Changes)},
			"[db: variables PASSWORD migrate: variables VERSION web: image runs → crashes; variables VERSION]")
		if text := fmt.Sprint(state.Record.Data()); strings.Contains(text, "secret-") {
			c.Errorf("a viewer can read a password: %s", text)
		}
	})
}

func TestRollbackRestoresSecretsAndStartsNoTask(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(migrated(1, "runs"), options{}))
		c.fails(c.rollBack(0), "no revision before 1")
		for version := 2; version <= 3; version++ {
			c.must(c.up(migrated(version, "runs"), options{}))
		}
		c.takeEvents()
		for _, want := range []string{"secret-2", "secret-1"} {
			c.must(c.rollBack(0))
			c.equal([]string{c.password()}, want)
		}
		if events := c.takeEvents(); strings.Contains(events, "migrate") || !strings.Contains(events, "+web") {
			c.Errorf("pods: %s", events)
		}
		c.revisions("CLI:Succeeded CLI:Succeeded CLI:Succeeded rollback to 2:Succeeded rollback to 1:Succeeded")
		c.drift("")
		c.fails(c.rollBack(9), "no revision 9")
	})
}

func TestRetryRepeatsNoStep(t *testing.T) {
	simulate(t, func(c *cluster) {
		request := commitRequest("app", 1)
		c.fails(c.deployCommit(request, migrated(1, "crashes")), "web")
		c.expect("+db +migrate +web")
		remove[*batchv1.Job](c, "migrate")
		c.must(c.client().Stop(c.Context(), compose.Selection{Services: []string{"db"}}))
		c.takeEvents()
		if c.deployCommit(request, migrated(1, "crashes")) == nil {
			c.Error("a retry succeeded although web crashes")
		}
		c.expect("")
		c.revisions("commit c1:Failed")
	})
}

func TestRollbackOutlastsRetries(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.deployCommit(commitRequest("app", 1), migrated(1, "runs")))
		broken := commitRequest("app", 2)
		c.fails(c.deployCommit(broken, migrated(2, "crashes")), "web")
		c.must(c.rollBack(0))
		c.takeEvents()
		broken.Repair = true
		c.is(c.deployCommit(broken, migrated(2, "crashes")), revision.ErrOverruled)
		c.is(c.deployCommit(commitRequest("other", 3), migrated(3, "runs")), revision.ErrOwned)
		c.expect("")
		c.must(c.deployCommit(commitRequest("app", 3), migrated(3, "runs")))
		c.equal([]string{c.password()}, "secret-3")
	})
}

func TestOnlyASyncRepairsDrift(t *testing.T) {
	simulate(t, func(c *cluster) {
		request := commitRequest("app", 1)
		c.must(c.deployCommit(request, migrated(1, "runs")))
		remove[*batchv1.Job](c, "migrate")
		c.must(c.client().Stop(c.Context(), compose.Selection{Services: []string{"db"}}))
		c.drift("")
		remove[*appsv1.Deployment](c, "web")
		c.drift("deployment/web is missing")
		c.takeEvents()
		request.Repair = true
		c.must(c.deployCommit(request, migrated(1, "runs")))
		c.expect("+web")
		c.drift("")
	})
}

func TestStaleFormGetsAConflict(t *testing.T) {
	simulate(t, func(c *cluster) {
		paste := func(version, base int) error {
			text := migrated(version, "runs")
			return c.up(text, options{Paste: &compose.Paste{Input: []byte(text)}, BaseRevision: base})
		}
		c.must(paste(1, 0))
		c.must(paste(2, 1))
		c.is(paste(3, 1), revision.ErrConflict)
		c.must(c.rollBack(0))
		input, err := c.client().Input(c.Context())
		c.must(err)
		if string(input.Content) != migrated(1, "runs") || input.Revision != 3 || input.Outdated {
			c.Errorf("after the rollback, the form has %+v", input)
		}
	})
}

func TestDownIsNoDrift(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(migrated(1, "runs"), options{}))
		c.down(nil, compose.DownOptions{})
		c.drift("")
		c.must(c.rollBack(1))
		c.equal(names[*appsv1.Deployment](c), "db web")
		c.down(nil, compose.DownOptions{Volumes: true})
		c.equal(names[*corev1.Secret](c), "")
		c.equal(names[*corev1.ConfigMap](c), "")
	})
}
