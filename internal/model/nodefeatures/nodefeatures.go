// Package nodefeatures matches what a pod needs with a node's status.declaredFeatures, so that no pod runs on
// a node that would ignore or reject one of its fields.
package nodefeatures

import (
	"bytes"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/level"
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

// Features that kubelet has without declaring them. Servers of v0.6.0 require them of an agent.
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

// Features that only servers of v0.6.0 read.
const (
	level4 = "MusterLevel4"
	level5 = "MusterLevel5"
)

// level6 is declared by an agent that takes part in the features of feature level 6.
const level6 = "MusterLevel6"

// level7 is declared by an agent that takes part in the features of feature level 7.
const level7 = "MusterLevel7"

// Level returns the highest feature level whose features a node's agent supports, or 0 for a kubelet. Every agent
// below level.Floor counts as one level below it.
func Level(node *corev1.Node) uint32 {
	switch declared := node.Status.DeclaredFeatures; {
	case !version.IsMuster(node.Status.NodeInfo.KubeletVersion):
		return 0
	case slices.Contains(declared, level7):
		return 7
	case slices.Contains(declared, level6):
		return level.Floor
	}
	return level.Floor - 1
}

// Outdated reports whether a node's agent is below level.Floor. Such a node gets no new pods, and its pods keep running.
func Outdated(node *corev1.Node) bool { return Level(node) == level.Floor-1 }

// MayBeOutdated reports whether Outdated can be true for a Node in its protobuf encoding. It is far cheaper than decoding.
func MayBeOutdated(encoded []byte) bool { return !bytes.Contains(encoded, []byte(level6)) }

// Declared returns the features of this version's agent, sorted.
func Declared() []string {
	return []string{restartRules, claims, envFiles, PodResize, initResize, DockerCompat, level4, level5, level6, level7, VolumeData, restartAll, sharedPID}
}

// Required returns the features that a pod needs in order to start, and that a kubelet may lack. It returns nil for most pods.
func Required(pod *corev1.Pod) []string {
	var list []string
	if restart.AllPossible(&pod.Spec) {
		list = append(list, restartAll)
	}
	if a := pod.Annotations; a[dockercompat.ContainerOptions] != "" || a[dockercompat.HostNames] != "" || a[dockercompat.ContainerRequests] != "" {
		list = append(list, DockerCompat)
	}
	return list
}

// Missing returns the required features that a node lacks.
func Missing(required []string, node *corev1.Node) []string {
	var list []string
	for _, name := range required {
		if !slices.Contains(node.Status.DeclaredFeatures, name) {
			list = append(list, name)
		}
	}
	return list
}
