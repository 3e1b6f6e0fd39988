package replacement

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/imagevolume"
	"github.com/musterhq/muster/internal/model/ports"
)

const (
	probeContainer = "probe"
	// probeDeadlineSeconds frees the capacity of a probe whose client was killed. The probe is deleted with the old pod.
	probeDeadlineSeconds = 60
)

// placement restricts a probe beyond the replacement's own selectors.
type placement struct {
	// node is the only node to try, unless it is "".
	node string
	// excluded names the nodes that have rejected a probe.
	excluded []string
	// hosts has the hostname labels that volumes require.
	hosts []string
}

// probePod returns a pod that needs of a node what the replacement needs. It has no labels, volumes or rules about other
// pods, because the old pod still runs.
func (c *check) probePod(where placement, resources corev1.ResourceRequirements) *corev1.Pod {
	spec := &c.pod.Spec
	pod := &corev1.Pod{
		Namespace:       c.working.Namespace,
		GenerateName:    c.Next.GetName() + "-probe-",
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: c.working.Name, UID: c.working.UID}},
		Spec: corev1.PodSpec{
			RestartPolicy:                corev1.RestartPolicyNever,
			ActiveDeadlineSeconds:        new(int64(probeDeadlineSeconds)),
			EnableServiceLinks:           new(false),
			AutomountServiceAccountToken: new(false),
			ImagePullSecrets:             spec.ImagePullSecrets,
			RuntimeClassName:             spec.RuntimeClassName,
			SchedulerName:                spec.SchedulerName,
			NodeName:                     spec.NodeName,
			NodeSelector:                 spec.NodeSelector,
			Affinity:                     where.affinity(spec.Affinity),
			Tolerations:                  c.tolerations(),
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot:   new(true),
				RunAsUser:      new(int64(65534)),
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
				Sysctls:        ptr.Deref(spec.SecurityContext, corev1.PodSecurityContext{}).Sysctls,
			},
			Containers: []corev1.Container{{
				Name:            probeContainer,
				Image:           spec.Containers[0].Image,
				ImagePullPolicy: spec.Containers[0].ImagePullPolicy,
				Command:         []string{imagevolume.InspectCommand},
				Resources:       resources,
				Ports:           c.newHostPorts(),
				SecurityContext: &corev1.SecurityContext{
					AllowPrivilegeEscalation: new(false),
					Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
				},
			}},
		},
	}
	_, hasOptions := c.pod.Annotations[dockercompat.ContainerOptions] // Nodes allow such a pod additional sysctls.
	if devices := c.devices(); len(devices) > 0 || (hasOptions && len(pod.Spec.SecurityContext.Sysctls) > 0) {
		options := map[string]dockercompat.Options{probeContainer: {Devices: devices}}
		pod.Annotations = map[string]string{dockercompat.ContainerOptions: dockercompat.EncodeOptions(options)}
	}
	return pod
}

// affinity returns a pod's required node affinity, with the placement in each term.
func (p placement) affinity(own *corev1.Affinity) *corev1.Affinity {
	var added corev1.NodeSelectorTerm
	requirement := func(key string, operator corev1.NodeSelectorOperator, value string) corev1.NodeSelectorRequirement {
		return corev1.NodeSelectorRequirement{Key: key, Operator: operator, Values: []string{value}}
	}
	for _, host := range p.hosts {
		added.MatchExpressions = append(added.MatchExpressions, requirement(corev1.LabelHostname, corev1.NodeSelectorOpIn, host))
	}
	for _, node := range p.excluded {
		added.MatchFields = append(added.MatchFields, requirement(metav1.ObjectNameField, corev1.NodeSelectorOpNotIn, node))
	}
	if p.node != "" {
		added.MatchFields = append(added.MatchFields, requirement(metav1.ObjectNameField, corev1.NodeSelectorOpIn, p.node))
	}
	required := &corev1.NodeSelector{NodeSelectorTerms: make([]corev1.NodeSelectorTerm, 1)}
	if own != nil && own.NodeAffinity != nil && own.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution != nil {
		required = own.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.DeepCopy()
	} else if len(added.MatchExpressions)+len(added.MatchFields) == 0 {
		return nil
	}
	for i := range required.NodeSelectorTerms {
		term := &required.NodeSelectorTerms[i]
		term.MatchExpressions = append(term.MatchExpressions, added.MatchExpressions...)
		term.MatchFields = append(term.MatchFields, added.MatchFields...)
	}
	return &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: required}}
}

// tolerations includes those that a DaemonSet's controller adds.
func (c *check) tolerations() []corev1.Toleration {
	all := slices.Clone(c.pod.Spec.Tolerations)
	if !c.isDaemonSet() {
		return all
	}
	for _, t := range c.working.Spec.Tolerations {
		if strings.HasPrefix(t.Key, "node.kubernetes.io/") {
			all = append(all, t)
		}
	}
	return all
}

// newHostPorts returns the replacement's host ports, except those of the old pods and those that other updates free.
func (c *check) newHostPorts() (added []corev1.ContainerPort) {
	freed := hostPortsOf(c.Old...)
	for _, other := range c.others {
		released := hostPortsOf(other.Old...)
		if other.replicas() >= len(other.Old) && len(released) > 0 {
			released = released.Difference(hostPortsOf(other.newPod()))
		}
		freed = freed.Union(released)
	}
	for _, port := range ports.OfPod(c.pod) {
		if !freed.Has(port.HostPort) {
			added = append(added, corev1.ContainerPort{ContainerPort: port.HostPort, HostPort: port.HostPort, HostIP: port.HostIP, Protocol: port.Protocol})
		}
	}
	return added
}

func hostPortsOf(pods ...*corev1.Pod) sets.Set[int32] {
	numbers := sets.New[int32]()
	for _, pod := range pods {
		for _, port := range ports.OfPod(pod) {
			numbers.Insert(port.HostPort)
		}
	}
	return numbers
}

// devices returns the host devices without which one of the replacement's containers does not start.
func (c *check) devices() (devices []dockercompat.Device) {
	for _, container := range slices.Concat(c.pod.Spec.InitContainers, c.pod.Spec.Containers) {
		isPrivileged := container.SecurityContext != nil && ptr.Deref(container.SecurityContext.Privileged, false)
		for _, d := range dockercompat.OptionsOf(c.pod.Annotations, container.Name).Devices {
			isOptional := isPrivileged && cmp.Or(d.Path, d.HostPath) == d.HostPath
			if needed := (dockercompat.Device{HostPath: d.HostPath}); !isOptional && !slices.Contains(devices, needed) {
				devices = append(devices, needed)
			}
		}
	}
	return devices
}

// resourcesFor returns resources that reserve exactly the requests. They have limits, which a quota may demand.
func resourcesFor(requests corev1.ResourceList) corev1.ResourceRequirements {
	r := corev1.ResourceRequirements{
		Requests: corev1.ResourceList{corev1.ResourceCPU: {}, corev1.ResourceMemory: {}},
		Limits:   corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("10m"), corev1.ResourceMemory: resource.MustParse("16Mi")},
	}
	maps.Copy(r.Requests, requests)
	for name, amount := range requests {
		if amount.Cmp(r.Limits[name]) > 0 {
			r.Limits[name] = amount
		}
	}
	return r
}
