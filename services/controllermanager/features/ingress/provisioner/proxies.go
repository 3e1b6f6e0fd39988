package provisioner

import (
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/version"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/configstore"
)

const (
	// proxyName is the name of the DaemonSet and its ServiceAccount.
	proxyName = "proxy"
	// nobody is the proxies' user and group.
	nobody = 65534

	// A terminating proxy keeps accepting connections for preStopSeconds, and for up to 20 seconds more while
	// its node still sends it clients. It then has the rest of gracePeriodSeconds to finish the requests in flight.
	preStopSeconds     = 3
	gracePeriodSeconds = 35
)

func selector() map[string]string {
	return map[string]string{ingressconfig.ProxyLabel: ingressconfig.ProxyName}
}

func meta(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name, Labels: map[string]string{configstore.ManagedBy: configstore.Manager}}
}

// proxies returns the DaemonSet for these nodes. now is the existing DaemonSet, or nil.
func proxies(nodes []*corev1.Node, now *appsv1.DaemonSet) *appsv1.DaemonSet {
	template := corev1.PodTemplateSpec{Labels: selector(), Spec: pod()}
	others := func(n *corev1.Node) bool { return n.Labels[ingressconfig.NodeLabel] != "true" }
	if chosen := slices.DeleteFunc(slices.Clone(nodes), others); len(chosen) > 0 {
		nodes, template.Spec.NodeSelector = chosen, map[string]string{ingressconfig.NodeLabel: "true"}
		// Dedicated ingress nodes have taints that keep other pods away.
		template.Spec.Tolerations = []corev1.Toleration{{Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoSchedule}}
	}
	versions := versionsOf(nodes)
	if versions == "" && now != nil {
		versions = now.Spec.Template.Annotations[ingressconfig.VersionsAnnotation]
	}
	template.Annotations = map[string]string{ingressconfig.VersionsAnnotation: versions}
	return &appsv1.DaemonSet{
		APIVersion: "apps/v1", Kind: "DaemonSet", ObjectMeta: meta(ingressconfig.Namespace, proxyName),
		Spec: appsv1.DaemonSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: selector()}, Template: template,
			// A node's old proxy terminates only when its new proxy is ready.
			UpdateStrategy: appsv1.DaemonSetUpdateStrategy{
				Type:          appsv1.RollingUpdateDaemonSetStrategyType,
				RollingUpdate: &appsv1.RollingUpdateDaemonSet{MaxSurge: new(intstr.FromString("25%")), MaxUnavailable: new(intstr.FromInt32(0))},
			},
		},
	}
}

// versionsOf lists the versions of the ready agents. The list changes twice in an upgrade, with the first and
// the last node, and a failed node does not delay it.
func versionsOf(nodes []*corev1.Node) string {
	var versions []string
	for _, n := range nodes {
		ready := nodestate.Ready(n)
		if v := n.Status.NodeInfo.KubeletVersion; ready && version.IsMuster(v) && !slices.Contains(versions, v) {
			versions = append(versions, v)
		}
	}
	slices.Sort(versions)
	return strings.Join(versions, " ")
}

func pod() corev1.PodSpec {
	probe := func(path string, period int32) *corev1.Probe {
		return &corev1.Probe{
			HTTPGet:       &corev1.HTTPGetAction{Path: path, Port: intstr.FromInt32(ingressconfig.StatusPort)},
			PeriodSeconds: period, TimeoutSeconds: 5, FailureThreshold: 5,
		}
	}
	return corev1.PodSpec{
		ServiceAccountName: proxyName, PriorityClassName: "system-cluster-critical",
		EnableServiceLinks: new(false), TerminationGracePeriodSeconds: ptr.To[int64](gracePeriodSeconds),
		SecurityContext: &corev1.PodSecurityContext{
			RunAsNonRoot: new(true), RunAsUser: ptr.To[int64](nobody), RunAsGroup: ptr.To[int64](nobody),
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		},
		// The proxy buffers request bodies here, and limits their total size itself.
		Volumes: []corev1.Volume{{Name: "tmp", EmptyDir: &corev1.EmptyDirVolumeSource{}}},
		Containers: []corev1.Container{{
			Name: proxyName, Image: version.Image, ImagePullPolicy: corev1.PullIfNotPresent, Args: []string{"ingress", "serve"},
			VolumeMounts: []corev1.VolumeMount{{Name: "tmp", MountPath: "/tmp"}},
			Ports:        []corev1.ContainerPort{{Name: "metrics", ContainerPort: ingressconfig.StatusPort, Protocol: corev1.ProtocolTCP}},
			Resources: corev1.ResourceRequirements{Requests: corev1.ResourceList{
				corev1.ResourceCPU: resource.MustParse("100m"), corev1.ResourceMemory: resource.MustParse("64Mi"),
			}},
			ReadinessProbe: probe(ingressconfig.ReadyPath, 1), LivenessProbe: probe(ingressconfig.LivePath, 10),
			Lifecycle:                &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: preStopSeconds}}},
			TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
			SecurityContext: &corev1.SecurityContext{
				AllowPrivilegeEscalation: new(false), ReadOnlyRootFilesystem: new(true),
				Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
			},
		}},
	}
}

// rbacObjects returns the proxies' ServiceAccount and its bindings. The roles are default roles, and the only
// ones that the controller manager may bind.
func rbacObjects() (*corev1.ServiceAccount, *rbacv1.RoleBinding, *rbacv1.ClusterRoleBinding) {
	subjects := []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Namespace: ingressconfig.Namespace, Name: proxyName}}
	role := func(name string) rbacv1.RoleRef {
		return rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: name}
	}
	kind := func(name string) metav1.TypeMeta {
		return metav1.TypeMeta{APIVersion: rbacv1.SchemeGroupVersion.String(), Kind: name}
	}
	return &corev1.ServiceAccount{APIVersion: "v1", Kind: "ServiceAccount", ObjectMeta: meta(ingressconfig.Namespace, proxyName)},
		&rbacv1.RoleBinding{TypeMeta: kind("RoleBinding"), ObjectMeta: meta(ingressconfig.Namespace, ingressconfig.ShardsRole), Subjects: subjects, RoleRef: role(ingressconfig.ShardsRole)},
		&rbacv1.ClusterRoleBinding{TypeMeta: kind("ClusterRoleBinding"), ObjectMeta: meta("", ingressconfig.EndpointsRole), Subjects: subjects, RoleRef: role(ingressconfig.EndpointsRole)}
}
