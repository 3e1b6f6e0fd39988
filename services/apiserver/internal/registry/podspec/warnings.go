package podspec

import (
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/apiserver/internal/registry/container"
	"github.com/musterhq/muster/services/apiserver/internal/registry/pvcspec"
	"github.com/musterhq/muster/services/apiserver/internal/registry/volume"
)

// PodWarnings returns the warnings for a pod.
func PodWarnings(obj *corev1.Pod) []string {
	var list []string
	if messages := validation.IsDNS1123Label(obj.Name); obj.Name != "" && len(messages) > 0 {
		list = append(list, fmt.Sprintf("metadata.name: this is used in the Pod's hostname, "+
			"which can result in surprising behavior; a DNS label is recommended: %v", messages))
	}
	return append(list, Warnings(&corev1.PodTemplateSpec{ObjectMeta: obj.ObjectMeta, Spec: obj.Spec}, nil)...)
}

// Warnings returns the warnings for a pod template at path. For a pod, path is nil.
func Warnings(t *corev1.PodTemplateSpec, path *field.Path) []string {
	list := annotationWarnings(t, path.Child("metadata", "annotations"))
	spec, path := &t.Spec, path.Child("spec")
	list = append(list, nodeLabelWarnings(spec, path)...)
	for _, s := range podSelectors(spec, path) {
		if s.selector == nil {
			list = append(list, fmt.Sprintf("%s: a null labelSelector results in matching no pod", s.path.Child("labelSelector")))
		}
	}
	for c, p := range containers(spec, path) {
		list = append(list, container.Warnings(c, p)...)
	}
	list = append(list, portWarnings(spec, path)...)
	list = append(list, keyWarnings(spec, path)...)
	for ip, p := range addresses(spec, path) {
		list = append(list, validation.GetWarningsForIP(p, ip)...)
	}
	for i, v := range spec.Volumes {
		list = append(list, volume.Warnings(&v)...)
		list = append(list, volume.LegacyWarnings(&v, path.Child("volumes").Index(i))...)
		if v.Ephemeral != nil && v.Ephemeral.VolumeClaimTemplate != nil {
			list = append(list, pvcspec.Warnings(&v.Ephemeral.VolumeClaimTemplate.Spec, path.Child("volumes").Index(i).Child("ephemeral", "volumeClaimTemplate", "spec"))...)
		}
	}
	if ptr.Deref(spec.TerminationGracePeriodSeconds, 0) < 0 {
		list = append(list, fmt.Sprintf("%s: must be >= 0; negative values are invalid and will be treated as 1",
			path.Child("terminationGracePeriodSeconds")))
	}
	return list
}

// keyWarnings report list items that server-side apply cannot tell apart.
func keyWarnings(spec *corev1.PodSpec, path *field.Path) []string {
	var list []string
	ips, names := map[string]bool{}, map[string]bool{}
	for i, alias := range spec.HostAliases {
		if ips[alias.IP] {
			list = append(list, fmt.Sprintf("%s: duplicate ip %q", path.Child("hostAliases").Index(i).Child("ip"), alias.IP))
		}
		ips[alias.IP] = true
	}
	for i, secret := range spec.ImagePullSecrets {
		p := path.Child("imagePullSecrets").Index(i).Child("name")
		if names[secret.Name] {
			list = append(list, fmt.Sprintf("%s: duplicate name %q", p, secret.Name))
		}
		names[secret.Name] = true
		if secret.Name == "" {
			list = append(list, fmt.Sprintf(`%s: invalid empty name ""`, p))
		}
	}
	return list
}

// portWarnings compare each port with the pod's first port of the same number or name.
func portWarnings(spec *corev1.PodSpec, path *field.Path) []string {
	type definition struct {
		corev1.ContainerPort
		path *field.Path
	}
	var list []string
	numbers, names := map[corev1.ContainerPort]definition{}, map[string]*field.Path{}
	for c, at := range containers(spec, path) {
		for i, port := range c.Ports {
			p, key := at.Child("ports").Index(i), corev1.ContainerPort{Protocol: port.Protocol, ContainerPort: port.ContainerPort}
			if port.HostIP != "" && port.HostPort == 0 {
				list = append(list, fmt.Sprintf("%s: hostIP set without hostPort: {Name:%s HostPort:0 ContainerPort:%d Protocol:%s HostIP:%s}",
					p, port.Name, port.ContainerPort, port.Protocol, port.HostIP))
			}
			switch first, ok := numbers[key]; {
			case !ok:
				numbers[key] = definition{port, p}
			case port.HostIP == first.HostIP && port.HostPort == first.HostPort:
				list = append(list, fmt.Sprintf("%s: duplicate port definition with %s", p, first.path))
			case port.HostPort == 0 || first.HostPort == 0:
				list = append(list, fmt.Sprintf("%s: overlapping port definition with %s", p, first.path))
			case port.HostPort == first.HostPort && (port.HostIP == "" || first.HostIP == ""):
				list = append(list, fmt.Sprintf("%s: dangerously ambiguous port definition with %s", p, first.path))
			}
			if first, ok := names[port.Name]; ok {
				list = append(list, fmt.Sprintf("%s: duplicate port name %q with %s, services and probes that select ports by name will use %[3]s", p, port.Name, first))
			} else if port.Name != "" {
				names[port.Name] = p
			}
		}
	}
	return list
}

var deprecatedNodeLabels = map[string]string{
	"beta.kubernetes.io/arch":                  `deprecated since v1.14; use "kubernetes.io/arch" instead`,
	"beta.kubernetes.io/os":                    `deprecated since v1.14; use "kubernetes.io/os" instead`,
	"beta.kubernetes.io/instance-type":         `deprecated since v1.17; use "node.kubernetes.io/instance-type" instead`,
	"failure-domain.beta.kubernetes.io/region": `deprecated since v1.17; use "topology.kubernetes.io/region" instead`,
	"failure-domain.beta.kubernetes.io/zone":   `deprecated since v1.17; use "topology.kubernetes.io/zone" instead`,
	"node-role.kubernetes.io/master":           `use "node-role.kubernetes.io/control-plane" instead`,
}

// nodeLabelWarnings report deprecated node labels, and preferred values that no label can have.
func nodeLabelWarnings(spec *corev1.PodSpec, path *field.Path) []string {
	var list []string
	for _, key := range slices.Sorted(maps.Keys(spec.NodeSelector)) {
		if text, ok := deprecatedNodeLabels[key]; ok {
			list = append(list, fmt.Sprintf("%s: %s", path.Child("nodeSelector").Key(key), text))
		}
	}
	warnKey := func(key string, p *field.Path) {
		if text, ok := deprecatedNodeLabels[key]; ok {
			list = append(list, fmt.Sprintf("%s: %s is %s", p, key, text))
		}
	}
	for i := range spec.TopologySpreadConstraints {
		warnKey(spec.TopologySpreadConstraints[i].TopologyKey, path.Child("topologySpreadConstraints").Index(i).Child("topologyKey"))
	}
	if spec.Affinity == nil || spec.Affinity.NodeAffinity == nil {
		return list
	}
	warnTerm := func(t *corev1.NodeSelectorTerm, p *field.Path) {
		for i, r := range t.MatchExpressions {
			warnKey(r.Key, p.Child("matchExpressions").Index(i).Child("key"))
		}
		for _, err := range validateTermValues(t, p) {
			list = append(list, fmt.Sprintf("%s: %s is invalid, %s", err.Field, err.BadValue, err.Detail))
		}
	}
	a, path := spec.Affinity.NodeAffinity, path.Child("affinity", "nodeAffinity")
	for i, t := range ptr.Deref(a.RequiredDuringSchedulingIgnoredDuringExecution, corev1.NodeSelector{}).NodeSelectorTerms {
		warnTerm(&t, path.Child(required, "nodeSelectorTerms").Index(i))
	}
	for i, t := range a.PreferredDuringSchedulingIgnoredDuringExecution {
		warnTerm(&t.Preference, path.Child(preferred).Index(i).Child("preference"))
	}
	return list
}
