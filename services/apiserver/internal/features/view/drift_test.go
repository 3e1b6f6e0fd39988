package view_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/model/gitstatus"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// putDeployed stores the index and the record of an application whose only revision has succeeded.
func (c *cluster) putDeployed(id application.ID, objects ...application.Object) {
	record := application.Record{Objects: objects, Revisions: []application.Revision{{Number: 1, Outcome: application.Succeeded}}}
	configMap := &corev1.ConfigMap{Data: record.Data()}
	configMap.Labels = map[string]string{application.Label: string(id.Kind)}
	c.putObject("configmaps", id.Namespace+"/"+id.RecordName(), configMap)
	c.put("configmaps", id.Namespace+"/"+id.IndexName(), `{data: {recorded: "true"}}`)
}

// deployedAs returns the entry of a Deployment that putDeployment stores.
func deployedAs(namespace, name string) application.Object {
	template := &corev1.PodTemplateSpec{}
	template.Spec.Containers = []corev1.Container{{Image: "example.com/" + name + ":1@sha256:00"}}
	return application.Object{Group: "apps", Kind: "Deployment", Namespace: namespace, Name: name, Fingerprint: application.Fingerprint(template)}
}

// driftOf returns the explanation and the projects of each problem.
func (c *cluster) driftOf(user, namespace string) (text string) {
	s := open(c.as(user), c.WatchProblems, &viewv1.WatchProblemsRequest{Namespace: namespace})
	defer s.cancel()
	time.Sleep(time.Second)
	for _, p := range s.received()[0].GetProblems() {
		text += p.GetExplanation() + " " + describeReferences(p.GetProjects()...)
	}
	return text
}

func TestProjectFollowsItsDrift(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		blog := inCompose("blog")
		id := application.ID{Namespace: "a", Kind: application.Compose, Name: "blog"}
		c.putDeployment("a/web", blog, 1, 1)
		c.putDeployed(id, deployedAs("a", "web"))
		table := c.applications("admin", "")
		equal(t, "deployed", table.summary(), "compose:blog Ready 1/1")
		c.putDeployment("a/web", blog+isStopped, 0, 0)
		equal(t, "stopped", table.summary(), "compose:blog Stopped 0/1")
		equal(t, "problems of a stop", c.driftOf("admin", ""), "")

		c.put(deployments, "a/web", `{metadata: {`+blog+`}, spec: {replicas: 0, template: {spec: {containers: [{image: other}]}}}}`)
		equal(t, "changed", table.summary(), "compose:blog Drifted")
		equal(t, "health of a change", table.rows[0].Health, viewv1.Health_HEALTH_DEGRADED)
		equal(t, "problems of a change", c.driftOf("admin", ""), "Compared with revision 1, deployment/web was changed. compose:blog")

		c.delete(deployments, "a/web")
		equal(t, "deleted", table.summary(), "compose:blog Drifted")
		equal(t, "health of a deletion", table.rows[0].Health, viewv1.Health_HEALTH_FAILING)
		equal(t, "problems of a deletion", c.driftOf("admin", "a"), "Compared with revision 1, deployment/web is missing. compose:blog")
		search := c.NewSearch()
		defer search.Close()
		equal(t, "problems for alerts", len(search.Find(t.Context()).Problems), 1)
		page := c.project("admin", "compose", "a", "blog")
		defer page.cancel()
		equal(t, "the page exists", page.received()[0].Exists, true)

		c.put("configmaps", "a/"+id.IndexName(), `{}`)
		equal(t, "deployed by an older client", table.summary(), "")
	})
}

func TestDriftOfAnAdministratorsSource(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		const want = "Compared with revision 1, deployment/api is missing. git:site"
		c.putSource("muster-git", "site", gitstatus.Target{Kind: gitstatus.Manifests, Inventory: "i", State: gitstatus.Deployed})
		c.putDeployed(application.ID{Namespace: "muster-git", Kind: application.Manifests, Name: "i"}, deployedAs("b", "api"))
		equal(t, "all namespaces", c.driftOf("admin", ""), want)
		equal(t, "the object's namespace", c.driftOf("admin", "b"), want)
		equal(t, "another namespace", c.driftOf("admin", "c"), "")
		equal(t, "the source", c.applications("admin", "muster-git").summary(), "git:site Drifted")
	})
}

func TestRollbackOfASourceIsDrift(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		target := gitstatus.Target{Kind: gitstatus.Compose, Namespace: "a", Project: "blog", Digest: "d", State: gitstatus.Deployed}
		c.putDeployment("a/web", inCompose("blog"), 1, 1)
		c.putSource("a", "site", target)
		id := application.IDOfTarget("a", target)
		c.putDeployed(id)
		record := application.Record{
			Owner:           application.Owner{Client: application.Git, Namespace: "a", Source: "site", Path: "dir0"},
			ContentRevision: 2,
			Revisions:       []application.Revision{{Number: 3, Restores: 1, Outcome: application.Succeeded}},
		}
		configMap := &corev1.ConfigMap{Data: record.Data()}
		configMap.Labels = map[string]string{application.Label: string(id.Kind)}
		c.putObject("configmaps", "a/"+id.RecordName(), configMap)
		equal(t, "the problem", c.driftOf("admin", "a"), "A user has deployed revision 3 in place of the commit. compose:blog git:site")
		equal(t, "the source", c.applications("admin", "a").summary(), "git:site Drifted 1/1")
		search := c.NewSearch()
		defer search.Close()
		equal(t, "problems for alerts", len(search.Find(t.Context()).Problems), 1)

		target.State = gitstatus.Pending
		c.putSource("a", "site", target)
		equal(t, "after the next commit", c.driftOf("admin", "a"), "")
	})
}

func TestDriftFollowsPermissions(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		secret := func(namespace, name string) application.Object {
			return application.Object{Kind: "Secret", Namespace: namespace, Name: name}
		}
		unknown := application.Object{Group: "example.com", Kind: "Database", Namespace: "a", Name: "db"}
		c.putDeployed(application.ID{Namespace: "a", Kind: application.Manifests, Name: "i"}, secret("a", "own"), secret("b", "foreign"), unknown)
		c.allow("viewer", "a", "pods, configmaps")
		c.allow("operator", "a", "pods, secrets")
		equal(t, "an administrator", c.driftOf("admin", ""), "Compared with revision 1, secret/own is missing. ")
		equal(t, "without Secrets", c.driftOf("viewer", ""), "")
		equal(t, "without ConfigMaps", c.driftOf("operator", ""), "")
	})
}

func TestRejectedSourceDoesNotGetTheProject(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		target := gitstatus.Target{Kind: gitstatus.Compose, Namespace: "a", Project: "blog", Digest: "d", State: gitstatus.Deployed}
		c.putDeployment("a/web", inCompose("blog"), 1, 1)
		c.putSource("a", "owner", target)
		target.State = gitstatus.Failed
		target.Failure = &gitstatus.Failure{Cause: gitstatus.CauseConflict}
		c.putSource("muster-git", "rival", target)
		equal(t, "the owner", c.applications("admin", "a").summary(), "git:owner Ready 1/1")
	})
}
