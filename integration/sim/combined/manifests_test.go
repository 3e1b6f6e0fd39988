package combined_test

import (
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/integration/sim"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/sdk"
)

// All objects have the same name.
const (
	name  = "web"
	nodes = 3
	// proxyNode runs the only ingress proxy.
	proxyNode = "node1"

	restartAnnotation = "muster.io/restart-on-change"
)

var (
	strategies = []string{"rolling", "canary", "blue-green"}
	meta       = metav1.ObjectMeta{Name: name}
	selector   = &metav1.LabelSelector{MatchLabels: map[string]string{"app": name}}
)

func when[T any](condition bool, then, otherwise T) T {
	if condition {
		return then
	}
	return otherwise
}

// A release is a version or a configuration of the application, such as "3-crash". Its suffix says how it behaves:
// "good", "unready", "crash", "late", which becomes ready and then crashes, or "errors", which stays ready and fails
// every request.
type release string

func (r release) is(behaviour string) bool { return strings.HasSuffix(string(r), "-"+behaviour) }
func (r release) good() bool               { return r.is("good") }

func (s script) servers() int { return when(s.has("three-servers"), 3, 1) }

func (s script) replicas() int {
	return when(s.has("single"), 1, when(s.has("triple", "daemonset"), 3, 2))
}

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
	observe := when(s.has("manual"), "manual", "35s")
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

func (w *world) template(version release) corev1.PodTemplateSpec {
	s := w.script
	t := sim.Deployment(name, 0).Spec.Template
	c := &t.Spec.Containers[0]
	key := &corev1.ConfigMapKeySelector{Name: name, Key: "config"}
	store := &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: when(s.has("volume"), "metadata.name", "metadata.uid")}
	c.Image, c.ImagePullPolicy, c.Command = "busybox", corev1.PullIfNotPresent, w.program
	c.Env = []corev1.EnvVar{
		{Name: "VERSION", Value: string(version)},
		{Name: "CONFIG", ValueFrom: &corev1.EnvVarSource{ConfigMapKeyRef: key}},
		{Name: "STORE", ValueFrom: &corev1.EnvVarSource{FieldRef: store}},
	}
	if s.has("volume") {
		c.VolumeMounts = []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}
	}
	c.Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("10m")}
	c.ReadinessProbe = &corev1.Probe{InitialDelaySeconds: 2, PeriodSeconds: 10}
	c.ReadinessProbe.Exec = &corev1.ExecAction{Command: []string{"test", "-e", "/ready"}}
	t.Spec.TerminationGracePeriodSeconds = ptr.To[int64](2)
	t.Spec.AutomountServiceAccountToken = new(false)
	if s.has("sleep") {
		t.Annotations = map[string]string{"muster.io/sleep-after": "3s"}
	}
	s.addComposeFeatures(&t)
	if s.has("slow-failover") {
		t.Spec.Tolerations = []corev1.Toleration{{
			Key: corev1.TaintNodeUnreachable, Operator: corev1.TolerationOpExists,
			Effect: corev1.TaintEffectNoExecute, TolerationSeconds: ptr.To[int64](60),
		}}
	}
	return t
}

// addComposeFeatures changes a template as "muster compose" does. With keep-completed, a late release completes.
func (s script) addComposeFeatures(t *corev1.PodTemplateSpec) {
	c := &t.Spec.Containers[0]
	if s.has("healthcheck") {
		metav1.SetMetaDataAnnotation(&t.ObjectMeta, dockercompat.ContainerOptions, `{"c":{"healthcheck":{"interval":"5s"}}}`)
	}
	if s.has("keep-completed", "one-shot") {
		metav1.SetMetaDataAnnotation(&t.ObjectMeta, dockercompat.KeepCompleted, "true")
		c.RestartPolicy = ptr.To(corev1.ContainerRestartPolicyOnFailure)
	}
	if s.has("one-shot") {
		c.Env = append(c.Env, corev1.EnvVar{Name: "ONE_SHOT", Value: "true"})
	}
}

func (w *world) workload(version release) sdk.Object {
	s, m := w.script, meta
	m.Annotations = s.rolloutAnnotations()
	if s.has("restart-on-change") {
		m.Annotations[restartAnnotation] = "true"
	}
	replicas, minReady := new(int32(s.replicas())), when[int32](s.has("min-ready"), 5, 0)
	surge, unavailable := s.limits()
	maxSurge, maxUnavailable := new(intstr.FromInt(surge)), new(intstr.FromInt(unavailable))
	switch {
	case s.has("statefulset"):
		claim := corev1.PersistentVolumeClaim{Name: "data"}
		claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
		claim.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("10Mi")}
		return &appsv1.StatefulSet{ObjectMeta: m, Spec: appsv1.StatefulSetSpec{
			Replicas: replicas, Selector: selector, Template: w.template(version), MinReadySeconds: minReady, ServiceName: name,
			PodManagementPolicy:  when(s.has("parallel"), appsv1.ParallelPodManagement, appsv1.OrderedReadyPodManagement),
			VolumeClaimTemplates: when(s.has("volume"), []corev1.PersistentVolumeClaim{claim}, nil),
		}}
	case s.has("daemonset"):
		update := &appsv1.RollingUpdateDaemonSet{MaxSurge: maxSurge, MaxUnavailable: maxUnavailable}
		return &appsv1.DaemonSet{ObjectMeta: m, Spec: appsv1.DaemonSetSpec{
			Selector: selector, Template: w.template(version), MinReadySeconds: minReady,
			UpdateStrategy: appsv1.DaemonSetUpdateStrategy{RollingUpdate: update},
		}}
	}
	strategy := appsv1.DeploymentStrategy{RollingUpdate: &appsv1.RollingUpdateDeployment{MaxSurge: maxSurge, MaxUnavailable: maxUnavailable}}
	if s.has("recreate") {
		strategy = appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}
	}
	return &appsv1.Deployment{ObjectMeta: m, Spec: appsv1.DeploymentSpec{
		Replicas: replicas, Selector: selector, Template: w.template(version), MinReadySeconds: minReady, Strategy: strategy,
	}}
}

// coresPerPod is a little below the autoscaler's target, so that rounding adds no pod.
const coresPerPod = 0.048

// companions are the objects around the workload.
func (w *world) companions(config release) []sdk.Object {
	s := w.script
	service := sim.Service(name)
	service.Spec.Type, service.Spec.Ports[0].Port = corev1.ServiceTypeNodePort, 8000
	if s.has("fallback") {
		service.Annotations = map[string]string{dockercompat.NotReadyFallback: "true", dockercompat.AllPorts: "true"}
	}
	objects := []sdk.Object{service, &corev1.ConfigMap{ObjectMeta: meta, Data: map[string]string{"config": string(config)}}}
	if s.has("ingress") {
		backend := &networkingv1.IngressServiceBackend{Name: name, Port: networkingv1.ServiceBackendPort{Number: 8000}}
		path := networkingv1.HTTPIngressPath{Path: "/", PathType: ptr.To(networkingv1.PathTypePrefix), Backend: networkingv1.IngressBackend{Service: backend}}
		spec := networkingv1.IngressSpec{Rules: []networkingv1.IngressRule{{Host: w.namespace + ".test"}}}
		spec.Rules[0].HTTP = &networkingv1.HTTPIngressRuleValue{Paths: []networkingv1.HTTPIngressPath{path}}
		objects = append(objects, &networkingv1.Ingress{ObjectMeta: meta, Spec: spec})
	}
	if s.has("budget") {
		spec := policyv1.PodDisruptionBudgetSpec{Selector: selector, MaxUnavailable: new(intstr.FromInt(1))}
		objects = append(objects, &policyv1.PodDisruptionBudget{ObjectMeta: meta, Spec: spec})
	}
	if s.has("quota") {
		hard := corev1.ResourceList{corev1.ResourcePods: *resource.NewQuantity(int64(s.replicas()+1), resource.DecimalSI)}
		objects = append(objects, &corev1.ResourceQuota{ObjectMeta: meta, Spec: corev1.ResourceQuotaSpec{Hard: hard}})
	}
	if s.has("autoscaler") {
		target := autoscalingv2.MetricTarget{Type: autoscalingv2.UtilizationMetricType, AverageUtilization: ptr.To[int32](500)}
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
