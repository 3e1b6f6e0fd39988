package gitsource

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/intstr"
	psaapi "k8s.io/pod-security-admission/api"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/builtin"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/version"
	"github.com/musterhq/muster/sdk"
)

const (
	containerName      = "runner"
	nobody             = 65534
	gracePeriodSeconds = 15
)

func kindOf(object sdk.Object) schema.GroupVersionKind {
	kinds, _, _ := builtin.Scheme().ObjectKinds(object) // All of a source's objects are built in.
	return kinds[0]
}

func describe(object sdk.Object) string { return kindOf(object).Kind + " " + object.GetName() }

func (id ID) labels() labels.Set { return labels.Set{gitstatus.Label: id.Name} }

func (id ID) owns(object metav1.Object) bool { return object.GetLabels()[gitstatus.Label] == id.Name }

func (id ID) meta() metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: id.Namespace, Name: gitstatus.Name(id.Name), Labels: id.labels()}
}

// newNamespace lacks the source's label, because it outlives the source.
func (id ID) newNamespace() *corev1.Namespace {
	level := psaapi.LevelBaseline
	if id.isAdmin() {
		level = psaapi.LevelRestricted
	}
	return &corev1.Namespace{
		Name:   id.Namespace,
		Labels: map[string]string{psaapi.EnforceLevelLabel: string(level)}}
}

// runnerObjects returns the objects that do not depend on the settings.
func (id ID) runnerObjects() []sdk.Object {
	status := &corev1.ConfigMap{ObjectMeta: id.meta()}
	status.Name = gitstatus.StatusName(id.Name)
	return []sdk.Object{status, &corev1.ServiceAccount{ObjectMeta: id.meta()}, id.binding(), id.networkPolicy(), id.deployment()}
}

func (id ID) subjects() []rbacv1.Subject {
	return []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: id.Namespace, Name: gitstatus.Name(id.Name)}}
}

func clusterRole(name string) rbacv1.RoleRef {
	return rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: name}
}

func (id ID) binding() sdk.Object {
	meta := id.meta()
	if !id.isAdmin() {
		return &rbacv1.RoleBinding{ObjectMeta: meta, Subjects: id.subjects(), RoleRef: clusterRole("admin")}
	}
	meta.Namespace = ""
	return &rbacv1.ClusterRoleBinding{ObjectMeta: meta, Subjects: id.subjects(), RoleRef: clusterRole("cluster-admin")}
}

// networkPolicy keeps a commit with a default-deny policy from disconnecting the runner that would deploy the fix.
func (id ID) networkPolicy() *networkingv1.NetworkPolicy {
	return &networkingv1.NetworkPolicy{
		ObjectMeta: id.meta(),
		Spec: networkingv1.NetworkPolicySpec{
			PodSelector: metav1.LabelSelector{MatchLabels: id.labels()},
			PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeEgress},
			Egress:      []networkingv1.NetworkPolicyEgressRule{{}},
		},
	}
}

// deployment omits replicas, so that applying it again does not start a runner that a restore has stopped.
func (id ID) deployment() *appsv1.Deployment {
	// This option keeps the runner off the nodes of a kubelet, which lack the built-in image.
	var options dockercompat.Options
	options.StopTimeoutSeconds = ptr.To[int64](gracePeriodSeconds)
	encoded := dockercompat.EncodeOptions(map[string]dockercompat.Options{containerName: options})
	return &appsv1.Deployment{
		ObjectMeta: id.meta(),
		Spec: appsv1.DeploymentSpec{
			Selector:             &metav1.LabelSelector{MatchLabels: id.labels()},
			Strategy:             strategy(),
			RevisionHistoryLimit: ptr.To[int32](1),
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: id.labels(), Annotations: map[string]string{dockercompat.ContainerOptions: encoded}},
				Spec:       id.podSpec(),
			},
		},
	}
}

// strategy is not Recreate, which would exclude the runner from fast failover. Runners take turns through the status.
// MaxUnavailable lets an update proceed when the quota has no capacity for a second pod.
func strategy() appsv1.DeploymentStrategy {
	one := intstr.FromInt32(1)
	return appsv1.DeploymentStrategy{
		Type:          appsv1.RollingUpdateDeploymentStrategyType,
		RollingUpdate: &appsv1.RollingUpdateDeployment{MaxSurge: &one, MaxUnavailable: &one},
	}
}

// podSpec has no emptyDir, which would block `kubectl drain`. The runner clones into the image's /tmp, which is the
// only directory there that its user can write to.
func (id ID) podSpec() corev1.PodSpec {
	return corev1.PodSpec{
		ServiceAccountName:            gitstatus.Name(id.Name),
		EnableServiceLinks:            new(false),
		TerminationGracePeriodSeconds: ptr.To[int64](gracePeriodSeconds),
		SecurityContext: &corev1.PodSecurityContext{
			RunAsNonRoot:   new(true),
			RunAsUser:      ptr.To[int64](nobody),
			RunAsGroup:     ptr.To[int64](nobody),
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
		Containers: []corev1.Container{{
			Name:                     containerName,
			Image:                    version.Image,
			ImagePullPolicy:          corev1.PullIfNotPresent,
			Args:                     []string{"git", "serve", id.Name},
			Resources:                runnerResources(),
			TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
			SecurityContext: &corev1.SecurityContext{
				AllowPrivilegeEscalation: new(false),
				Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			},
		}},
	}
}

// runnerResources has every request and limit that a ResourceQuota can require.
func runnerResources() corev1.ResourceRequirements {
	return corev1.ResourceRequirements{
		Requests: corev1.ResourceList{
			corev1.ResourceCPU:              resource.MustParse("20m"),
			corev1.ResourceMemory:           resource.MustParse("32Mi"),
			corev1.ResourceEphemeralStorage: resource.MustParse("16Mi"),
		},
		Limits: corev1.ResourceList{
			corev1.ResourceCPU:              resource.MustParse("1"),
			corev1.ResourceMemory:           *resource.NewQuantity(settings.MemoryLimit, resource.BinarySI),
			corev1.ResourceEphemeralStorage: resource.MustParse("2Gi"),
		},
	}
}
