package cni

import (
	"fmt"
	"math"
	"net/netip"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/ports"
)

// portMappings is the capability of plugins that implement host ports.
const portMappings = "portMappings"

// arguments returns the CNI_ARGS with which plugins look up the pod in Kubernetes.
func arguments(pod *corev1.Pod) [][2]string {
	return [][2]string{
		{"IgnoreUnknown", "1"},
		{"K8S_POD_NAMESPACE", pod.Namespace},
		{"K8S_POD_NAME", pod.Name},
		{"K8S_POD_INFRA_CONTAINER_ID", string(pod.UID)},
		{"K8S_POD_UID", string(pod.UID)},
	}
}

type portMapping struct {
	HostPort      int32  `json:"hostPort"`
	ContainerPort int32  `json:"containerPort"`
	Protocol      string `json:"protocol"`
	HostIP        string `json:"hostIP"`
}

type ipRange struct {
	Subnet string `json:"subnet"`
}

// capabilities returns the runtime configuration that plugins can request by capability name
// (https://www.cni.dev/docs/conventions). Empty values are omitted.
func capabilities(pod *corev1.Pod, podRanges []netip.Prefix) (map[string]any, error) {
	out := map[string]any{}
	var mappings []portMapping
	for _, p := range ports.OfPod(pod) {
		mappings = append(mappings, portMapping{HostPort: p.HostPort, ContainerPort: p.ContainerPort, Protocol: strings.ToLower(string(p.Protocol)), HostIP: p.HostIP})
	}
	if len(mappings) > 0 {
		out[portMappings] = mappings
	}
	var ranges [][]ipRange // The pod gets an address from each.
	for _, r := range podRanges {
		ranges = append(ranges, []ipRange{{Subnet: r.String()}})
	}
	if len(ranges) > 0 {
		out["ipRanges"] = ranges
	}
	if len(pod.Annotations) > 0 {
		out["io.kubernetes.cri.pod-annotations"] = pod.Annotations
	}
	bandwidth, err := bandwidth(pod.Annotations)
	if err == nil && len(bandwidth) > 0 {
		out["bandwidth"] = bandwidth
	}
	return out, err
}

// bandwidth parses a pod's ingress and egress limits, in bits per second.
func bandwidth(annotations map[string]string) (map[string]uint64, error) {
	out := map[string]uint64{}
	for _, direction := range []string{"ingress", "egress"} {
		name := "kubernetes.io/" + direction + "-bandwidth"
		value, ok := annotations[name]
		if !ok {
			continue
		}
		rate, err := bounded.Quantity(value)
		if err != nil || rate.Sign() <= 0 {
			return nil, fmt.Errorf("annotation %s: %q is not a valid rate in bits per second, such as 10M", name, value)
		}
		out[direction+"Rate"], out[direction+"Burst"] = uint64(rate.Value()), math.MaxUint32
	}
	return out, nil
}
