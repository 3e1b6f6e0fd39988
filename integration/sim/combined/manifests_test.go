package combined_test

import (
	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk"
)

// All objects have the same name.
const (
	namespace = "default"
	name      = "web"
	nodes     = 3

	restartAnnotation = "muster.io/restart-on-change"
)

var (
	strategies = []string{"rolling", "canary", "blue-green"}
	meta       = metav1.ObjectMeta{Namespace: namespace, Name: name}
	selector   = &metav1.LabelSelector{MatchLabels: map[string]string{"app": name}}
)

func when[T any](condition bool, then, otherwise T) T {
	if condition {
		return then
	}
	return otherwise
}

func (s script) replicas() int { return when(s.has("single"), 1, nodes) }

// limits returns maxSurge and maxUnavailable.
func (s script) limits() (surge, unavailable int) {
	if s.has("no-surge", "statefulset", "recreate") {
		return 0, 1
	}
	return 1, 0
}

// rolloutAnnotations observe a version for long enough that one which crashes late restarts twice.
func (s script) rolloutAnnotations() map[string]string {
	a := map[string]string{
		rollout.ReadyTimeoutAnnotation: "30s",
		rollout.OnFailureAnnotation:    when(s.has("halt"), "halt", "rollback"),
	}
	observe := when(s.has("manual"), "manual", "50s")
	switch {
	case s.has("canary"):
		a[rollout.StrategyAnnotation], a[rollout.StepsAnnotation] = "canary", "20% 10s, 50% "+observe
	case s.has("blue-green"):
		a[rollout.StrategyAnnotation], a[rollout.ObserveAnnotation], a[rollout.SwitchBackAnnotation] = "blue-green", observe, "20s"
	case s.has("rolling"):
		a[rollout.StrategyAnnotation], a[rollout.ObserveAnnotation] = "rolling", observe
	default:
		clear(a)
	}
	return a
}

func (s script) template(version release) corev1.PodTemplateSpec {
	t := sim.Deployment(name, 0).Spec.Template
	c := &t.Spec.Containers[0]
	key := &corev1.ConfigMapKeySelector{LocalObjectReference: corev1.LocalObjectReference{Name: name}, Key: "config"}
	c.Env = []corev1.EnvVar{
		{Name: "VERSION", Value: string(version)},
		{Name: "CONFIG", ValueFrom: &corev1.EnvVarSource{ConfigMapKeyRef: key}},
	}
	c.Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("100m")}
	c.ReadinessProbe = &corev1.Probe{InitialDelaySeconds: 2, PeriodSeconds: 3}
	c.ReadinessProbe.Exec = &corev1.ExecAction{Command: []string{"ready"}}
	t.Spec.TerminationGracePeriodSeconds = ptr.To[int64](2)
	t.Spec.AutomountServiceAccountToken = ptr.To(false)
	if s.has("sleep") {
		t.Annotations = map[string]string{"muster.io/sleep-after": "3s"}
	}
	if s.has("slow-failover") {
		t.Spec.Tolerations = []corev1.Toleration{{
			Key: corev1.TaintNodeUnreachable, Operator: corev1.TolerationOpExists,
			Effect: corev1.TaintEffectNoExecute, TolerationSeconds: ptr.To[int64](60),
		}}
	}
	return t
}

func (s script) workload(version release) sdk.Object {
	m := meta
	m.Annotations = s.rolloutAnnotations()
	if s.has("restart-on-change") {
		m.Annotations[restartAnnotation] = "true"
	}
	replicas, minReady := ptr.To(int32(s.replicas())), when[int32](s.has("min-ready"), 5, 0)
	surge, unavailable := s.limits()
	maxSurge, maxUnavailable := ptr.To(intstr.FromInt(surge)), ptr.To(intstr.FromInt(unavailable))
	switch {
	case s.has("statefulset"):
		return &appsv1.StatefulSet{ObjectMeta: m, Spec: appsv1.StatefulSetSpec{
			Replicas: replicas, Selector: selector, Template: s.template(version), MinReadySeconds: minReady, ServiceName: name,
			PodManagementPolicy: when(s.has("parallel"), appsv1.ParallelPodManagement, appsv1.OrderedReadyPodManagement),
		}}
	case s.has("daemonset"):
		update := &appsv1.RollingUpdateDaemonSet{MaxSurge: maxSurge, MaxUnavailable: maxUnavailable}
		return &appsv1.DaemonSet{ObjectMeta: m, Spec: appsv1.DaemonSetSpec{
			Selector: selector, Template: s.template(version), MinReadySeconds: minReady,
			UpdateStrategy: appsv1.DaemonSetUpdateStrategy{RollingUpdate: update},
		}}
	}
	strategy := appsv1.DeploymentStrategy{RollingUpdate: &appsv1.RollingUpdateDeployment{MaxSurge: maxSurge, MaxUnavailable: maxUnavailable}}
	if s.has("recreate") {
		strategy = appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}
	}
	return &appsv1.Deployment{ObjectMeta: m, Spec: appsv1.DeploymentSpec{
		Replicas: replicas, Selector: selector, Template: s.template(version), MinReadySeconds: minReady, Strategy: strategy,
	}}
}

// coresPerPod is a little below the autoscaler's target, so that rounding adds no pod.
const coresPerPod = 0.048

// companions are the objects around the workload.
func (s script) companions(config release) []sdk.Object {
	objects := []sdk.Object{sim.Service(name), &corev1.ConfigMap{ObjectMeta: meta, Data: map[string]string{"config": string(config)}}}
	if s.has("budget") {
		spec := policyv1.PodDisruptionBudgetSpec{Selector: selector, MaxUnavailable: ptr.To(intstr.FromInt(1))}
		objects = append(objects, &policyv1.PodDisruptionBudget{ObjectMeta: meta, Spec: spec})
	}
	if s.has("quota") {
		hard := corev1.ResourceList{corev1.ResourcePods: *resource.NewQuantity(int64(s.replicas()+1), resource.DecimalSI)}
		objects = append(objects, &corev1.ResourceQuota{ObjectMeta: meta, Spec: corev1.ResourceQuotaSpec{Hard: hard}})
	}
	if s.has("autoscaler") {
		target := autoscalingv2.MetricTarget{Type: autoscalingv2.UtilizationMetricType, AverageUtilization: ptr.To[int32](50)}
		cpu := &autoscalingv2.ResourceMetricSource{Name: corev1.ResourceCPU, Target: target}
		kind := when(s.has("statefulset"), "StatefulSet", "Deployment")
		objects = append(objects, &autoscalingv2.HorizontalPodAutoscaler{ObjectMeta: meta, Spec: autoscalingv2.HorizontalPodAutoscalerSpec{
			ScaleTargetRef: autoscalingv2.CrossVersionObjectReference{APIVersion: "apps/v1", Kind: kind, Name: name},
			MaxReplicas:    5,
			Metrics:        []autoscalingv2.MetricSpec{{Type: autoscalingv2.ResourceMetricSourceType, Resource: cpu}},
			Behavior: &autoscalingv2.HorizontalPodAutoscalerBehavior{
				ScaleDown: &autoscalingv2.HPAScalingRules{StabilizationWindowSeconds: ptr.To[int32](15)},
			},
		}})
	}
	return objects
}
