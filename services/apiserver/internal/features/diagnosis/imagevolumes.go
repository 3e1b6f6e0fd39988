package diagnosis

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/imagevolume"
)

// hiddenVolumes reports the workloads whose data seems to be in a volume, but is in a temporary directory of a pod.
func (s *volumeRules) hiddenVolumes() {
	for item := range s.source.Items(pods.resource, s.namespace) {
		if !item.Summary().HidesVolume {
			continue
		}
		pod := as[corev1.Pod](item.Object())
		path, place := imagevolume.Hiding(pod)
		owner := s.workloadOf(pod)
		s.report(&problem{cause: finding.ImageVolumeHidesVolume, subject: owner, command: pods.of(pod).describe(),
			title: "The data of " + owner.name + " is not in its volume",
			explanation: fmt.Sprintf("An older agent started pod %s with a temporary directory at its image's VOLUME %s. "+
				"The files there are not in volume %s, so backups omit them.", pod.Name, path, place.Volume),
			next: "Scale the workload to 0 and back, or run `muster compose up`. The node moves the files into the volume when the pod stops."})
	}
}
