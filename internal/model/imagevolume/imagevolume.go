// Package imagevolume has what agents and clients agree on about the paths that an image declares as VOLUME.
//
// A VOLUME that lies in a writable PVC, host path or NFS volume is a part of that volume. Any other VOLUME without a
// mount gets a temporary directory, which ends with its pod at the latest.
package imagevolume

import (
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/poddata"
)

const (
	// InspectCommand is the command of a container that only asks for its image. The agent pulls the image, reports its
	// VOLUMEs as temporary, and leaves the container waiting with ReasonInspected. Other nodes pull the image too, and
	// then fail to start the command.
	InspectCommand  = "/muster.io/inspect-image"
	ReasonInspected = "ImageInspected"

	// StatusName is the name of a temporary directory in the volumeMounts of a container's status. It is not a valid
	// name for a pod's volume.
	StatusName = ".image-volume"
	// portStatusName is like StatusName for the port of an inspected image, for which a container's status has no field.
	portStatusName = ".image-port"

	// HandoverAnnotation on a pod is a JSON list of Handovers.
	HandoverAnnotation = "muster.io/image-volume-handover"
)

// Inspects reports whether a container has InspectCommand.
func Inspects(c *corev1.Container) bool { return len(c.Command) == 1 && c.Command[0] == InspectCommand }

// Temporary returns the paths of the VOLUMEs that a container has in temporary directories.
func Temporary(status *corev1.ContainerStatus) (paths []string) {
	for _, m := range status.VolumeMounts {
		if m.Name == StatusName {
			paths = append(paths, m.MountPath)
		}
	}
	return paths
}

// PortStatus returns the entry of volumeMounts in which an inspected container reports its image's lowest exposed TCP port.
func PortStatus(port int32) corev1.VolumeMountStatus {
	return corev1.VolumeMountStatus{Name: portStatusName, MountPath: strconv.Itoa(int(port))}
}

// Port returns the port of PortStatus, or 0.
func Port(status *corev1.ContainerStatus) int32 {
	for _, m := range status.VolumeMounts {
		port, err := strconv.ParseUint(m.MountPath, 10, 16)
		if m.Name == portStatusName && err == nil {
			return int32(port)
		}
	}
	return 0
}

// AnyTemporary reports whether a container of the pod has a VOLUME in a temporary directory. It reads only the status.
func AnyTemporary(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return len(Temporary(&c)) > 0 })
}

// Hiding returns the path of a temporary directory that hides a place in one of the pod's volumes, or "". Only agents
// before feature level 5 mount such directories.
func Hiding(pod *corev1.Pod) (string, Place) {
	for _, status := range pod.Status.ContainerStatuses {
		i := slices.IndexFunc(pod.Spec.Containers, func(c corev1.Container) bool { return c.Name == status.Name })
		if i < 0 {
			continue
		}
		for _, target := range Temporary(&status) {
			if place, ok := Locate(&pod.Spec, &pod.Spec.Containers[i], target); ok {
				return target, place
			}
		}
	}
	return "", Place{}
}

// Place is where storage that outlives the pod has a container's path.
type Place struct {
	poddata.Location
	Mount *corev1.VolumeMount
	// Below is the path relative to the mount, or "" for the mount itself.
	Below string
}

// Locate returns the place of an absolute, clean path. It returns false unless the container's innermost mount that
// contains the path is writable and outlives the pod.
func Locate(spec *corev1.PodSpec, c *corev1.Container, target string) (Place, bool) {
	var place Place
	for i, m := range c.VolumeMounts {
		below, ok := Within(path.Join("/", m.MountPath), target)
		if ok && (place.Mount == nil || len(below) < len(place.Below)) {
			place.Mount, place.Below = &c.VolumeMounts[i], below
		}
	}
	if place.Mount == nil || place.Mount.ReadOnly {
		return Place{}, false
	}
	locations := poddata.Of(spec)
	i := slices.IndexFunc(locations, func(l poddata.Location) bool { return l.Volume == place.Mount.Name && l.Writable })
	if i < 0 {
		return Place{}, false
	}
	place.Location = locations[i]
	return place, true
}

// Within returns target relative to dir, or "" if they are equal, and whether dir contains target. Both are absolute and clean.
func Within(dir, target string) (below string, ok bool) {
	if dir == target {
		return "", true
	}
	return strings.CutPrefix(target, strings.TrimSuffix(dir, "/")+"/")
}

// Handover asks the agent to move a temporary directory into a PVC when the pod has stopped. The PVC has a local volume
// on the pod's node.
type Handover struct {
	Container string `json:"container"`
	// Path is the VOLUME.
	Path string `json:"path"`
	// Claim is the name of the PVC, and SubPath the directory in it, or "" for its root.
	Claim   string `json:"claim"`
	SubPath string `json:"subPath,omitempty"`
}

// Handovers returns the value of a pod's HandoverAnnotation.
func Handovers(pod *corev1.Pod) (handovers []Handover, err error) {
	text, ok := pod.Annotations[HandoverAnnotation]
	if !ok {
		return nil, nil
	}
	if err := bounded.UnmarshalJSON([]byte(text), &handovers); err != nil {
		return nil, fmt.Errorf("read the annotation %s: %w", HandoverAnnotation, err)
	}
	for _, h := range handovers {
		if h.Claim == "" || (h.SubPath != "" && !filepath.IsLocal(h.SubPath)) {
			return nil, fmt.Errorf("the annotation %s needs the name of a PVC, and a subPath within that PVC", HandoverAnnotation)
		}
	}
	return handovers, nil
}
