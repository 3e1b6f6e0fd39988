package translate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// pod is a service and the services that join its namespaces.
type pod struct {
	corev1.PodTemplateSpec
	name string
	// members begin with the service that the others join.
	members []*service
	// dependsOn has the members' dependencies in other pods.
	dependsOn []Dependency
	options   map[string]dockercompat.Options
	isJob     bool
	// node is the only node that can run the pod, or "".
	node   string
	claims []*claim
	// writes has the persistent volumes that the pod can write to. An entry is nil unless it is a PVC.
	writes     []*claim
	isDatabase bool
	// exposed are the pod's ports that are published beyond the node.
	exposed []corev1.ServicePort
}

func (p *pod) first() *service { return p.members[0] }

func (t *translator) selector(p *pod) *metav1.LabelSelector {
	return &metav1.LabelSelector{MatchLabels: map[string]string{
		LabelProject: Name(t.project.Name),
		LabelService: p.name,
	}}
}

// joined returns the service whose network, PID or IPC namespace s joins, and the key that says so.
func (t *translator) joined(s *service) (other *service, key string) {
	keys := []string{"network_mode", "pid", "ipc"}
	for i, mode := range []string{s.NetworkMode, s.Pid, s.Ipc} {
		if name, joins := strings.CutPrefix(mode, types.ServicePrefix); joins {
			return t.byName[name], keys[i]
		}
	}
	return nil, ""
}

// groupPods returns the pods of the active services, each after its dependencies.
func (t *translator) groupPods() (ordered []*pod) {
	var join func(s *service)
	join = func(s *service) {
		if s.pod != nil {
			return
		}
		s.pod = &pod{name: s.object, options: map[string]dockercompat.Options{}}
		other, key := t.joined(s)
		if slices.Contains(t.active, other) {
			join(other)
			s.pod = other.pod
			t.checkMember(s, key)
		} else if other != nil {
			t.reject(s.at.At(key), "%s needs the service %s, which is skipped; add --skip %s", key, other.Name, s.Name)
		}
		s.pod.members = append(s.pod.members, s)
	}
	for _, s := range t.active {
		join(s)
	}
	var visit func(p *pod, waiting []*pod)
	visit = func(p *pod, waiting []*pod) {
		if slices.Contains(waiting, p) {
			t.reject(p.first().at, "the services that share its pod form a cycle with their dependencies; remove an entry of depends_on")
		} else if !slices.Contains(ordered, p) {
			t.findDependencies(p)
			for _, dependency := range p.dependsOn {
				visit(t.byName[dependency.Service].pod, append(waiting, p))
			}
			ordered = append(ordered, p)
		}
	}
	for _, s := range t.active {
		visit(s.pod, nil)
	}
	return ordered
}

func (t *translator) checkMember(s *service, key string) {
	first := s.pod.first()
	if key != "network_mode" {
		t.warn(s.at.At(key), "%s puts the service in the pod of %s, so the two also share their IP address and ports", key, first.Name)
	}
	if s.GetScale() != 1 && s.GetScale() != first.GetScale() {
		t.reject(s.at.At(key), "the service shares the pod of %s, so it cannot be scaled separately; scale %[1]s", first.Name)
	}
	if deploy := deployOf(s); deploy.Mode != "" || deploy.UpdateConfig != nil {
		t.warn(s.at.At("deploy"),
			"deploy.mode and deploy.update_config have no effect, because the service shares the pod of %s", first.Name)
	}
}

func (t *translator) findDependencies(p *pod) {
	for _, s := range p.members {
		for _, name := range sortedKeys(s.DependsOn) {
			dependency := s.DependsOn[name]
			other := t.byName[name]
			switch {
			case other == nil || other.pod == nil: // It is optional, or skipped.
			case other.pod != p:
				p.dependsOn = appendNew(p.dependsOn, Dependency{
					Service:   name,
					Condition: dependency.Condition,
					Required:  dependency.Required,
					Restart:   dependency.Restart,
				})
			case dependency.Condition != types.ServiceConditionStarted:
				t.warn(s.at.At("depends_on", name),
					"%s has no effect, because the service shares the pod of %s", dependency.Condition, name)
			}
		}
	}
}

// buildPod fills the pod's template, and adds the Secrets, Services and NetworkPolicy of its members.
func (t *translator) buildPod(p *pod) {
	p.Labels = map[string]string{}
	p.Annotations = map[string]string{}
	p.Spec = corev1.PodSpec{EnableServiceLinks: new(false), AutomountServiceAccountToken: new(false)}
	p.Spec.HostNetwork = p.first().NetworkMode == "host"
	p.isJob = !slices.ContainsFunc(p.members, func(s *service) bool { return !t.runsOnce(s) })
	for _, s := range p.members {
		for i := range s.PreStart {
			name := fmt.Sprintf("%s-pre-start-%d", s.object, i)
			c := t.newContainer(s, name, &s.PreStart[i].ContainerSpec, s.at.At("pre_start", index(i)))
			p.Spec.InitContainers = append(p.Spec.InitContainers, c.finish())
		}
		c := t.newContainer(s, s.object, &s.ContainerSpec, s.at)
		c.TTY = s.Tty
		c.Stdin = s.StdinOpen
		c.setHealthcheck()
		c.setLifecycle()
		c.setBackupHooks()
		c.setRestart()
		c.publishPorts()
		c.warnOfUnreadImage()
		p.Spec.Containers = append(p.Spec.Containers, c.finish())
		t.addService(s)
		t.place(s)
	}
	t.warnOfNeighbours(p)
	t.addPolicy(p)
	if len(p.options) > 0 {
		p.Annotations[dockercompat.ContainerOptions] = dockercompat.EncodeOptions(p.options)
	}
	for _, err := range dockercompat.ValidatePod(p.Annotations, &p.Spec, nil) {
		t.rejectOption(p, err.Field, err.ErrorBody())
	}
}

// rejectOption reports an invalid value in the pod's annotations at the key that it came from.
func (t *translator) rejectOption(p *pod, field, message string) {
	s := p.first()
	for _, member := range p.members {
		if strings.Contains(field, "["+member.object+"]") {
			s = member
		}
	}
	keys := map[string]string{
		"user": "user", "groups": "group_add", "ulimits": "ulimits", "healthcheck": "healthcheck",
		"devices": "devices", "deviceRules": "device_cgroup_rules",
	}
	for option, key := range keys {
		if strings.Contains(field, "]."+option) {
			t.reject(s.at.At(key), "%s: %s", key, message)
			return
		}
	}
	t.reject(s.at, "%s: %s", field, message)
}

// copyLabels adds Docker's labels to an object, as labels if they are valid ones and otherwise as annotations.
func (t *translator) copyLabels(at project.Path, labels types.Labels, to *metav1.ObjectMeta) {
	for _, key := range sortedKeys(labels) {
		value := labels[key]
		isReserved := slices.Contains([]string{LabelManagedBy, LabelProject, LabelService}, key)
		switch {
		case isTraefikLabel(key):
		case len(validation.IsQualifiedName(key)) > 0 || isReserved:
			t.warn(at.At(key), "the label %s has no effect, because its name is invalid or reserved in Kubernetes", key)
		case t.hasSecret(at.At(key), value):
			t.warn(at.At(key), "the label %s is omitted, because its value has a secret", key)
		case len(validation.IsValidLabelValue(value)) == 0:
			to.Labels[key] = value
		default:
			to.Annotations[key] = value
		}
	}
}

func index(i int) string { return fmt.Sprintf("[%d]", i) }

func deployOf(s *service) *types.DeployConfig { return cmp.Or(s.Deploy, &types.DeployConfig{}) }
