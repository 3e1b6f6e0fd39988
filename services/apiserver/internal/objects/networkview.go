package objects

import (
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

var pods = schema.GroupResource{Resource: "pods"}

var (
	containerMask = wire.Mask{6: {}, 24: {}} // ports, restartPolicy
	// networkMask has the Pod fields that network policies use.
	networkMask = wire.Mask{
		wire.Metadata: {wire.Name: {}, wire.Namespace: {}, wire.UID: {}, wire.CreationTimestamp: {}, wire.Labels: {}},
		2:             {2: containerMask, 11: {}, 20: containerMask}, // containers, hostNetwork, initContainers
		3:             {1: {}, 12: {}},                               // phase, podIPs
	}
)

// networkOf reduces a pod to the fields that network policies use.
func networkOf(pod *state.Entry) []byte { return networkMask.Append(nil, pod.Value()) }
