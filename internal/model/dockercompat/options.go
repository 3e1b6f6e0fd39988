package dockercompat

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Options are the settings of one container for which a pod has no field.
type Options struct {
	// User is USER or USER:GROUP, as names in the image or as numbers. It replaces the image's user.
	User string `json:"user,omitempty"`
	// Groups are supplementary groups, as names in the image or as numbers.
	Groups []string `json:"groups,omitempty"`
	// Ulimits has keys such as "nofile".
	Ulimits map[string]Ulimit `json:"ulimits,omitempty"`
	// FillVolumes lists mount paths of PVCs. A volume that is empty gets the image's files at that path.
	FillVolumes []string `json:"fillVolumes,omitempty"`
	// Healthcheck enables Docker's rules for health checks, even if it is empty.
	Healthcheck *Healthcheck `json:"healthcheck,omitempty"`
}

// Ulimit is a resource limit of a process. -1 is unlimited.
type Ulimit struct {
	Soft int64 `json:"soft"`
	Hard int64 `json:"hard"`
}

// Healthcheck runs the container's readiness probe, or else the image's HEALTHCHECK, and reports the condition Healthy.
// A zero field has the image's value, or else Docker's default.
type Healthcheck struct {
	Interval      metav1.Duration `json:"interval,omitzero"`
	Timeout       metav1.Duration `json:"timeout,omitzero"`
	StartPeriod   metav1.Duration `json:"startPeriod,omitzero"`
	StartInterval metav1.Duration `json:"startInterval,omitzero"`
	Retries       int32           `json:"retries,omitempty"`
}
