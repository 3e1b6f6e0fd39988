package images

import (
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
)

// Record is what a project remembers about its images.
type Record struct {
	// Images has the images that were built or pulled, by their names in the Compose file.
	Images map[string]Pinned `json:"images,omitempty"`
	// Volumes has the VOLUMEs of the images that were read, in the order of the services' first deployment.
	Volumes []translate.ImageVolumes `json:"imageVolumes,omitempty"`
	// Checked has a hash of the pod template whose images were last pulled and read, by service.
	Checked map[string]string `json:"checked,omitempty"`
}

func (p *Provider) indexOfVolumes(service string) int {
	return slices.IndexFunc(p.Record.Volumes, func(v translate.ImageVolumes) bool { return v.Service == service })
}

// KnownVolumes returns the recorded VOLUME paths of a service's image.
func (p *Provider) KnownVolumes(service string) []string {
	if i := p.indexOfVolumes(service); i >= 0 {
		return p.Record.Volumes[i].Paths
	}
	return nil
}

// Pinned is an image with a digest. Created is set if the image was built.
type Pinned struct {
	Reference string    `json:"reference"`
	Created   time.Time `json:"created,omitzero"`
}
