package manifest

import (
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/builtin"
)

// ranks order kinds, by their kubectl names, so that dependencies are created first. Other built-in kinds have
// rank 0: they tolerate a missing dependency, as a Deployment waits for a ConfigMap.
var ranks = map[string]int{
	"namespace": -12, // contains the others
	"customresourcedefinition.apiextensions.k8s.io": -11, // defines kinds
	"priorityclass.scheduling.k8s.io":               -10, // pods with a missing class are rejected
	"runtimeclass.node.k8s.io":                      -10,
	"storageclass.storage.k8s.io":                   -10,
	"resourcequota":                                 -9, // must count later objects
	"limitrange":                                    -9, // must limit later objects
	"networkpolicy.networking.k8s.io":               -8, // must protect pods from their start
	"serviceaccount":                                -7, // pods with a missing account are rejected
	"secret":                                        -6,
	"configmap":                                     -6,
	"csidriver.storage.k8s.io":                      -6, // says whether volumes are attached
	"volumeattributesclass.storage.k8s.io":          -6,
	"deviceclass.resource.k8s.io":                   -6, // says which quotas a claim counts against
	"persistentvolume":                              -5,
	"persistentvolumeclaim":                         -4,
	"resourceclaim.resource.k8s.io":                 -4,
	"resourceclaimtemplate.resource.k8s.io":         -4,
	"clusterrole.rbac.authorization.k8s.io":         -3, // bindings refer to roles
	"role.rbac.authorization.k8s.io":                -3,
	"clusterrolebinding.rbac.authorization.k8s.io":  -2,
	"rolebinding.rbac.authorization.k8s.io":         -2,
	"service":                                       -1, // appears in the environment of later pods

	// These come after the workloads, which they may call or reject.
	"apiservice.apiregistration.k8s.io":                             1,
	"mutatingadmissionpolicy.admissionregistration.k8s.io":          2,
	"mutatingadmissionpolicybinding.admissionregistration.k8s.io":   2,
	"mutatingwebhookconfiguration.admissionregistration.k8s.io":     2,
	"validatingadmissionpolicy.admissionregistration.k8s.io":        2,
	"validatingadmissionpolicybinding.admissionregistration.k8s.io": 2,
	"validatingwebhookconfiguration.admissionregistration.k8s.io":   2,
}

// customRank is the rank of custom resources, which come last so that their webhooks see them.
const customRank = 3

func (m Manifest) rank() int {
	kind, _, _ := strings.Cut(m.String(), "/")
	if rank, ok := ranks[kind]; ok {
		return rank
	}
	if m.Custom() {
		return customRank
	}
	return 0
}

// Foundation reports whether other objects may be rejected until this one exists, as with a namespace, a CRD or
// a service account.
func (m Manifest) Foundation() bool {
	kind, _, _ := strings.Cut(m.String(), "/")
	return ranks[kind] <= ranks["serviceaccount"]
}

// Custom reports whether the object is a custom resource.
func (m Manifest) Custom() bool {
	return strings.Contains(m.Group, ".") && !builtin.IsGroup(m.Group)
}

// Order returns the indexes of the manifests with dependencies first. The sort is stable.
func Order(manifests []Manifest) []int {
	out := make([]int, len(manifests))
	for i := range out {
		out[i] = i
	}
	slices.SortStableFunc(out, func(a, b int) int { return manifests[a].rank() - manifests[b].rank() })
	return out
}
