package view_test

import (
	"bytes"
	"compress/gzip"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/gitstatus"
	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

const (
	deployments = "deployments.apps"
	isStopped   = `, annotations: {muster-compose/stopped: "{}"}`
	helmRelease = `{"name": "x", "info": {"notes": "hunter2", "description": "hunter2"}, "chart": {"metadata":
		{"name": "redis", "version": "1.2.3", "appVersion": "7"}, "values": {"a": "hunter2"}}, "config": {"a": "hunter2"}}`
)

func inCompose(name string) string {
	return `labels: {app.kubernetes.io/managed-by: muster-compose, app.kubernetes.io/part-of: ` + name + `}`
}

func inRelease(namespace, name string) string {
	return `annotations: {meta.helm.sh/release-namespace: ` + namespace + `, meta.helm.sh/release-name: ` + name + `}`
}

// putDeployment stores a Deployment whose pods have the label app=NAME.
func (c *cluster) putDeployment(key, metadata string, ready, desired int) {
	c.put(deployments, key, fmt.Sprintf(`{metadata: {%s}, spec: {replicas: %d, template: {metadata: {labels: {app: %s}},
		spec: {containers: [{image: "example.com/%[3]s:1@sha256:00"}]}}},
		status: {replicas: %[2]d, updatedReplicas: %[2]d, readyReplicas: %[4]d, availableReplicas: %[4]d}}`,
		metadata, desired, storeKey("", key).Name, ready))
}

func (c *cluster) putJob(key, metadata, result string) {
	c.put("jobs.batch", key, `{metadata: {`+metadata+`}, status: {ready: 1, conditions: [{type: `+result+`, status: "True"}]}}`)
}

func (c *cluster) putRelease(namespace, name string, revision int, status, content string) {
	var packed bytes.Buffer
	writer := gzip.NewWriter(&packed)
	_, err := writer.Write([]byte(content))
	if err := errors.Join(err, writer.Close()); err != nil {
		c.Fatal(err)
	}
	secret := &corev1.Secret{Data: map[string][]byte{"release": base64.StdEncoding.AppendEncode(nil, packed.Bytes())}}
	secret.Labels = map[string]string{"owner": "helm", "status": status}
	c.putObject("secrets", fmt.Sprintf("%s/sh.helm.release.v1.%s.v%d", namespace, name, revision), secret)
}

func (c *cluster) putSource(namespace, name string, targets ...gitstatus.Target) {
	labels := `labels: {muster.io/git-source: ` + name + `}`
	key := namespace + "/" + gitstatus.Name(name)
	c.put("configmaps", key, `{metadata: {`+labels+`}, data: {settings: "url: https://me:hunter2@example.com/a.git?hunter2"}}`)
	c.putDeployment(key, labels, 1, 1)
	status := gitstatus.Status{Commit: gitstatus.Commit{ID: "0123456789", Subject: "Fix"}, Heartbeat: time.Now(), Targets: map[string]gitstatus.Target{}}
	for i, target := range targets {
		status.Targets[fmt.Sprint("dir", i)] = target
	}
	data, err := status.Data()
	if err != nil {
		c.Fatal(err)
	}
	configMap := &corev1.ConfigMap{Data: data}
	configMap.Labels = map[string]string{gitstatus.Label: name}
	c.putObject("configmaps", namespace+"/"+gitstatus.StatusName(name), configMap)
}

func composeTarget(namespace, name string, state gitstatus.State) gitstatus.Target {
	return gitstatus.Target{Kind: gitstatus.Compose, Namespace: namespace, Project: name, State: state}
}

// summary returns each row as "resource:name status ready".
func (t *tableClient) summary() string {
	t.names()
	var rows []string
	for _, row := range t.rows {
		rows = append(rows, strings.TrimSpace(describeReferences(row.Object)+" "+row.Status+" "+row.Cells[1]))
	}
	return strings.Join(rows, ", ")
}

func describeReferences(references ...*viewv1.Reference) string {
	var texts []string
	for _, r := range references {
		texts = append(texts, r.GetResource()+":"+r.GetName())
	}
	return strings.Join(texts, " ")
}

func (c *cluster) applications(user, namespace string) *tableClient {
	return c.table(user, &viewv1.WatchTableRequest{Resource: "applications", Namespace: namespace})
}

func (c *cluster) project(user, kind, namespace, name string) *stream[viewv1.WatchProjectResponse] {
	return open(c.as(user), c.WatchProject, &viewv1.WatchProjectRequest{Kind: kind, Namespace: namespace, Name: name})
}

func (c *cluster) searchProjects(user, text string) string {
	response, err := c.Search(c.as(user), &viewv1.SearchRequest{Text: text})
	if err != nil {
		c.Fatal(err)
	}
	return describeReferences(response.Projects...)
}

func TestComposeProjectFollowsItsServices(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		blog := inCompose("blog")
		c.putDeployment("a/web", blog, 2, 2)
		c.putDeployment("a/db", blog, 1, 1)
		c.putJob("a/migrate", blog, "Complete")
		c.putJob("a/run", inCompose(`blog, com.docker.compose.oneoff: "True"`), "Failed")
		table := c.applications("admin", "")
		equal(t, "finished Jobs", table.summary(), "compose:blog Ready 2/2")
		equal(t, "version", table.rows[0].Cells[2], "db:1, web:1")
		c.put("configmaps", "a/other", `{}`)
		equal(t, "responses without a change", len(table.received()), 0)
		c.putJob("a/migrate", blog, "None")
		equal(t, "a running Job", table.summary(), "compose:blog Ready 3/3")
		c.putDeployment("a/db", blog+isStopped, 0, 1)
		equal(t, "scaled up after a stop", table.summary(), "compose:blog Unavailable 2/3")
		c.putDeployment("a/db", blog+isStopped, 0, 0)
		equal(t, "one service stopped", table.summary(), "compose:blog PartlyStopped 2/3")
		c.putJob("a/migrate", blog, "Failed")
		equal(t, "a failed migration", table.summary(), "compose:blog Failed 1/3")
		equal(t, "unhealthy", table.unhealthy, 1)
		c.putDeployment("a/web", blog+isStopped, 0, 0)
		equal(t, "all stopped", table.summary(), "compose:blog Stopped 0/3")
		equal(t, "unhealthy", table.unhealthy, 0)
	})
}

func TestApplicationsAreFilteredAndSorted(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.putDeployment("a/web", inCompose("zoo"), 1, 1)
		c.putDeployment("b/loose", "", 1, 1)
		c.putDeployment("c/db", inCompose("blog"), 0, 1)
		for want, request := range map[string]*viewv1.WatchTableRequest{
			"a/zoo b/loose c/blog": {},
			"c/blog b/loose a/zoo": {Sort: "name"},
			"c/blog a/zoo b/loose": {Sort: "health"},
			"a/zoo c/blog b/loose": {Sort: "Kind"},
			"b/loose a/zoo":        {Descending: true, Offset: 1},
			"a/zoo":                {Filter: "compose WEB"},
			"c/blog":               {Unhealthy: true},
		} {
			request.Resource = "applications"
			equal(t, request.String(), c.table("admin", request).names(), want)
		}
		selecting := &viewv1.WatchTableRequest{Resource: "applications", LabelSelector: "a"}
		equal(t, "a selector", c.table("admin", selecting).code(), codes.InvalidArgument)
		equal(t, "an unknown kind", c.project("admin", "flux", "a", "zoo").code(), codes.InvalidArgument)
		equal(t, "no namespace", c.project("admin", "compose", "", "zoo").code(), codes.InvalidArgument)
		equal(t, "no permission", c.project("nobody", "compose", "a", "zoo").code(), codes.PermissionDenied)
	})
}

func TestSourceAbsorbsWhatItDeploys(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.putDeployment("a/web", inCompose("blog"), 1, 1)
		c.putDeployment("b/api", `annotations: {muster.io/inventory: muster-git/i}`, 1, 1)
		manifests := gitstatus.Target{Kind: gitstatus.Manifests, Inventory: "i", State: gitstatus.Deployed}
		c.putSource("muster-git", "blog", composeTarget("a", "blog", gitstatus.Deployed), manifests)
		c.allow("tenant", "a", `"*"`)
		all := c.applications("admin", "")
		equal(t, "all namespaces", all.summary(), "git:blog Ready 2/2")
		equal(t, "version", all.rows[0].Cells[2], "0123456 Fix")
		equal(t, "the source's namespace", c.applications("admin", "muster-git").summary(), "git:blog Ready 2/2")
		equal(t, "the project's namespace", c.applications("admin", "a").summary(), "compose:blog Ready 1/1")
		equal(t, "the manifests' namespace", c.applications("admin", "b").summary(), "deployments.apps:api Ready 1/1")
		equal(t, "the tenant's list", c.applications("tenant", "").summary(), "compose:blog Ready 1/1")
		equal(t, "search", c.searchProjects("admin", "blog"), "git:blog")
		equal(t, "the tenant's search", c.searchProjects("tenant", "blog"), "compose:blog")
		equal(t, "the tenant's source", c.project("tenant", "compose", "a", "blog").received()[0].Git, nil)
		git := c.project("admin", "compose", "a", "blog").received()[0].Git
		equal(t, "URL", git.Url, "https://example.com/a.git")
		equal(t, "the project's targets", len(git.Targets), 1)
		equal(t, "markers", len(c.project("admin", "git", "muster-git", "blog").received()[0].Markers), 3)
		workloads := c.table("admin", &viewv1.WatchTableRequest{Resource: deployments, FieldSelector: "metadata.name=web"})
		workloads.names()
		equal(t, "a workload's projects", describeReferences(workloads.rows[0].Projects...), "compose:blog git:blog")

		manifests.Failure = &gitstatus.Failure{Cause: gitstatus.CauseRender, Since: time.Now().Add(-time.Hour)}
		c.putSource("muster-git", "blog", composeTarget("a", "blog", gitstatus.Vanished), manifests)
		equal(t, "a vanished and a failed target", all.summary(), "compose:blog Ready 1/1, git:blog SyncFailed 1/1")
		problems := open(c.as("admin"), c.WatchProblems, &viewv1.WatchProblemsRequest{Namespace: "muster-git"}).received()[0].Problems
		equal(t, "a problem's projects", describeReferences(problems[0].Projects...), "git:blog")
		c.delete(deployments, "muster-git/muster-git-blog")
		equal(t, "no runner", all.summary(), "compose:blog Ready 1/1, git:blog NotSyncing 1/1")
	})
}

func TestProjectsStayInTheirNamespaces(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.putDeployment("a/web", inCompose("blog"), 1, 1)
		c.putRelease("a", "cache", 1, "deployed", helmRelease)
		c.putSource("b", "other", composeTarget("a", "blog", gitstatus.Deployed))
		c.putDeployment("b/web", inRelease("a", "cache"), 1, 1)
		equal(t, "rows", c.applications("admin", "").summary(),
			"compose:blog Ready 1/1, helm:cache NoServices, git:other NoServices, deployments.apps:web Ready 1/1")
	})
}

func TestReleaseNeedsItsSecrets(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.putDeployment("a/redis", inRelease("a", "cache"), 1, 1)
		c.putRelease("a", "cache", 9, "failed", "")
		c.putRelease("a", "cache", 10, "deployed", helmRelease)
		c.putRelease("a", "gone", 1, "uninstalled", helmRelease)
		c.allow("user", "a", "deployments, secrets")
		table := c.applications("user", "")
		page := c.project("user", "helm", "a", "cache")
		equal(t, "rows", table.summary(), "helm:cache Ready 1/1")
		equal(t, "version", table.rows[0].Cells[2], "redis 1.2.3")
		equal(t, "search", c.searchProjects("user", "helm"), "helm:cache")
		response := page.received()[0]
		equal(t, "revision", response.Helm.Revision, 10)
		equal(t, "the page has values", strings.Contains(response.String(), "hunter2"), false)

		c.putRelease("a", "cache", 11, "failed", strings.Replace(helmRelease, "hunter2", strings.Repeat("x", 1<<20), 1))
		equal(t, "a failed upgrade", table.summary(), "helm:cache ReleaseFailed 1/1")
		equal(t, "a chart beyond the limit", table.rows[0].Cells[2], "")

		c.put("roles"+rbac, "a/user", `{rules: [{verbs: [list], apiGroups: [apps], resources: [deployments]},
			{verbs: [list], apiGroups: [""], resources: [secrets], resourceNames: [redis]}]}`)
		equal(t, "rows without the permission", table.summary(), "deployments.apps:redis Ready 1/1")
		equal(t, "the page without the permission", page.code(), codes.PermissionDenied)
		equal(t, "search without the permission", c.searchProjects("user", "helm"), "")
		named := c.table("user", &viewv1.WatchTableRequest{Resource: deployments, FieldSelector: "metadata.name=redis"})
		named.names()
		equal(t, "the workload's projects", len(named.rows[0].Projects), 0)
	})
}

func (c *cluster) putRoute(namespace, name string) {
	c.put("services", namespace+"/"+name, `{spec: {selector: {app: `+name+`}, ports: [{name: all, port: 1}]}}`)
	c.put("ingresses.networking.k8s.io", namespace+"/"+name, `{spec: {tls: [{hosts: ["*.example.com"]}],
		rules: [{host: `+name+`.example.com, http: {paths: [{path: /app/, backend: {service: {name: `+name+`}}}]}}]}}`)
}

func TestProjectHasAddressesAndVolumes(t *testing.T) {
	inBubble(t, func(t *testing.T, c *cluster) {
		c.putDeployment("a/web", inCompose("blog"), 1, 1)
		c.putRoute("a", "web")
		c.put("services", "a/web-nodeport", `{spec: {type: NodePort, selector: {app: web},
			ports: [{nodePort: 30080, targetPort: 80, protocol: TCP}, {nodePort: 30432, targetPort: 5432, protocol: TCP}]}}`)
		c.put("pods", "a/web-1", `{metadata: {labels: {app: web}}, spec: {nodeName: one}, status: {hostIP: 192.0.2.1}}`)
		c.put("statefulsets.apps", "a/worker", `{metadata: {`+inCompose("blog")+`}, spec: {replicas: 0,
			volumeClaimTemplates: [{metadata: {name: data}}], template: {spec: {volumes: [{persistentVolumeClaim: {claimName: shared}}]}}}}`)
		for name, metadata := range map[string]string{"data-worker-12": "", "shared": "", "shared2": "", "unused": inCompose("blog")} {
			c.put("persistentvolumeclaims", "a/"+name, `{metadata: {`+metadata+`}}`)
		}
		page := c.project("admin", "compose", "a", "blog").received()[0]
		var addresses []string
		for _, a := range page.Services[0].Addresses {
			addresses = append(addresses, a.Text+"|"+a.Url+"|"+a.Target)
		}
		equal(t, "addresses", strings.Join(addresses, " "), "https://web.example.com/app|https://web.example.com/app| "+
			"192.0.2.1:30080|http://192.0.2.1:30080|80/TCP 192.0.2.1:30432||5432/TCP")
		equal(t, "volumes", strings.ReplaceAll(describeReferences(page.Volumes...), "persistentvolumeclaims:", ""), "data-worker-12 shared unused")
		table := c.applications("admin", "")
		table.names()
		equal(t, "cell", table.rows[0].Cells[3], "web.example.com, :30080, :30432")
		services := c.table("admin", &viewv1.WatchTableRequest{Resource: "services"})
		services.names()
		equal(t, "the placeholder port", services.rows[0].Cells[3], "all")

		c.allow("user", "a", "deployments")
		page = c.project("user", "compose", "a", "blog").received()[0]
		equal(t, "services, addresses and volumes", [3]int{len(page.Services), len(page.Services[0].Addresses), len(page.Volumes)}, [3]int{1, 0, 0})
		equal(t, "an unknown project exists", c.project("user", "compose", "a", "other").received()[0].Exists, false)
	})
}
