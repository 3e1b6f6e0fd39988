//go:build long

package sim_test

// application is a working site in the namespace NS. Its pods listen on the address in the variable LISTEN.
const application = `
{apiVersion: v1, kind: Namespace, metadata: {name: NS, labels: {tier: a}}}
---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {namespace: NS, name: viewer},
 roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}, subjects: [{kind: User, name: NS}]}
---
{apiVersion: v1, kind: Secret, metadata: {namespace: NS, name: db}, stringData: {url: x}}
---
{apiVersion: v1, kind: Secret, metadata: {namespace: NS, name: tls}, type: kubernetes.io/tls, data: VALID}
---
{apiVersion: v1, kind: ConfigMap, metadata: {namespace: NS, name: settings}, data: {mode: x}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {namespace: NS, name: web}, spec: {replicas: 1, strategy: {type: Recreate},
 selector: {matchLabels: {app: web}}, template: {metadata: {labels: {app: web}}, spec: {
  terminationGracePeriodSeconds: 1, serviceAccountName: default, automountServiceAccountToken: false,
  containers: [{name: app, image: "whoami:1", command: [serve], ports: [{name: http, containerPort: 8080}],
   resources: {requests: {cpu: 1m}},
   env: [{name: LISTEN, value: "0.0.0.0:8080"}, {name: URL, valueFrom: {secretKeyRef: {name: db, key: url}}},
    {name: MODE, valueFrom: {configMapKeyRef: {name: settings, key: mode}}}]}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {namespace: NS, name: web}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}}
---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {namespace: NS, name: site}, spec: {ingressClassName: muster,
 tls: [{secretName: tls}], rules: [{host: NS.test, http: {paths: [{path: /, pathType: Prefix,
  backend: {service: {name: web, port: {number: 80}}}}]}}]}}`

// breakage is a mistake in an application. The repair applies the original again, and deletes the extra objects.
type breakage struct {
	// edits are pairs of a text in the application and its replacement.
	edits []string
	extra string
	// fault is the reason for which the proxies fail all requests.
	fault string
	// cause is the only problem's, and says is a part of its text or log.
	cause, says string
	// sparesIngress is set if the Ingress is not affected, so that `muster explain ingress` must name no cause.
	sparesIngress bool
}

func edit(pairs ...string) []string   { return pairs }
func inPod(fields string) []string    { return edit("containers: [{", fields+", containers: [{") }
func inApp(fields string) []string    { return edit("name: app,", "name: app, "+fields+",") }
func runs(command string) []string    { return edit("[serve]", command) }
func listens(address string) []string { return edit("0.0.0.0:8080", address) }
func mounts(volume string) []string {
	return append(inPod("volumes: [{name: v, "+volume+"}]"), inApp("volumeMounts: [{name: v, mountPath: /v}]")...)
}

func object(apiVersion, kind, fields string) string {
	return "{apiVersion: " + apiVersion + ", kind: " + kind + ", metadata: {namespace: NS, name: x}, " + fields + "}"
}

func jobSpec(policy, container string) string {
	return "{template: {spec: {restartPolicy: " + policy + ", automountServiceAccountToken: false, containers: [{name: c, " + container + "}]}}}"
}

func autoscaler(target, resource string) string {
	return object("autoscaling/v2", "HorizontalPodAutoscaler", "spec: {maxReplicas: 2, scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: "+
		target+"}, metrics: [{type: Resource, resource: {name: "+resource+", target: {type: Utilization, averageUtilization: 50}}}]}")
}

func networkPolicy(ingress string) string {
	return object("networking.k8s.io/v1", "NetworkPolicy", "spec: {podSelector: {}, policyTypes: [Ingress], ingress: ["+ingress+"]}")
}

const failingProbe = `{exec: {command: [exit, "1"]}}`

// restart replaces the pods, so that they meet a change around them.
var restart = edit("terminationGracePeriodSeconds: 1", "terminationGracePeriodSeconds: 2")

// breakages are by the name of their namespace.
var breakages = map[string]breakage{
	"image-tag":        {edits: edit("whoami:1", "whoami:9"), cause: "ImagePull", says: "whoami:9"},
	"image-name":       {edits: edit("whoami:1", "Who Am I"), cause: "ImagePull", says: "not a valid image name"},
	"image-never":      {edits: edit(`"whoami:1"`, "local, imagePullPolicy: Never"), cause: "ImagePull", says: "imagePullPolicy is Never"},
	"command-typo":     {edits: runs("[sevre]"), cause: "CrashLoop", says: "executable file not found"},
	"exit-code":        {edits: runs(`[exit, "3"]`), cause: "CrashLoop", says: "exited with code 3"},
	"exits-with-log":   {edits: runs("[print, usage, of, app]"), cause: "CrashLoop", says: "usage of app"},
	"exits-later":      {edits: runs(`[sleep, "40"]`), cause: "CrashLoop", says: "code 0 after 40s"},
	"exit-not-probe":   {edits: runs(`[sleep, "15"], startupProbe: {failureThreshold: 99, exec: {command: [exit, "1"]}}`), cause: "CrashLoop"},
	"memory-limit":     {edits: append(runs("[eat-memory]"), "requests: {cpu: 1m}", "limits: {memory: 8Mi}"), cause: "OutOfMemory", says: "8Mi"},
	"liveness":         {edits: inApp("livenessProbe: " + failingProbe), cause: "ProbeFailed", says: "liveness probe"},
	"startup":          {edits: inApp("startupProbe: " + failingProbe), cause: "ProbeFailed", says: "startup probe"},
	"readiness":        {edits: inApp("readinessProbe: " + failingProbe), cause: "NotReady", says: "readiness probe"},
	"readiness-gate":   {edits: inPod("readinessGates: [{conditionType: a.test/b}]"), cause: "NotReady", says: "a.test/b"},
	"post-start":       {edits: inApp("lifecycle: {postStart: " + failingProbe + "}"), cause: "HookFailed", says: "postStart"},
	"init-fails":       {edits: inPod(`initContainers: [{name: migrate, image: busybox, command: [exit, "1"]}]`), cause: "CrashLoop", says: "migrate"},
	"run-as-non-root":  {edits: inApp("securityContext: {runAsNonRoot: true}"), cause: "InvalidConfig", says: "runAsNonRoot"},
	"secret-name":      {edits: edit("{name: db, key", "{name: database, key"), cause: "MissingSecret", says: "database"},
	"secret-key":       {edits: edit("key: url", "key: uri"), cause: "MissingKey", says: "has no key uri"},
	"configmap-name":   {edits: edit("{name: settings, key", "{name: config, key"), cause: "MissingConfigMap", says: "config"},
	"configmap-key":    {edits: append(edit("data: {mode: x}", "data: {Mode: x}"), restart...), cause: "MissingKey", says: "has no key mode"},
	"secret-volume":    {edits: mounts("secret: {secretName: keys}"), cause: "MissingSecret", says: "keys"},
	"volume-key":       {edits: mounts("configMap: {name: settings, items: [{key: a, path: a}]}"), cause: "MissingKey", says: "has no key a"},
	"host-path":        {edits: mounts("hostPath: {path: /does/not/exist, type: Directory}"), cause: "MountFailed", says: "/does/not/exist"},
	"claim-name":       {edits: mounts("persistentVolumeClaim: {claimName: data}"), cause: "MissingPVC", says: "data"},
	"node-selector":    {edits: inPod("nodeSelector: {disk: ssd}"), cause: "Unschedulable", says: "disk=ssd"},
	"memory-request":   {edits: edit("cpu: 1m", "memory: 500Ti"), cause: "Unschedulable", says: "500Ti"},
	"gpu":              {edits: edit("requests: {cpu: 1m}", "limits: {a.test/gpu: 1}"), cause: "Unschedulable", says: "a.test/gpu"},
	"host-port":        {edits: edit("replicas: 1", "replicas: 4", "8080}],", "8080, hostPort: 8080}],"), cause: "Unschedulable", says: "hostPort", sparesIngress: true},
	"service-account":  {edits: edit("serviceAccountName: default", "serviceAccountName: robot"), cause: "MissingServiceAccount", says: "robot"},
	"priority-class":   {edits: inPod("priorityClassName: high"), cause: "PodsRejected", says: "PriorityClass with name high"},
	"runtime-class":    {edits: inPod("runtimeClassName: kata"), cause: "PodsRejected", says: "kata"},
	"pod-security":     {edits: append(edit("tier: a", "pod-security.kubernetes.io/enforce: restricted"), restart...), cause: "PodsRejected", says: "PodSecurity"},
	"quota":            {edits: restart, extra: object("v1", "ResourceQuota", "spec: {hard: {pods: 0}}"), cause: "QuotaExceeded", says: "pods=0"},
	"quota-needs":      {edits: restart, extra: object("v1", "ResourceQuota", "spec: {hard: {limits.memory: 1Gi}}"), cause: "PodsRejected", says: "limits.memory"},
	"limit-range":      {edits: restart, extra: object("v1", "LimitRange", "spec: {limits: [{type: Container, min: {cpu: 2m}}]}"), cause: "PodsRejected", says: "minimum cpu"},
	"service-selector": {edits: edit("selector: {app: web}", "selector: {app: webb}"), fault: "no_endpoint", cause: "NoMatchingPods", says: "app=webb"},
	"target-port":      {edits: edit("targetPort: 8080", "targetPort: 3000"), fault: "unreachable", cause: "WrongPort", says: "listens on port 8080"},
	"target-port-name": {edits: edit("targetPort: 8080", "targetPort: www"), cause: "WrongPort", says: "named www"},
	"internal-port":    {extra: object("v1", "Service", "spec: {selector: {app: web}, ports: [{port: 80}]}"), cause: "WrongPort", says: "not on port 80", sparesIngress: true},
	"service-protocol": {edits: edit("{port: 80,", "{protocol: UDP, port: 80,"), cause: "WrongPort", says: "80 for UDP"},
	"localhost":        {edits: listens("127.0.0.1:8080"), cause: "NotListening", says: "only on 127.0.0.1:8080"},
	"application-port": {edits: listens("0.0.0.0:3000"), cause: "WrongPort", says: "listens on port 3000"},
	"no-server":        {edits: listens("none"), fault: "unreachable", cause: "NotListening", says: "no process"},
	"backend-name":     {edits: edit("service: {name: web", "service: {name: www"), cause: "MissingService", says: "www"},
	"backend-port":     {edits: edit("number: 80", "number: 8080"), cause: "WrongPort", says: "has no port 8080"},
	"ingress-class":    {edits: edit("ingressClassName: muster", "ingressClassName: typo"), cause: "RouteRejected", says: "typo"},
	"policy-denies":    {extra: networkPolicy(""), fault: "timeout", cause: "NetworkPolicyDenies", says: "ingress proxies"},
	"policy-port":      {extra: networkPolicy("{ports: [{port: 80}]}"), fault: "timeout", cause: "NetworkPolicyDenies", says: "port 8080"},
	"status-500":       {fault: "backend", cause: "RouteErrors", says: "5xx"},
	"timeouts":         {fault: "timeout", cause: "RouteErrors", says: "timed out"},
	"tls-name":         {edits: edit("secretName: tls", "secretName: cert"), cause: "CertificateFailed", says: "does not exist"},
	"tls-expired":      {edits: edit("VALID", "EXPIRED"), cause: "CertificateExpiring", says: "has expired"},
	"tls-expiring":     {edits: edit("VALID", "EXPIRING"), cause: "CertificateExpiring", says: "expires soon"},
	"tls-host":         {edits: edit("host: NS.test", "host: NS.example"), cause: "CertificateFailed", says: "not valid for"},
	"hpa-no-request":   {extra: autoscaler("web", "memory"), cause: "CannotScale", says: "missing request for memory", sparesIngress: true},
	"hpa-target":       {extra: autoscaler("www", "cpu"), cause: "CannotScale", says: "www", sparesIngress: true},
	"storage-class": {
		edits: mounts("persistentVolumeClaim: {claimName: x}"), cause: "MissingStorageClass", says: "fast",
		extra: object("v1", "PersistentVolumeClaim", "spec: {storageClassName: fast, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}"),
	},
	"job-fails": {
		extra: object("batch/v1", "Job", "spec: "+jobSpec("OnFailure", `image: busybox, command: [exit, "5"]`)), cause: "JobFailing", says: "code 5", sparesIngress: true,
	},
	"cronjob-fails": {
		extra: object("batch/v1", "CronJob", `spec: {schedule: "* * * * *", jobTemplate: {spec: `+jobSpec("Never", `image: busybox, command: [exit, "6"]`)+"}}"),
		cause: "JobFailing", says: "code 6", sparesIngress: true,
	},
	"cronjob-hangs": {
		extra: object("batch/v1", "CronJob", `spec: {schedule: "@every 10s", concurrencyPolicy: Forbid, jobTemplate: {spec: `+
			jobSpec("Never", `image: busybox, command: [sleep, "9999"]`)+"}}"),
		cause: "CronJobNotRunning", says: "does not finish", sparesIngress: true,
	},
	"job-held-open": {
		extra: object("batch/v1", "Job", "spec: "+
			jobSpec("Never", `image: busybox, command: [exit, "0"]}, {name: proxy, image: busybox, command: [sleep, "9999"]`)),
		cause: "JobStuck", says: "container proxy keeps running", sparesIngress: true,
	},
	"post-start-hangs": {
		edits: inApp(`lifecycle: {postStart: {exec: {command: [sleep, "9999"]}}}`), cause: "HookFailed", says: "has not returned",
	},
	"memory-unit": {
		edits: append(runs("[eat-memory]"), "requests: {cpu: 1m}", "limits: {memory: 512m}"), cause: "InvalidConfig", says: "thousandths of a byte",
	},
	"cronjob-image": {
		extra: object("batch/v1", "CronJob", `spec: {schedule: "* * * * *", jobTemplate: {spec: `+jobSpec("Never", "image: report")+"}}"),
		cause: "ImagePull", says: "report", sparesIngress: true,
	},
}
