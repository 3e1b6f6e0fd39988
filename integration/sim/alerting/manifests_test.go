package alerting_test

import (
	"cmp"
	"fmt"
	"time"
)

const (
	namespaceManifest = `{apiVersion: v1, kind: Namespace, metadata: {name: NAMESPACE}}`
	secretManifest    = `{apiVersion: v1, kind: Secret, metadata: {namespace: NAMESPACE, name: database}, stringData: {url: x}}`
)

// workload is a Deployment or a StatefulSet. Its Service and its Ingress have the same name.
type workload struct {
	kind, name        string
	replicas, version int
	routed            bool
	// needsSecret makes the containers depend on secretManifest.
	needsSecret bool
	// These are additional YAML fields, each followed by a comma.
	annotations, podAnnotations, spec, container, env string
}

func (w workload) manifests() []string {
	secret := ""
	if w.needsSecret {
		secret = `{name: URL, valueFrom: {secretKeyRef: {name: database, key: url}}}`
	}
	all := []string{
		fmt.Sprintf(`{apiVersion: apps/v1, kind: %[1]s, metadata: {namespace: NAMESPACE, name: %[2]s, annotations: {%[3]s}},
 spec: {%[4]s replicas: %[5]d, selector: {matchLabels: {app: %[2]s}}, template: {
  metadata: {labels: {app: %[2]s}, annotations: {%[6]s}},
  spec: {automountServiceAccountToken: false, containers: [{%[7]s name: c, image: "whoami:1", command: [serve],
   ports: [{containerPort: 8000}], env: [{name: APP, value: %[2]s}, {name: VERSION, value: "%[8]d"}, %[10]s %[9]s],
   readinessProbe: {exec: {command: [probe, %[2]s]}, initialDelaySeconds: 5, periodSeconds: 5, failureThreshold: 1}}]}}}}`,
			cmp.Or(w.kind, "Deployment"), w.name, w.annotations, w.spec, w.replicas, w.podAnnotations, w.container, w.version, secret, w.env),
		fmt.Sprintf(`{apiVersion: v1, kind: Service, metadata: {namespace: NAMESPACE, name: %[1]s},
 spec: {selector: {app: %[1]s}, ports: [{port: 8000}]}}`, w.name),
	}
	if w.routed {
		all = append(all, fmt.Sprintf(`{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {namespace: NAMESPACE, name: %[1]s},
 spec: {rules: [{host: %[1]s.test, http: {paths: [{path: /, pathType: Prefix,
  backend: {service: {name: %[1]s, port: {number: 8000}}}}]}}]}}`, w.name))
	}
	return all
}

type cronJob struct {
	name, schedule, policy string
	takes                  time.Duration
	retries                int
}

func (j cronJob) manifest() string {
	return fmt.Sprintf(`{apiVersion: batch/v1, kind: CronJob, metadata: {namespace: NAMESPACE, name: %[1]s},
 spec: {schedule: %[2]q, concurrencyPolicy: %[3]s, jobTemplate: {spec: {backoffLimit: %[4]d, template: {spec: {
  restartPolicy: Never, automountServiceAccountToken: false, terminationGracePeriodSeconds: 1,
  containers: [{name: c, image: busybox, imagePullPolicy: IfNotPresent, command: [sleep, "%[5]d"],
   env: [{name: APP, value: %[1]s}]}]}}}}}}`,
		j.name, j.schedule, j.policy, j.retries, int(j.takes.Seconds()))
}
