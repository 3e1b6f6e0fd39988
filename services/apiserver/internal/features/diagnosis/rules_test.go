package diagnosis_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/musterhq/muster/internal/model/warning"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

type list = []string

// rules has objects and their problems, by the name of the case.
type rules map[string]struct{ objects, want list }

func (cases rules) run(t *testing.T) {
	for name, c := range cases {
		t.Run(name, func(t *testing.T) { expect(t, new(diagnosis.Finder).Find(parse(t, c.objects...), nil, now), c.want...) })
	}
}

func TestContainers(t *testing.T) {
	web := func(status string, more ...string) list {
		return append(list{pod("web-1", "", onNode, status)}, more...)
	}
	rules{
		"healthy": {web(ready, service("web", "app: web"), ingress("web", 80), node("n1", nodeUp)), nil},
		"crash loop with its Service and route": {web(crashed("exitCode: 3"), pod("web-2", "", onNode, crashed("exitCode: 3")), service("web", "app: web"), ingress("web", 80)),
			list{"FAILING CrashLoop deployments.apps/web [Ingress/site Service/web Pod/web-1 Pod/web-2] | web keeps crashing | " +
				"Container app exited with code 3 after 5s, and has been restarted 12 times. Ingress site responds with 503. | muster logs web-1 -n shop -c app --tail 50"}},
		"one pod of two crashes": {web(crashed("exitCode: 1"), pod("web-2", "", onNode, ready), service("web", "app: web")), list{"DEGRADED CrashLoop deployments.apps/web [Pod/web-1]"}},
		"briefly runs":           {web(restarted("@3s", "exitCode: 1"), service("web", "app: web")), list{"FAILING CrashLoop deployments.apps/web [Service/web Pod/web-1]"}},
		"has recovered":          {web(restarted("@2m", "exitCode: 1")), nil},
		"restarted by a reboot":  {web(restarted("@3s", "exitCode: 255, reason: Unknown")), nil},
		"first exit":             {web(`phase: Running, containerStatuses: [{name: app, state: {terminated: {exitCode: 1}}}]`), nil},
		"exits successfully":     {web(crashed("exitCode: 0")), list{"FAILING CrashLoop … web keeps exiting"}},
		"cannot be executed":     {web(crashed("exitCode: 128, reason: StartError, message: no such file")), list{"FAILING CrashLoop … could not start: no such file. | kubectl edit deployment/web -n shop"}},
		"out of memory":          {web(crashed("exitCode: 137, reason: OOMKilled")), list{"FAILING OutOfMemory … lack of memory, with a memory limit of 64Mi"}},
		"was out of memory":      {web(restarted("@4m", "exitCode: 137, reason: OOMKilled"), service("web", "app: web")), list{"DEGRADED OutOfMemory deployments.apps/web [Pod/web-1]"}},
		"liveness probe": {web(crashed("exitCode: 137"), event("Pod", "web-1", "Unhealthy", "Liveness probe failed: status 500"),
			event("Pod", "web-1", "Killing", "Container app failed liveness probe, will be restarted")), list{"FAILING ProbeFailed … liveness probe … fails: status 500."}},
		"exits while a probe fails":       {web(crashed("exitCode: 2"), event("Pod", "web-1", "Unhealthy", "Startup probe failed: x")), list{"FAILING CrashLoop … code 2"}},
		"a probe stops another container": {web(crashed("exitCode: 137"), event("Pod", "web-1", "Killing", "Container side failed liveness probe")), list{"FAILING CrashLoop"}},
		"a probe stopped an earlier run": {web(crashed("exitCode: 2"), strings.Replace(event("Pod", "web-1", "Killing", "Container app failed liveness probe"), "@5s", "@2m", 1)),
			list{"FAILING CrashLoop"}},
		"readiness probe": {web(unready("@5m"), event("Pod", "web-1", "Unhealthy", "Readiness probe failed: status 404")), list{"FAILING NotReady … fails its readiness probe: status 404."}},
		"becoming ready":  {web(unready("@30s"), service("web", "app: web"), ingress("web", 80)), nil},
		"readiness gate":  {web(`phase: Running, conditions: [{type: Ready, status: "False", message: gate x is unset}]`), list{"FAILING NotReady … gate x is unset."}},
		"missing image":   {web(waiting("ImagePullBackOff", `Back-off pulling image: ErrImagePull: shop/app:2: not found`)), list{"FAILING ImagePull … Image shop/app:2 does not exist in its registry."}},
		"registry without TLS": {web(waiting("ErrImagePull", "not found; a.io: tls: first record does not look like a TLS handshake")),
			list{"FAILING ImagePull … does not use TLS"}},
		"registry fails":       {web(waiting("ErrImagePull", "not found; a.io: 503 Service Unavailable")), list{"FAILING ImagePull … failed: a.io: 503"}},
		"private image":        {web(waiting("ErrImagePull", "401 Unauthorized")), list{"FAILING ImagePull … denied access"}},
		"unreachable registry": {web(waiting("ErrImagePull", "Head x: dial tcp 10.0.0.1:443: i/o timeout")), list{"FAILING ImagePull … shop/app:2: i/o timeout."}},
		"unknown registry":     {web(waiting("ErrImagePull", "Head x: dial tcp: lookup a.io on 10.0.0.1:53: no such host")), list{"FAILING ImagePull … cannot resolve a.io,"}},
		"rate limit":           {web(waiting("ErrImagePull", "429 Too Many Requests")), list{"FAILING ImagePull … has rate-limited node n1."}},
		"other architecture":   {web(waiting("ErrImagePull", "no match for platform in manifest: not found")), list{"FAILING ImagePull … not built for the architecture"}},
		"missing pull Secret":  {list{pod("web-1", "", onNode+"imagePullSecrets: [{name: login}],", waiting("ErrImagePull", "401 Unauthorized"))}, list{"FAILING ImagePull … Secret login in imagePullSecrets does not exist."}},
		"probe of a closed port": {web(unready("@5m")+", podIP: 10.0.0.1", event("Pod", "web-1", "Unhealthy", `Readiness probe failed: Get "x": dial tcp 10.0.0.1:3000: connect: connection refused`)),
			list{"FAILING NotReady … probe: nothing listens on port 3000 of the pod's IP address. The pod declares 8080 (http)."}},
		"first pull fails":         {list{pod("web-1", young, onNode, waiting("ErrImagePull", "timeout"))}, nil},
		"invalid configuration":    {web(waiting("CreateContainerConfigError", "image will run as root")), list{"FAILING InvalidConfig … image will run as root."}},
		"missing key":              {web(waiting("CreateContainerConfigError", "couldn't find key url in Secret shop/db")), list{"FAILING MissingKey … Secret db has no key url | … | kubectl edit secret/db -n shop"}},
		"missing key of a volume":  {list{pod("web-1", "", mounts, "phase: Pending"), event("Pod", "web-1", "FailedMount", "configmap references non-existent config key: a.conf")}, list{"FAILING MissingKey … ConfigMap settings has no key a.conf"}},
		"missing ConfigMap volume": {web("phase: Pending", event("Pod", "web-1", "FailedMount", `SetUp failed for volume "v" : configmap "settings" not found`)), list{"FAILING MissingConfigMap … ConfigMap settings is missing"}},
		"two workloads lack one Secret": {web(waiting("CreateContainerConfigError", `secret "db" not found`), pod("api-1", "", onNode, waiting("CreateContainerConfigError", `secret "db" not found`))),
			list{"FAILING MissingSecret deployments.apps/api [Deployment/web Pod/api-1 Pod/web-1] | Secret db is missing"}},
		"mount fails":                    {web("phase: Pending", event("Pod", "web-1", "FailedMount", "mount.nfs: timed out")), list{"FAILING MountFailed … mount.nfs: timed out."}},
		"mount fails after a restore":    {web("phase: Running, containerStatuses: [{name: app, state: {waiting: {reason: ContainerCreating}}}]", event("Pod", "web-1", "FailedMount", "x")), list{"FAILING MountFailed"}},
		"mount fails in a ready sandbox": {web(`phase: Pending, conditions: [{type: PodReadyToStartContainers, status: "True"}]`, event("Pod", "web-1", "FailedMount", "x")), list{"FAILING MountFailed"}},
		"pulls after a failed mount": {list{pod("web-1", "creationTimestamp: @6m,", onNode, "phase: Pending"), event("Pod", "web-1", "FailedMount", "x"),
			"v1 Event shop/web-1.2 type: Normal, involvedObject: {kind: Pod, name: web-1}, reason: Pulling, lastTimestamp: @1s"}, nil},
		"sandbox fails": {web("phase: Pending", event("Pod", "web-1", "FailedCreatePodSandBox", "no IP left")), list{"FAILING SandboxFailed … No IP left."}},
		"starting":      {list{pod("web-1", "creationTimestamp: @3m,", onNode, waiting("ContainerCreating", ""))}, nil},
		"never starts":  {web(waiting("ContainerCreating", "")), list{"FAILING SlowStart"}},
		"init container crashes": {list{pod("web-1", "", onNode+"initContainers: [{name: migrate}],", `phase: Pending, initContainerStatuses: [{name: migrate, restartCount: 3, state: {terminated: {exitCode: 127}}}]`)},
			list{"FAILING CrashLoop … Init container migrate exited with code 127 (command not found)"}},
		"init container hangs": {web(`phase: Pending, initContainerStatuses: [{name: wait, state: {running: {startedAt: @20m}}}]`), list{"FAILING InitStuck … -c wait"}},
		"evicted":              {list{pod("web-1", "creationTimestamp: @2m,", onNode, "phase: Failed, reason: Evicted, message: too much data")}, list{"DEGRADED Evicted … too much data."}},
		"evicted long ago":     {web("phase: Failed, reason: Evicted"), nil},
		"bare pod fails":       {list{`v1 Pod shop/p status: {phase: Failed, containerStatuses: [{name: c, state: {terminated: {exitCode: 2}}}]}`}, list{"DEGRADED PodFailed pods/p [] … code 2"}},
		"terminating":          {list{pod("web-1", "deletionTimestamp: @5s,", onNode, crashed("exitCode: 1"))}, nil},
		"finalizer of a pod":   {list{pod("web-1", "deletionTimestamp: @5m, finalizers: [a.io/b],", onNode, ready)}, list{"DEGRADED StuckTerminating … finalizer a.io/b."}},
		"pod does not stop":    {list{pod("web-1", "deletionTimestamp: @5m,", onNode, ready)}, list{"DEGRADED StuckTerminating … node n1 has not confirmed"}},
	}.run(t)
}

func TestRollouts(t *testing.T) {
	const revision = "annotations: {deployment.kubernetes.io/revision: "
	set := func(hash, meta, image string) string {
		return `apps/v1 ReplicaSet shop/web-` + hash + ` meta: {ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: web, uid: d, controller: true}], ` + meta + `},
			spec: {template: {metadata: {labels: {pod-template-hash: ` + hash + `}}, spec: {containers: [{name: app, image: ` + image + `}]}}}`
	}
	rollout := func(meta, image string, more ...string) list {
		return append(list{`apps/v1 Deployment shop/web meta: {uid: d, ` + revision + `"3"}}`, set("g", revision+`"2"}`, "v1"), set("h", meta, image),
			pod("web-1", "", onNode, crashed("exitCode: 1"))}, more...)
	}
	old := func(status string) string {
		return strings.NewReplacer("hash: h", "hash: g", "web-h", "web-g").Replace(pod("web-2", "", onNode, status))
	}
	const third, silent = revision + `"3"}`, "FAILING CrashLoop … 12 times. |"
	var others list
	for i := range 100 {
		others = append(others, "apps/v1 ReplicaSet shop/web-worker-"+strings.Repeat("a", i+1)+" spec: {}")
	}
	rules{
		"a longer name exists":   {rollout(third, "v2", others...), list{"FAILING CrashLoop … Revision 3"}},
		"new image":              {rollout(third, "v2"), list{"FAILING CrashLoop … Revision 3, which changed the image from v1 to v2, has failed since its rollout. |"}},
		"old pods run":           {rollout(third, "v2", old(ready)), list{"DEGRADED CrashLoop … rollout. Revision 2 still runs."}},
		"old pods fail too":      {rollout(third, "v2", old(unready("@5m"))), list{silent, "FAILING NotReady"}},
		"only restarted":         {rollout(third, "v1"), list{silent}},
		"worked for a while":     {rollout(third+", creationTimestamp: @9h", "v2"), list{silent}},
		"is a rollback":          {rollout(revision+`"3", deployment.kubernetes.io/revision-history: "1"}`, "v2"), list{silent}},
		"is not the last change": {rollout(revision+`"1"}`, "v2"), list{silent}},
	}.run(t)

	source := parse(t, rollout(third, "v2")...)
	expect(t, find(source), "FAILING CrashLoop … | kubectl rollout undo deployment/web -n shop --to-revision 2")
	source.denied = list{"replicasets.apps"}
	expect(t, new(diagnosis.Finder).Find(source, nil, now), silent)

	project := func(annotations, first, second string) *cluster {
		record := fmt.Sprintf(`{"format": 1, "revisions": [{"number": 6, "outcome": %q}, {"number": 7, "outcome": %q}]}`, first, second)
		objects := rollout(annotations, "v2", `v1 ConfigMap shop/muster-application.compose.blog data: {record.json: '`+record+`'}`)
		objects[0] = strings.Replace(objects[0], "uid: d,", "uid: d, labels: {app.kubernetes.io/managed-by: muster-compose, app.kubernetes.io/part-of: blog},", 1)
		return parse(t, objects...)
	}
	const undo, early = "… | muster undo application/blog -n shop --to-revision 6", third + ", creationTimestamp: @9h"
	expect(t, find(project(third, "Succeeded", "Succeeded")), undo)
	expect(t, find(project(early, "Succeeded", "Failed")), undo)
	expect(t, find(project(early, "Succeeded", "Succeeded")), "… | muster logs")
	expect(t, find(project(third, "Failed", "Failed")), "… | muster logs")
	edited := project(third, "Succeeded", "Succeeded")
	edited.drift = []diagnosis.Drift{{Differences: []diagnosis.Difference{difference("Deployment", "deployments.apps", "web", false)}}}
	if command := find(edited).GetProblems()[0].GetCommand(); !strings.HasPrefix(command, "kubectl rollout undo") {
		t.Errorf("after a manual edit, the command is %q, want the rollback of the Deployment", command)
	}
}

func TestNumericTargetPorts(t *testing.T) {
	const declares, probed = "ports: [{containerPort: 3000}]", ", readinessProbe: {httpGet: {port: 3000}}"
	app := func(container string) string { return pod("web-1", "", onNode+"containers: [{"+container+"}],", ready) }
	routed := func(container string) list {
		return list{app(container), service("web", "app: web"), ingress("web", 80)}
	}
	const defaulted = "v1 Service shop/web spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, targetPort: 80}]}"
	rules{
		"confirmed by a probe": {routed(declares + probed), list{"DEGRADED WrongPort services/web [Ingress/site] | Service web probably targets the wrong port | " +
			"The Service forwards port 80 to port 8080, but its pods declare only 3000. If nothing listens on the target port, Ingress site responds with 502."}},
		"targetPort was omitted":   {list{app(declares), defaulted}, list{"DEGRADED WrongPort"}},
		"80 is not 8080":           {list{app(declares + `, args: ["8080"]`), defaulted}, list{"DEGRADED WrongPort"}},
		"unconfirmed":              {routed(declares), nil},
		"no external traffic":      {routed(declares + probed)[:2], nil},
		"no declared port":         {routed("name: a" + probed), nil},
		"only a port for metrics":  {routed("ports: [{name: metrics, containerPort: 3000}]" + probed), nil},
		"only a sidecar has ports": {routed(declares + probed + "}, {name: app"), nil},
		"in an argument":           {routed(declares + probed + `, args: ["--listen=:8080"]`), nil},
		"in a variable":            {routed(declares + probed + `, env: [{name: PORT, value: "8080"}]`), nil},
		"in a probe":               {routed(declares + probed + ", livenessProbe: {tcpSocket: {port: 8080}}"), nil},
	}.run(t)
}

func TestSchedulingAndNodes(t *testing.T) {
	pending := func(spec, message string, more ...string) list {
		return append(list{pod("web-1", "", spec, unschedulable(message))}, more...)
	}
	const pressure = nodeUp + `, {type: DiskPressure, status: "True"}`
	rules{
		"capacity and taints": {pending("", "0/3 nodes are available: 1 node(s) had untolerated taint {gpu: yes}, 2 Insufficient cpu."),
			list{"FAILING Unschedulable … 1 node has the taint gpu=yes and 2 nodes have too little free CPU for its request of 4. | muster explain pod web-1 -n shop"}},
		"nodeSelector":    {pending("nodeSelector: {disk: ssd},", "0/2 nodes are available: 2 node(s) didn't match Pod's node affinity/selector."), list{"FAILING … 2 nodes do not match its nodeSelector disk=ssd."}},
		"other reason":    {pending("", "0/1 nodes are available: 1 node(s) did not have enough free storage."), list{"FAILING … 1 node does not have enough free storage."}},
		"missing PVC":     {pending(claims, `0/2 nodes are available: persistentvolumeclaim "data" not found.`), list{"FAILING MissingPVC … PersistentVolumeClaim data is missing"}},
		"just created":    {list{pod("web-1", young, "", unschedulable("0/1 nodes are available: 1 Too many pods."))}, nil},
		"gated":           {list{pod("web-1", "", "", `phase: Pending, conditions: [{type: PodScheduled, status: "False", reason: SchedulingGated}]`)}, nil},
		"other scheduler": {list{pod("web-1", "", "schedulerName: mine,", "phase: Pending")}, list{"FAILING Unschedulable … The scheduler mine has not"}},
		"failed node": {pending("", "0/1 nodes are available: 1 node(s) were not ready.", node("n1", nodeDown), pod("web-2", "", onNode, lost), service("web", "app: web")),
			list{"FAILING NodeNotReady nodes/n1 [Service/web Deployment/web Pod/web-1 Pod/web-2] | Node n1 is unreachable | … | kubectl describe node/n1"}},
		"the failed node would not help": {pending("nodeSelector: {disk: ssd},", "0/1 nodes are available: 1 node(s) were not ready.", node("n1", nodeDown)),
			list{"FAILING NodeNotReady nodes/n1 []", "FAILING Unschedulable"}},
		"agent restarts": {list{node("n1", `{type: Ready, status: Unknown, lastTransitionTime: @4s}`), pod("web-1", "", onNode, lost)}, nil},
		"pressure":       {list{node("n1", pressure), pod("web-1", "", onNode, "phase: Failed, reason: Evicted"), pod("web-2", "", onNode, ready)}, list{"DEGRADED NodePressure nodes/n1 [Deployment/web Pod/web-1] | Node n1 is low on disk space"}},
	}.run(t)
}

func TestWorkloads(t *testing.T) {
	deployment := func(condition string) string {
		return `apps/v1 Deployment shop/web spec: {template: {metadata: {labels: {app: web}}}}, status: {conditions: [{lastTransitionTime: @5m, ` + condition + `}]}`
	}
	rejected := func(message string) string {
		return deployment(`type: ReplicaFailure, status: "True", reason: FailedCreate, message: 'pods "web-x" is forbidden: ` + message + `'`)
	}
	hpa := func(reason string) string {
		return `autoscaling/v2 HorizontalPodAutoscaler shop/web spec: {scaleTargetRef: {kind: Deployment, name: web}},
			status: {conditions: [{type: ScalingActive, status: "False", lastTransitionTime: @5m, message: "unable: no metrics", reason: ` + reason + `}]}`
	}
	const (
		failed  = `status: {conditions: [{type: Failed, status: "True", reason: BackoffLimitExceeded, lastTransitionTime: @5m}]}`
		ofCron  = `ownerReferences: [{kind: CronJob, name: report, controller: true}]}, `
		exit    = `phase: Failed, containerStatuses: [{name: app, state: {terminated: {exitCode: 4}}}]`
		stalled = `type: Progressing, status: "False", message: timed out`
	)
	rules{
		"quota": {list{rejected("exceeded quota: small, requested: pods=1, used: pods=2, limited: pods=2"), service("web", "app: web")},
			list{"FAILING QuotaExceeded deployments.apps/web [Service/web] | ResourceQuota small is exhausted | … needs pods=1, but pods=2 of pods=2 is in use."}},
		"ServiceAccount": {list{rejected(`serviceaccount "robot" not found`)}, list{"FAILING MissingServiceAccount … | kubectl create serviceaccount robot -n shop"}},
		"admission":      {list{rejected("violates PodSecurity")}, list{"FAILING PodsRejected … rejects the pods: violates PodSecurity."}},
		"StatefulSet":    {list{"apps/v1 StatefulSet shop/db spec: {}", event("StatefulSet", "db", "FailedCreate", "denied")}, list{"FAILING PodsRejected statefulsets.apps/db"}},
		"a new leader repeats the warning": {list{"apps/v1 StatefulSet shop/db spec: {}", event("StatefulSet", "db", "FailedCreate", "denied"),
			"v1 Event shop/db.2 type: Warning, involvedObject: {kind: StatefulSet, name: db}, reason: FailedCreate, firstTimestamp: @1s, lastTimestamp: @1s"}, list{"FAILING PodsRejected"}},
		"DaemonSet":            {list{"apps/v1 DaemonSet shop/d status: {desiredNumberScheduled: 1}", event("DaemonSet", "d", "FailedCreate", "denied")}, list{"FAILING PodsRejected daemonsets.apps/d"}},
		"rolling out":          {list{deployment(`type: Progressing, status: "True"`)}, nil},
		"stalled":              {list{deployment(stalled)}, list{"FAILING RolloutStalled"}},
		"stalled by its pods":  {list{deployment(stalled), pod("web-1", "", onNode, crashed("exitCode: 1"))}, list{"FAILING CrashLoop"}},
		"Job retries":          {list{"batch/v1 Job shop/j status: {failed: 1}", jobPod("j", exit)}, nil},
		"Job keeps failing":    {list{"batch/v1 Job shop/j status: {failed: 3}", jobPod("j", exit)}, list{"DEGRADED JobFailing jobs.batch/j [Pod/j-x] … retrying. … code 4"}},
		"parallel Job retries": {list{"batch/v1 Job shop/j spec: {parallelism: 5}, status: {failed: 5}", jobPod("j", exit)}, nil},
		"Job makes progress":   {list{"batch/v1 Job shop/j status: {failed: 5, succeeded: 1}", jobPod("j", exit)}, nil},
		"Job ends with its nodes": {list{"batch/v1 Job shop/j status: {failed: 4}",
			jobPod("j", "phase: Failed, containerStatuses: [{name: app, state: {terminated: {exitCode: 255, reason: Unknown}}}]")}, nil},
		"Job restarts": {list{"batch/v1 Job shop/j spec: {template: {spec: {restartPolicy: OnFailure}}}, status: {active: 1}", jobPod("j", crashed("exitCode: 1"))},
			list{"DEGRADED JobFailing"}},
		"Job failed":         {list{"batch/v1 Job shop/j " + failed, jobPod("j", exit)}, list{"DEGRADED JobFailed jobs.batch/j [Pod/j-x] … 7 attempts. Container app exited with code 4 … | muster logs --tail 50 job/j -n shop"}},
		"CronJob failed":     {list{"batch/v1 Job shop/report-1 meta: {" + ofCron + failed}, list{"DEGRADED JobFailed cronjobs.batch/report [Job/report-1] | The last run of report failed"}},
		"CronJob recovered":  {list{"batch/v1 Job shop/report-1 meta: {" + ofCron + failed, "batch/v1 Job shop/report-2 meta: {" + young + ofCron + "status: {completionTime: @1s}"}, nil},
		"CronJob cannot run": {list{"batch/v1 CronJob shop/report spec: {}", event("CronJob", "report", "InvalidSchedule", "no date matches")}, list{"DEGRADED CronJobNotRunning … No date matches."}},
		"HPA":                {list{hpa("FailedGetResourceMetric")}, list{"DEGRADED CannotScale … stay as they are: no metrics."}},
		"HPA at zero":        {list{hpa("ScalingDisabled")}, nil},
		"HPA without pods":   {list{hpa("FailedGetResourceMetric"), pod("web-1", "", onNode, crashed("exitCode: 1"))}, list{"FAILING CrashLoop deployments.apps/web [HorizontalPodAutoscaler/web Pod/web-1]"}},
	}.run(t)
}

func TestStorageAndFinalizers(t *testing.T) {
	const (
		claim   = "v1 PersistentVolumeClaim shop/data spec: {storageClassName: fast}, status: {phase: Pending}"
		class   = "storage.k8s.io/v1 StorageClass /fast provisioner: disk.example.com"
		deleted = "meta: {deletionTimestamp: @10m, finalizers: [a.io/b]}"
	)
	rules{
		"missing StorageClass": {list{claim, pod("web-1", "", claims, unschedulable("unbound"))},
			list{"FAILING MissingStorageClass persistentvolumeclaims/data [Deployment/web Pod/web-1] | StorageClass fast is missing"}},
		"WaitForFirstConsumer":    {list{claim, class + ", volumeBindingMode: WaitForFirstConsumer"}, nil},
		"provisioning fails":      {list{claim, class, event("PersistentVolumeClaim", "data", "ProvisioningFailed", "no space")}, list{"DEGRADED VolumePending … no space."}},
		"no provisioner":          {list{claim, class}, list{"DEGRADED VolumePending … disk.example.com"}},
		"lost":                    {list{"v1 PersistentVolumeClaim shop/data spec: {volumeName: pv1}, status: {phase: Lost}"}, list{"FAILING VolumeLost … pv1"}},
		"deleted PVC in use":      {list{"v1 PersistentVolumeClaim shop/data meta: {deletionTimestamp: @10m, finalizers: [kubernetes.io/pvc-protection]}"}, list{"DEGRADED StuckTerminating … a pod or a clone still uses it"}},
		"finalizer and namespace": {list{"v1 Service shop/web " + deleted, "v1 Namespace /shop meta: {deletionTimestamp: @10m}"}, list{"DEGRADED StuckTerminating services/web [Namespace/shop] … a.io/b"}},
		"namespace":               {list{`v1 Namespace /shop meta: {deletionTimestamp: @10m}, status: {conditions: [{status: "True", message: widgets remain}]}`}, list{"DEGRADED StuckTerminating namespaces/shop … Widgets remain."}},
		"being deleted":           {list{"v1 Namespace /shop meta: {deletionTimestamp: @1m}"}, nil},
	}.run(t)
}

func TestServicesAndRoutes(t *testing.T) {
	web, webPod := service("web", "app: web"), pod("web-1", "", onNode, ready)
	route := func(backend, condition string) string {
		return `gateway.networking.k8s.io/v1 HTTPRoute shop/site spec: {rules: [{backendRefs: [{name: ` + backend + `, port: 80}]}]},
			status: {parents: [{parentRef: {name: gw}, conditions: [{status: "False", lastTransitionTime: @5m, message: not allowed, type: ` + condition + `}]}]}`
	}
	const (
		gateway = `gateway.networking.k8s.io/v1 Gateway shop/gw status: {conditions: [{type: Programmed, status: "False", lastTransitionTime: @5m, message: port in use}]}`
		api     = `apiregistration.k8s.io/v1 APIService /v1.a.io spec: {service: {namespace: shop, name: web}}, status: {conditions: [{type: Available, status: "False", message: timeout}]}`
		cert    = `cert-manager.io/v1 Certificate shop/c spec: {secretName: tls}, status: {conditions: [{type: Ready, status: "False", lastTransitionTime: @10m, message: no issuer}]}`
	)
	rules{
		"missing Service": {list{ingress("web", 80)}, list{"FAILING MissingService ingresses.networking.k8s.io/site [] | Service web is missing"}},
		"wrong port":      {list{ingress("web", 8080), web, webPod}, list{"FAILING WrongPort … has no port 8080. It has 80 (http). | kubectl edit ingress/site -n shop"}},
		"selector with a typo": {list{ingress("front", 80), service("front", "app: webb"), webPod},
			list{"FAILING NoMatchingPods services/front [Ingress/site] … No pod has the labels app=webb. Pod web-1 nearly matches: it has app=web. Ingress site responds with 503. | kubectl edit service/front -n shop"}},
		"selector with another label": {list{service("web", "app: web, tier: front"), webPod}, list{"DEGRADED NoMatchingPods … has no label tier."}},
		"unused empty Service":        {list{service("cache", "app: cache"), webPod}, nil},
		"routed empty Service":        {list{service("cache", "app: cache"), webPod, ingress("cache", 80)}, list{"FAILING NoMatchingPods … app=cache. Ingress"}},
		"scaled to zero":              {list{web, ingress("web", 80), "apps/v1 Deployment shop/web spec: {replicas: 0, template: {metadata: {labels: {app: web}}}}"}, nil},
		"named targetPort":            {list{webPod, "v1 Service shop/web spec: {selector: {app: web}, ports: [{port: 80, targetPort: www}]}"}, list{"DEGRADED WrongPort … named www. The pods declare 8080 (http)."}},
		"load balancer": {list{`v1 Service shop/lb spec: {type: LoadBalancer}, status: {conditions: [{type: Served, status: "False", lastTransitionTime: @2m, message: the pool is empty}]}`},
			list{"DEGRADED LoadBalancerPending … The pool is empty. | muster explain service lb -n shop"}},
		"new load balancer":       {list{"v1 Service shop/lb meta: {" + young + "}, spec: {type: LoadBalancer}"}, nil},
		"host taken":              {list{ingress("web", 80), web, webPod, routeEvent("HostTaken", "the host is taken", warning.RouteRejected(""))}, list{"FAILING RouteRejected … The host is taken."}},
		"harmless warning":        {list{ingress("web", 80), web, webPod, event("Ingress", "site", "InvalidAnnotation", "has no effect")}, nil},
		"no proxy":                {list{ingress("web", 80), web, webPod, routeEvent("Pending", "no proxy is ready", warning.RoutePending())}, list{"FAILING RoutePending"}},
		"ACME fails":              {list{ingress("web", 80), web, webPod, failedOrder("no DNS record")}, list{"DEGRADED CertificateFailed … No DNS record."}},
		"cert-manager fails":      {list{ingress("web", 80), web, webPod, cert, routeEvent("InvalidCertificate", `the Secret "tls" does not exist`, warning.CertificateFailed("tls"))}, list{"DEGRADED CertificateFailed certificates.cert-manager.io/c [Ingress/site]"}},
		"HTTPRoute rejected":      {list{route("web", "Accepted"), web, webPod}, list{"FAILING RouteRejected … Not allowed. | muster explain httproute site -n shop"}},
		"HTTPRoute lacks Service": {list{route("web", "ResolvedRefs")}, list{"FAILING MissingService httproutes.gateway.networking.k8s.io/site"}},
		"Gateway rejected":        {list{route("web", "Accepted"), web, webPod, gateway}, list{"FAILING RouteRejected gateways.gateway.networking.k8s.io/gw [HTTPRoute/site] … Port in use."}},
		"APIService":              {list{api}, list{"FAILING APIServiceUnavailable … timeout."}},
		"APIService without pods": {list{api, web, pod("web-1", "", onNode, crashed("exitCode: 1"))}, list{"FAILING CrashLoop deployments.apps/web [Service/web APIService/v1.a.io Pod/web-1]"}},
	}.run(t)
}

func TestNodeNameCollisions(t *testing.T) {
	long := "a" + strings.Repeat("-", 63)
	node := func(name, age string) string {
		return "v1 Node /" + name + " meta: {creationTimestamp: @" + age + "}, status: {conditions: [{type: Ready, status: 'True'}]}"
	}
	rules{
		"alone":       {list{node(long+"b", "1h"), node("b", "1h")}, nil},
		"newer long":  {list{node("a", "2h"), node(long+"b", "1h")}, list{"DEGRADED NodeNameCollision nodes/" + long + "b … the older node a,"}},
		"newer short": {list{node("a", "1h"), node(long+"b", "2h")}, list{"DEGRADED NodeNameCollision nodes/a … the older node " + long + "b,"}},
	}.run(t)
}
