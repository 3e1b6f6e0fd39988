package translate

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/rollout"
)

// drainSeconds delays the stop signal until the proxies have removed the pod from its Services.
const drainSeconds = 2

func count(n uint64) int32 { return int32(min(n, math.MaxInt32)) }

func seconds(d types.Duration) int32 {
	return count(uint64(max(0, math.Ceil(time.Duration(d).Seconds()))))
}

// runsOnce reports whether a service is a Job, unless it shares a pod.
func (t *translator) runsOnce(s *service) bool {
	awaits := func(other *service) bool {
		return other.DependsOn[s.Name].Condition == types.ServiceConditionCompletedSuccessfully
	}
	policy, _ := restartOf(s)
	return policy == "no" || deployOf(s).Mode == "replicated-job" || slices.ContainsFunc(t.all, awaits)
}

func (t *translator) addWorkload(p *pod) {
	first := p.first()
	meta := t.meta(p.name, p)
	maps.Copy(p.Labels, meta.Labels)
	if scheme := t.schemeOf(p); scheme != nil {
		maps.Copy(meta.Annotations, scheme.Annotations())
	}
	for _, s := range p.members {
		t.copyLabels(s.at.At("deploy", "labels"), deployOf(s).Labels, &meta)
		if value := s.Annotations[prune.KeepAnnotation]; value != "" { // Pruning reads the workload, and not its pods.
			meta.Annotations[prune.KeepAnnotation] = value
		}
		policy, _ := restartOf(s)
		if !slices.Contains([]string{"", "no", "always", "unless-stopped", "on-failure"}, policy) {
			t.reject(s.at.At("restart"), `unknown restart policy %q; use "no", always, unless-stopped or on-failure`, policy)
		}
	}
	if p.node != "" {
		requireNode(p).MatchFields = []corev1.NodeSelectorRequirement{{
			Key:      "metadata.name",
			Operator: corev1.NodeSelectorOpIn,
			Values:   []string{p.node},
		}}
	}
	var workload *unstructured.Unstructured
	mode := deployOf(first).Mode
	switch {
	case !slices.Contains([]string{"", "replicated", "replicated-job", "global"}, mode), p.isJob && mode == "global":
		t.reject(first.at.At("deploy", "mode"), "deploy.mode %s is not supported for this service; use replicated", mode)
	case p.isJob:
		workload = t.job(p, meta)
	case mode == "global":
		workload = t.daemonSet(p, meta)
	default:
		workload = t.deployment(p, meta)
	}
	for _, s := range p.members {
		t.plan.Services = append(t.plan.Services, Service{
			Name:      s.Name,
			Workload:  workload,
			Container: s.object,
			DependsOn: slices.Clone(p.dependsOn),
			URLs:      s.urls,
		})
	}
}

func (t *translator) job(p *pod, meta metav1.ObjectMeta) *unstructured.Unstructured {
	replicas := int32(p.first().GetScale())
	spec := batchv1.JobSpec{Completions: &replicas, Parallelism: &replicas, BackoffLimit: new(int32(0))}
	p.Spec.RestartPolicy = corev1.RestartPolicyNever
	setJobRetries(p, &spec)
	if deployOf(p.first()).UpdateConfig != nil {
		t.warn(p.first().at.At("deploy", "update_config"), "deploy.update_config has no effect on a service that runs once")
	}
	spec.Template = p.PodTemplateSpec
	meta.Annotations[AnnotationHash] = hash(spec)
	meta.Name = t.objectName("Job", p.name, p.first())
	return toUnstructured(batchv1.SchemeGroupVersion.WithKind("Job"), &batchv1.Job{ObjectMeta: meta, Spec: spec})
}

// OnlyScaled reports whether a planned Job differs from the live Job in its replicas, and in nothing else.
func OnlyScaled(live, planned *batchv1.Job) bool {
	spec := planned.Spec
	spec.Completions = live.Spec.Completions
	spec.Parallelism = live.Spec.Completions
	deployed := live.Annotations[AnnotationHash]
	return deployed != planned.Annotations[AnnotationHash] && deployed == hash(spec)
}

// updateOf returns the service's update_config, and turns its failure_action into a checked rollout.
func (t *translator) updateOf(s *service, meta *metav1.ObjectMeta) (update *types.UpdateConfig, batch intstr.IntOrString) {
	update = cmp.Or(deployOf(s).UpdateConfig, &types.UpdateConfig{})
	at := s.at.At("deploy", "update_config")
	actions := map[string]string{"rollback": "rollback", "pause": "halt"}
	action, isChecked := actions[update.FailureAction]
	onlyMonitors := update.FailureAction == "" && update.Monitor != 0
	switch {
	case isChecked || onlyMonitors:
		meta.Annotations[rollout.StrategyAnnotation] = "rolling"
		meta.Annotations[rollout.OnFailureAnnotation] = cmp.Or(action, "halt")
		meta.Annotations[rollout.ObserveAnnotation] = cmp.Or(time.Duration(update.Monitor), 5*time.Second).String()
	case update.FailureAction != "" && update.FailureAction != "continue":
		t.reject(at.At("failure_action"), "unknown failure_action %q; use rollback, pause or continue", update.FailureAction)
	}
	if parallelism := ptr.Deref(update.Parallelism, 1); parallelism > 0 {
		return update, intstr.FromInt32(count(parallelism))
	}
	return update, intstr.FromString("100%")
}

func (t *translator) daemonSet(p *pod, meta metav1.ObjectMeta) *unstructured.Unstructured {
	update, batch := t.updateOf(p.first(), &meta)
	rolling := &appsv1.RollingUpdateDaemonSet{MaxUnavailable: &batch, MaxSurge: new(intstr.FromInt32(0))}
	if update.Order == "start-first" && t.canOverlap(p, update) {
		rolling.MaxSurge, rolling.MaxUnavailable = rolling.MaxUnavailable, rolling.MaxSurge
	}
	spec := appsv1.DaemonSetSpec{
		Selector:        t.selector(p),
		Template:        p.PodTemplateSpec,
		MinReadySeconds: seconds(update.Delay),
		UpdateStrategy:  appsv1.DaemonSetUpdateStrategy{Type: appsv1.RollingUpdateDaemonSetStrategyType, RollingUpdate: rolling},
	}
	meta.Name = t.objectName("DaemonSet", p.name, p.first())
	return toUnstructured(appsv1.SchemeGroupVersion.WithKind("DaemonSet"), &appsv1.DaemonSet{ObjectMeta: meta, Spec: spec})
}

func (t *translator) deployment(p *pod, meta metav1.ObjectMeta) *unstructured.Unstructured {
	replicas := int32(p.first().GetScale())
	update, batch := t.updateOf(p.first(), &meta)
	rolling := &appsv1.RollingUpdateDeployment{MaxSurge: &batch, MaxUnavailable: new(intstr.FromInt32(0))}
	strategy := appsv1.DeploymentStrategy{Type: appsv1.RollingUpdateDeploymentStrategyType, RollingUpdate: rolling}
	switch {
	case t.canOverlap(p, update):
	case replicas > 1 && !p.isDatabase:
		rolling.MaxSurge, rolling.MaxUnavailable = rolling.MaxUnavailable, rolling.MaxSurge
	default:
		strategy = appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}
	}
	// The template must not depend on the strategy, which changes with the replicas and with other services.
	if !p.isDatabase && !usesHostPorts(p) {
		drain(p)
	}
	spec := appsv1.DeploymentSpec{
		Replicas:        &replicas,
		Selector:        t.selector(p),
		Template:        p.PodTemplateSpec,
		Strategy:        strategy,
		MinReadySeconds: seconds(update.Delay),
	}
	if update.Delay > 0 { // The delay must not use up the default deadline.
		spec.ProgressDeadlineSeconds = new(seconds(update.Delay + types.Duration(10*time.Minute)))
	}
	meta.Name = t.objectName("Deployment", p.name, p.first())
	return toUnstructured(appsv1.SchemeGroupVersion.WithKind("Deployment"), &appsv1.Deployment{ObjectMeta: meta, Spec: spec})
}

// database matches the images and data directories of programs that corrupt their files if two instances open them.
var database = pattern(`postg|pgvector|pgdata|timescale|mysql|mariadb|percona|mongo|/data/db|mssql|redis|valkey|keydb|` +
	`clickhouse|elasticsearch|opensearch|cassandra|couchdb|influxdb|neo4j|etcd|rabbitmq|kafka|minio`)

// IsDatabase reports whether an image runs a well-known database or message broker.
func IsDatabase(image string) bool { return database().MatchString(program(image)) }

// canOverlap reports whether an update can start a new pod before it stops an old pod.
func (t *translator) canOverlap(p *pod, update *types.UpdateConfig) bool {
	first := p.first()
	if p.isDatabase || usesHostPorts(p) || deployOf(first).Placement.MaxReplicas == 1 {
		if update.Order == "start-first" {
			t.warn(first.at.At("deploy", "update_config", "order"),
				"start-first has no effect, because two pods cannot share a database's files, a host port or max_replicas_per_node")
		}
		return false
	}
	if update.Order != "" {
		return update.Order == "start-first"
	}
	// An application that already shares its files, such as uploads, with other processes tolerates one more.
	sharesAll := !slices.ContainsFunc(p.writes, func(c *claim) bool { return c == nil || len(c.pods) < 2 })
	return len(p.writes) == 0 || first.GetScale() > 1 || (first.Build != nil && sharesAll)
}

func usesHostPorts(p *pod) bool {
	return p.Spec.HostNetwork || slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool { return len(c.Ports) > 0 })
}

func drain(p *pod) {
	*p.Spec.TerminationGracePeriodSeconds += drainSeconds
	for i := range p.Spec.Containers {
		c := &p.Spec.Containers[i]
		c.Lifecycle = cmp.Or(c.Lifecycle, &corev1.Lifecycle{})
		if c.Lifecycle.PreStop == nil {
			c.Lifecycle.PreStop = &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: drainSeconds}}
		}
	}
}
