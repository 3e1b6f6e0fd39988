//go:build long

package released_test

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/testing/gitserver"
)

const password = "correct-horse"

// composeFile has a project whose service web has a version. Each start of db adds a line to its volume.
const composeFile = `name: %s
x-service: &service
  image: busybox:latest
  restart: always
  stop_grace_period: 0s
volumes: {data: {}}
services:
  web:
    <<: *service
    command: [sleep, "100000"]
    environment: {VERSION: "%s", PASSWORD: "${PASSWORD}"}
  db:
    <<: *service
    command: [sh, -c, "echo started >>/data/log; exec sleep 100000"]
    environment: {PASSWORD: "${PASSWORD}"}
    volumes: ["data:/data"]
`

// composeTasks are additional services of composeFile. migrate becomes a Job, and seed a Deployment.
const composeTasks = `  migrate:
    image: busybox:latest
    command: [sh, -c, "echo migrated >>/data/log"]
    environment: {VERSION: "%s", PASSWORD: "${PASSWORD}"}
    volumes: ["data:/data"]
    restart: "no"
  seed:
    image: busybox:latest
    command: [sh, -c, "echo seeded >>/data/log"]
    environment: {VERSION: "%[1]s", PASSWORD: "${PASSWORD}"}
    volumes: ["data:/data"]
`

const deploymentManifest = `---
apiVersion: apps/v1
kind: Deployment
metadata: {name: %[1]s}
spec:
  selector: {matchLabels: {app.kubernetes.io/name: %[1]s}}
  template:
    metadata: {labels: {app.kubernetes.io/name: %[1]s}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: main
        image: busybox:latest
        command: [sleep, "100000"]
        env: [{name: VERSION, value: "%[2]s"}]
        envFrom: [{secretRef: {name: password}}]
`

func manifests(version string) string {
	secret := "{apiVersion: v1, kind: Secret, metadata: {name: password}, stringData: {PASSWORD: " + password + "}}\n"
	return "---\n" + secret + fmt.Sprintf(deploymentManifest, "api", version) + fmt.Sprintf(deploymentManifest, "store", "constant")
}

// application has a frontend that changes with each version, and a backend that never changes.
type application struct {
	namespace, name   string
	frontend, backend string
}

func (a application) file() string { return a.namespace + ".yaml" }

func (a application) arguments() string { return "application/" + a.name + " -n " + a.namespace }

// exec returns the command that runs a script in a service.
func (a application) exec(service, script string) string {
	return fmt.Sprintf("kubectl exec -n %s deployment/%s -- sh -c '%s'", a.namespace, service, script)
}

// applications are one application of each client. stack and manifests are the targets of a Git source.
type applications struct {
	project, pasted, inventory, stack, manifests application

	cluster    *applicationCluster
	source     string
	repository *gitserver.Repository
	isAdded    bool
}

func (c *applicationCluster) newApplications(prefix string) *applications {
	source := prefix + "-git"
	repository := c.git.Repository(source)
	a := &applications{
		project:    application{prefix + "-cli", prefix + "-cli", "web", "db"},
		pasted:     application{prefix + "-pasted", prefix + "-pasted", "web", "db"},
		inventory:  application{prefix + "-applied", "shop", "api", "store"},
		stack:      application{source, "stack", "web", "db"},
		manifests:  application{source, gitstatus.InventoryName(source, repository.GitURL(), "plain"), "api", "store"},
		cluster:    c,
		source:     source,
		repository: repository,
	}
	c.run("kubectl create namespace " + a.inventory.namespace)
	return a
}

func (a *applications) all() []application {
	return []application{a.project, a.pasted, a.inventory, a.stack, a.manifests}
}

// deploy deploys a version with each client. The dashboard and the runner have the cluster's binary.
func (a *applications) deploy(binary, version string) {
	a.cluster.Helper()
	a.up(binary, version)
	a.paste(version)
	a.apply(binary, version)
	a.push(binary, version)
}

func (a *applications) up(binary, version string) {
	c := a.cluster
	c.Helper()
	c.write(a.project.file(), fmt.Sprintf(composeFile, a.project.name, version))
	c.run(fmt.Sprintf("%s compose -f %s up --wait", binary, a.project.file()))
}

func (a *applications) apply(binary, version string) {
	c := a.cluster
	c.Helper()
	c.write(a.inventory.file(), manifests(version))
	c.run(fmt.Sprintf("%s apply --wait --prune %s -n %s -f %s", binary, a.inventory.name, a.inventory.namespace, a.inventory.file()))
}

// paste submits the dashboard's form.
func (a *applications) paste(version string) {
	c := a.cluster
	c.Helper()
	input := map[string]string{"file": fmt.Sprintf(composeFile, a.pasted.name, version), "envFile": "PASSWORD=" + password}
	request, err := json.Marshal(map[string]any{"input": input})
	harness.Must(c, err)
	c.write("request.json", string(request))
	response := c.run(`curl -sSk -H "Authorization: Bearer $TOKEN" -H 'Content-Type: application/json' -d @request.json ` +
		"https://" + c.cluster.Member(c, "server1").IP + ":6443/muster/rpc/muster.project.v1.ProjectService/DeployCompose")
	if !strings.Contains(response, `"deployed"`) {
		c.Fatalf("project %s was not deployed:\n%s", a.pasted.name, response)
	}
}

// push commits a version, and waits until the source has deployed it.
func (a *applications) push(binary, version string) {
	c := a.cluster
	c.Helper()
	a.repository.Commit("version "+version, gitserver.Files{
		"stack/compose.yaml":   fmt.Sprintf(composeFile, a.stack.name, version) + fmt.Sprintf(composeTasks, version),
		"plain/manifests.yaml": manifests(version),
	})
	if a.isAdded {
		c.run(binary + " git sync " + a.source)
		return
	}
	c.run(fmt.Sprintf("%s git add %s %s --path stack --path plain --env-file .env --wait", binary, a.source, a.repository.GitURL()))
	a.isAdded = true
}

func (c *applicationCluster) write(name, content string) {
	c.Helper()
	harness.WriteFile(c, filepath.Join(c.shell.Dir, name), content)
}
