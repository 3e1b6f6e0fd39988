// Package nodefeatures matches what a pod needs with a node's status.declaredFeatures, so that no pod runs on
// a node that would ignore or reject one of its fields.
package nodefeatures

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/restart"
	"github.com/musterhq/muster/internal/version"
)

// Features that kubelet declares too.
const (
	// PodResize is the in-place resize of spec.resources.
	PodResize  = "InPlacePodLevelResourcesVerticalScaling"
	initResize = "InPlacePodVerticalScalingInitContainers"
	restartAll = "RestartAllContainersOnContainerExits"
)

// Features that kubelet has without declaring them. The agent of release 324d21b lacks them.
const (
	restartRules = "ContainerRestartRules"
	claims       = "DynamicResourceAllocation"
	envFiles     = "EnvFiles"
	sharedPID    = "UserNamespacesSharedPID"
)

// VolumeData is declared by an agent that takes snapshots, backs up, restores and replicates local volumes.
// An agent without it would mount an empty directory in place of a volume that waits for its data.
const VolumeData = "MusterVolumeData"

// DockerCompat is declared by an agent that implements the annotations of package dockercompat.
const DockerCompat = "MusterDockerCompat"

// level4 is declared by an agent that takes part in the features of feature level 4.
const level4 = "MusterLevel4"

// Level5 is declared by an agent that takes part in the features of feature level 5.
const Level5 = "MusterLevel5"

// level6 is declared by an agent that takes part in the features of feature level 6.
const level6 = "MusterLevel6"

// level7 is declared by an agent that takes part in the features of feature level 7.
const level7 = "MusterLevel7"

// Level returns the highest feature level whose features a node's agent supports, or 0 for a kubelet. The agents of
// levels 1 and 2 declare nothing, and both count as level 2.
func Level(node *corev1.Node) uint32 {
	switch declared := node.Status.DeclaredFeatures; {
	case !version.IsMuster(node.Status.NodeInfo.KubeletVersion):
		return 0
	case slices.Contains(declared, level7):
		return 7
	case slices.Contains(declared, level6):
		return 6
	case slices.Contains(declared, Level5):
		return 5
	case slices.Contains(declared, level4):
		return 4
	case slices.Contains(declared, VolumeData):
		return 3
	}
	return 2
}

// Declared returns the features of this version's agent, sorted.
func Declared() []string {
	return []string{restartRules, claims, envFiles, PodResize, initResize, DockerCompat, level4, Level5, level6, level7, VolumeData, restartAll, sharedPID}
}

// Required returns the features that a pod needs in order to start. It returns nil for most pods.
func Required(pod *corev1.Pod) []string {
	var list []string
	if restart.Customized(&pod.Spec) {
		list = append(list, restartRules)
	}
	if len(pod.Spec.ResourceClaims) > 0 || pod.Status.ExtendedResourceClaimStatus != nil {
		list = append(list, claims)
	}
	if readsEnvFile(pod.Spec.InitContainers) || readsEnvFile(pod.Spec.Containers) {
		list = append(list, envFiles)
	}
	if restart.AllPossible(&pod.Spec) {
		list = append(list, restartAll)
	}
	if !ptr.Deref(pod.Spec.HostUsers, true) && ptr.Deref(pod.Spec.ShareProcessNamespace, false) {
		list = append(list, sharedPID)
	}
	if pod.Annotations[dockercompat.ContainerOptions] != "" || pod.Annotations[dockercompat.HostNames] != "" {
		list = append(list, DockerCompat)
	}
	if dockercompat.NeedsLevel5(pod.Annotations) || pod.Annotations[dockercompat.ContainerRequests] != "" {
		list = append(list, Level5)
	}
	if dockercompat.NeedsLevel6(pod.Annotations) {
		list = append(list, level6)
	}
	return list
}

func readsEnvFile(containers []corev1.Container) bool {
	for i := range containers {
		if slices.ContainsFunc(containers[i].Env, func(e corev1.EnvVar) bool { return e.ValueFrom != nil && e.ValueFrom.FileKeyRef != nil }) {
			return true
		}
	}
	return false
}

// Missing returns the required features that a node lacks.
func Missing(required []string, node *corev1.Node) []string {
	var list []string
	for _, name := range required {
		implied := slices.Contains([]string{restartRules, claims, envFiles, sharedPID}, name) && !version.IsMuster(node.Status.NodeInfo.KubeletVersion)
		if !implied && !slices.Contains(node.Status.DeclaredFeatures, name) {
			list = append(list, name)
		}
	}
	return list
}
