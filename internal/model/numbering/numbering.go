// Package numbering gives the pods of a workload with dockercompat.ReplicaName their numbers and hostnames. Both outlast a
// pod, as the name and the hostname of a Docker container outlast a stop.
package numbering

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// Scheme has the values of a workload's annotations.
type Scheme struct {
	// Prefix is dockercompat.ReplicaName. It may be any text.
	Prefix string
	// Kept is dockercompat.ReplicaHostnames: a hostname for each number, or NODE=HOSTNAME for each node of a DaemonSet.
	// An empty or invalid entry stands for the default.
	Kept []string
}

// Keys returns the annotations of a Scheme.
func Keys() []string { return []string{dockercompat.ReplicaName, dockercompat.ReplicaHostnames} }

// Of returns the scheme of a workload, or nil. A workload whose selector has the label of the number has no scheme,
// because its controller would release each new pod. selector may be nil.
func Of(workload metav1.Object, selector *metav1.LabelSelector) *Scheme {
	annotations := workload.GetAnnotations()
	if annotations[dockercompat.ReplicaName] == "" || selectsByNumber(selector) {
		return nil
	}
	s := &Scheme{Prefix: annotations[dockercompat.ReplicaName]}
	if kept := annotations[dockercompat.ReplicaHostnames]; kept != "" {
		s.Kept = strings.Split(strings.ReplaceAll(kept, " ", ""), ",")
	}
	return s
}

func selectsByNumber(selector *metav1.LabelSelector) bool {
	if selector == nil {
		return false
	}
	_, found := selector.MatchLabels[dockercompat.Replica]
	isNumber := func(r metav1.LabelSelectorRequirement) bool { return r.Key == dockercompat.Replica }
	return found || slices.ContainsFunc(selector.MatchExpressions, isNumber)
}

// Annotations returns the annotations that give a workload the scheme.
func (s *Scheme) Annotations() map[string]string {
	annotations := map[string]string{dockercompat.ReplicaName: s.Prefix}
	if len(s.Kept) > 0 {
		annotations[dockercompat.ReplicaHostnames] = strings.Join(s.Kept, ",")
	}
	return annotations
}

// Name returns Docker's name for a replica, such as my_shop-web-2. It need not be a valid hostname.
func (s *Scheme) Name(number int) string { return s.Prefix + "-" + strconv.Itoa(number) }

// Assign gives a new pod a number, and the hostname for that number. The template's dockercompat.HostNames has the name
// of the first replica, which in any other replica must not resolve to the pod itself.
func (s *Scheme) Assign(pod *corev1.Pod, number int) {
	metav1.SetMetaDataLabel(&pod.ObjectMeta, dockercompat.Replica, strconv.Itoa(number))
	if GetsHostname(&pod.Spec) {
		pod.Spec.Hostname = s.Hostname(number)
	}
	names := dockercompat.Names(pod.Annotations, dockercompat.HostNames)
	if i := slices.Index(names, s.Name(1)); i >= 0 && dockercompat.CheckName(s.Name(number)) == nil {
		names[i] = s.Name(number)
		pod.Annotations[dockercompat.HostNames] = strings.Join(names, ",")
	}
}

// AssignNode gives a DaemonSet's new pod the hostname for its node.
func (s *Scheme) AssignNode(pod *corev1.Pod, node string) {
	if GetsHostname(&pod.Spec) {
		pod.Spec.Hostname = s.hostnameOn(node)
	}
}

// Number returns the number in a pod's label, or 0.
func Number(pod metav1.Object) int {
	number, err := strconv.ParseUint(pod.GetLabels()[dockercompat.Replica], 10, 31)
	if err != nil {
		return 0
	}
	return int(number)
}

// Numbers has the numbers of pods by their names.
type Numbers map[string]int

// Numbers returns the numbers of the replicas of one controller. A pod without the label has the number of its hostname,
// or else the lowest free number, oldest pod first.
func (s *Scheme) Numbers(pods []*corev1.Pod) Numbers {
	numbers := Numbers{}
	var unknown []*corev1.Pod
	for _, pod := range pods {
		number := Number(pod)
		if number == 0 {
			number = slices.Index(s.Kept, HostnameOf(pod)) + 1
		}
		if number == 0 {
			unknown = append(unknown, pod)
			continue
		}
		numbers[pod.Name] = number
	}
	slices.SortFunc(unknown, func(a, b *corev1.Pod) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), strings.Compare(a.Name, b.Name))
	})
	for i, number := range Free(slices.Collect(maps.Values(numbers)), len(unknown)) {
		numbers[unknown[i].Name] = number
	}
	return numbers
}

// Free returns the lowest count numbers that are not taken.
func Free(taken []int, count int) (free []int) {
	isTaken := map[int]bool{}
	for _, number := range taken {
		isTaken[number] = true
	}
	for number := 1; len(free) < count; number++ {
		if !isTaken[number] {
			free = append(free, number)
		}
	}
	return free
}

// TemplateSelector returns the part of a Service's selector that a pod template can match.
func TemplateSelector(selector map[string]string) map[string]string {
	if _, found := selector[dockercompat.Replica]; !found || len(selector) == 1 {
		return selector
	}
	selector = maps.Clone(selector)
	delete(selector, dockercompat.Replica)
	return selector
}
