//go:build long

package random_test

import (
	"fmt"
	"strings"

	"github.com/musterhq/muster/internal/testing/gitserver"
)

// The targets. Each has the workloads NAME-web and NAME-db.
const (
	plain     = "plain"
	kustomize = "kustomize"
	compose   = "compose"
)

// fault is what is wrong with a target's files.
type fault string

const (
	none          fault = ""
	brokenFile    fault = "broken file"
	emptyFile     fault = "empty file"
	missingImage  fault = "missing image"
	crashingImage fault = "crashing image"
	// destructive is valid, but Kubernetes would delete the PVC. Compose has no such fault, and gets a broken file.
	destructive fault = "destructive change"
)

// target is the model of one directory.
type target struct {
	name string
	// registry is the address of a server without images.
	registry string
	// version is an argument of the web pods.
	version int
	fault   fault
	// directory and file number the renames.
	directory, file int
	withoutDatabase bool
	// hasMover is set if the target declares the ConfigMap that moves between targets.
	hasMover bool
	// undone is set while an undo has made the cluster differ from the files.
	undone bool
}

func (t *target) String() string {
	return fmt.Sprintf("[%s v%d database=%t %s]", t.path(), t.version, !t.withoutDatabase, t.fault)
}

func (t *target) path() string { return fmt.Sprintf("apps/%s-%d", t.name, t.directory) }

// versioned is the name of a ConfigMap that the next version prunes.
func (t *target) versioned() string { return fmt.Sprintf("%s-v%d", t.name, t.version) }

func (t *target) image() string {
	switch t.fault {
	case missingImage:
		return t.registry + "/missing:1"
	case crashingImage:
		return "jwilder/whoami:latest" // It has no shell.
	}
	return "busybox"
}

func (t *target) files() gitserver.Files {
	name, content := fmt.Sprintf("app-%d.yaml", t.file), t.manifests()
	if t.name == compose {
		name, content = []string{"compose.yaml", "docker-compose.yml"}[t.file%2], t.project()
	}
	switch {
	case t.fault == emptyFile:
		return gitserver.Files{t.path() + "/" + name: ""}
	case t.fault == brokenFile, t.fault == destructive && t.name == compose:
		content += "\n<<<<<<< HEAD\n"
	}
	files := gitserver.Files{t.path() + "/" + name: content}
	if t.name == kustomize {
		files[t.path()+"/kustomization.yaml"] = fmt.Sprintf(kustomization, name, t.version)
	}
	return files
}

func (t *target) project() string {
	content := fmt.Sprintf(composeWeb, t.image(), t.version)
	if !t.withoutDatabase {
		content += composeDatabase
	}
	return content
}

func (t *target) manifests() string {
	documents := []string{
		fmt.Sprintf(web, t.name, t.image(), t.version, t.name != kustomize),
		fmt.Sprintf(configMap, t.versioned(), "versioned"),
	}
	if t.name == plain {
		documents = append(documents, autoscaler)
	}
	if t.hasMover {
		documents = append(documents, fmt.Sprintf(configMap, "mover", "mover"))
	}
	if !t.withoutDatabase || t.fault == destructive {
		documents = append(documents, t.database())
	}
	return strings.Join(documents, "---\n")
}

func (t *target) database() string {
	replicas, owners := 1, ""
	if t.fault == destructive {
		replicas, owners = 0, "  ownerReferences: [{apiVersion: v1, kind: ConfigMap, name: gone, uid: 5d1f2f0e-0000-4000-8000-000000000000}]"
	}
	if t.name == kustomize {
		return fmt.Sprintf(statefulSet, replicas)
	}
	return fmt.Sprintf(claimWithDeployment, owners)
}

const web = `apiVersion: apps/v1
kind: Deployment
metadata:
  name: %[1]s-web
  annotations: {muster.io/rollout: rolling, muster.io/rollout-observe: 3s}
spec:
  replicas: 1
  selector: {matchLabels: {app.kubernetes.io/name: %[1]s-web}}
  template:
    metadata: {labels: {app.kubernetes.io/name: %[1]s-web}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: web
        image: %[2]s
        command: [sh, -c, sleep 100000, version-%[3]d]
        envFrom: [{configMapRef: {name: generated, optional: %[4]t}}]
        resources: {requests: {cpu: 50m}}
`

const autoscaler = `apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: plain-web}
spec: {minReplicas: 2, maxReplicas: 3, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: plain-web}}
`

const configMap = `apiVersion: v1
kind: ConfigMap
metadata: {name: %s, labels: {role: %s}}
`

const claimWithDeployment = `apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: plain-data
%s
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: plain-db}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app.kubernetes.io/name: plain-db}}
  template:
    metadata: {labels: {app.kubernetes.io/name: plain-db}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: db, image: busybox, command: [sleep, "100000"], volumeMounts: [{name: data, mountPath: /data}]}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: plain-data}}]
`

const statefulSet = `apiVersion: apps/v1
kind: StatefulSet
metadata: {name: kustomize-db}
spec:
  replicas: %d
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete, whenScaled: Delete}
  selector: {matchLabels: {app.kubernetes.io/name: kustomize-db}}
  template:
    metadata: {labels: {app.kubernetes.io/name: kustomize-db}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: db, image: busybox, command: [sleep, "100000"], volumeMounts: [{name: data, mountPath: /data}]}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
`

const kustomization = `resources: [%s]
configMapGenerator: [{name: generated, literals: [VERSION=%d]}]
`

const composeWeb = `name: my_project
services:
  compose-web:
    image: %s
    entrypoint: [sh, -c, sleep 100000, version-%d]
    restart: always
    stop_grace_period: 1s
`

const composeDatabase = `  compose-db:
    image: busybox
    command: [sleep, "100000"]
    restart: always
    stop_grace_period: 1s
    volumes: [data:/data]
volumes:
  data: {}
`
