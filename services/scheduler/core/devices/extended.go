package devices

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/restart"
)

// ExtendedClaimName returns the name of the claim for a pod's extended resources. The name is fixed, so that
// a repeated transaction cannot create a second claim.
func ExtendedClaimName(pod *corev1.Pod) string {
	const maxPrefix = 35 // The name has at most 63 characters, like a generated one.
	sum := sha256.Sum256([]byte(pod.UID))
	return fmt.Sprintf("%s-extended-resources-%x", strings.TrimRight(pod.Name[:min(len(pod.Name), maxPrefix)], ".-"), sum[:4])
}

func extendedKey(pod *corev1.Pod) types.NamespacedName {
	return types.NamespacedName{Namespace: pod.Namespace, Name: ExtendedClaimName(pod)}
}

// RemovePod drops the claim that was created for a removed pod, unless it has been observed. An interrupted
// watch may report neither its creation nor its deletion.
func (c *Cache) RemovePod(pod *corev1.Pod) {
	if e := c.claims[extendedKey(pod)]; e != nil && !e.observed {
		c.remove(extendedKey(pod))
	}
}

// Provides reports whether DRA provides an extended resource on nodes that have none of it.
func (c *Claims) Provides(name corev1.ResourceName) bool {
	return c != nil && slices.Contains(c.extended, name)
}

// addExtended resolves the claim that an earlier attempt created for the extended resources, if any.
func (c *Claims) addExtended(now time.Time) (blocked, remedy string) {
	e := c.cache.claims[extendedKey(c.pod)]
	if e == nil {
		return "", ""
	}
	c.extendedClaim = e
	if e.allocation() == nil && metav1.IsControlledBy(e.object, c.pod) {
		c.allocated = append(c.allocated, allocatedClaim{claim: e, unusable: true})
		return "cannot schedule extended resource claim: it was deallocated, and will be replaced", ""
	}
	return c.add(e, true, now)
}

// search returns the search for the claims to allocate on a node, or nil if there are none.
func (c *Claims) search(node *corev1.Node) *search {
	var lacking []corev1.ResourceName
	key := ""
	for _, name := range c.extended {
		if amount := node.Status.Allocatable[name]; amount.IsZero() && c.extendedClaim == nil {
			lacking, key = append(lacking, name), key+string(name)+" "
		}
	}
	s, ok := c.searches[key]
	if ok {
		return s
	}
	claims := c.pending
	extra, mappings := c.newExtendedClaim(lacking)
	if extra != nil {
		claims = append(slices.Clone(claims), extra)
	}
	if len(claims) > 0 {
		s = c.cache.newSearch(claims)
		s.mappings = mappings
	}
	c.searches[key] = s
	return s
}

// newExtendedClaim returns a claim for some extended resources of the pod, or nil, and the requests that
// each container uses.
func (c *Claims) newExtendedClaim(names []corev1.ResourceName) (*resourcev1.ResourceClaim, []corev1.ContainerExtendedResourceRequest) {
	var requests []resourcev1.DeviceRequest
	var mappings []corev1.ContainerExtendedResourceRequest
	for _, name := range names {
		counts, uses := requestsFor(c.pod, name)
		for request, count := range counts {
			requests = append(requests, resourcev1.DeviceRequest{Name: request, Exactly: &resourcev1.ExactDeviceRequest{
				DeviceClassName: c.cache.extended[name], AllocationMode: resourcev1.DeviceAllocationModeExactCount, Count: count,
			}})
		}
		mappings = append(mappings, uses...)
	}
	if len(requests) == 0 {
		return nil, nil
	}
	slices.SortFunc(requests, func(a, b resourcev1.DeviceRequest) int { return cmp.Compare(a.Name, b.Name) })
	return &resourcev1.ResourceClaim{
		Namespace: c.pod.Namespace, Name: ExtendedClaimName(c.pod),
		Annotations:     map[string]string{resourcev1.ExtendedResourceClaimAnnotation: "true"},
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: c.pod.Name, UID: c.pod.UID, Controller: new(true)}},
		Spec:            resourcev1.ResourceClaimSpec{Devices: resourcev1.DeviceClaim{Requests: requests}},
	}, mappings
}

// requestsFor returns the device count of each request for one resource, and the containers' mappings.
// Containers and sidecars get dedicated requests. An init container borrows those of the containers that
// start after it, and all init containers share one request for the remainder.
func requestsFor(pod *corev1.Pod, resource corev1.ResourceName) (map[string]int64, []corev1.ContainerExtendedResourceRequest) {
	type need struct {
		container, request string
		count              int64
		init               bool
	}
	var needs []need
	for i, c := range slices.Concat(pod.Spec.InitContainers, pod.Spec.Containers) {
		if amount := c.Resources.Requests[resource]; amount.Value() > 0 {
			needs = append(needs, need{
				container: c.Name, count: amount.Value(),
				request: fmt.Sprintf("container-%d-request-%d", i, slices.Index(slices.Sorted(maps.Keys(c.Resources.Requests)), resource)),
				init:    i < len(pod.Spec.InitContainers) && !restart.Sidecar(&c),
			})
		}
	}
	counts := map[string]int64{}
	var mappings []corev1.ContainerExtendedResourceRequest
	use := func(n need, request string) {
		mappings = append(mappings, corev1.ContainerExtendedResourceRequest{ContainerName: n.container, ResourceName: string(resource), RequestName: request})
	}
	for _, n := range needs {
		if !n.init {
			counts[n.request] = n.count
			use(n, n.request)
		}
	}
	var remainder need
	for i, n := range needs {
		if !n.init {
			continue
		}
		for _, later := range needs[i:] {
			if !later.init && n.count > 0 {
				n.count -= later.count
				use(n, later.request)
			}
		}
		if n.count > 0 {
			use(n, "")
		}
		if n.count > remainder.count {
			remainder = n
		}
	}
	for i := range mappings {
		if mappings[i].RequestName == "" {
			mappings[i].RequestName, counts[remainder.request] = remainder.request, remainder.count
		}
	}
	return counts, mappings
}
