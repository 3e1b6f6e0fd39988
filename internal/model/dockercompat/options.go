package dockercompat

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Options are the settings of one container for which a pod has no field.
type Options struct {
	// User is USER or USER:GROUP, as names in the image or as numbers. It replaces the image's user.
	User string `json:"user,omitempty"`
	// Groups are supplementary groups, as names in the image or as numbers.
	Groups []string `json:"groups,omitempty"`
	// Ulimits has keys such as "nofile".
	Ulimits map[string]Ulimit `json:"ulimits,omitempty"`
	// FillVolumes lists mount paths of PVC, NFS or emptyDir volumes. A volume that is empty gets the image's files at that path.
	FillVolumes []string `json:"fillVolumes,omitempty"`
	// FileOwners maps mount paths of secret, configMap or projected volumes to the UID:GID of their files, as numbers.
	FileOwners map[string]string `json:"fileOwners,omitempty"`
	// ClearEntrypoint ignores the image's ENTRYPOINT, and keeps its CMD.
	ClearEntrypoint bool `json:"clearEntrypoint,omitempty"`
	// Healthcheck enables Docker's rules for health checks, even if it is empty.
	Healthcheck *Healthcheck `json:"healthcheck,omitempty"`
}

// Unlimited is the highest value of a Ulimit that the node can grant.
const Unlimited = -1

// Ulimit is a resource limit of a process. Its values may be Unlimited.
type Ulimit struct {
	Soft int64 `json:"soft"`
	Hard int64 `json:"hard"`
}

// Healthcheck runs the container's readiness probe, or else the image's HEALTHCHECK, and reports the condition Healthy.
// A zero field has the image's value, or else Docker's default. An exec probe can refer to any of the container's
// variables as $(NAME).
type Healthcheck struct {
	Interval      metav1.Duration `json:"interval,omitzero"`
	Timeout       metav1.Duration `json:"timeout,omitzero"`
	StartPeriod   metav1.Duration `json:"startPeriod,omitzero"`
	StartInterval metav1.Duration `json:"startInterval,omitzero"`
	Retries       int32           `json:"retries,omitempty"`
}

// maxOptions is the size limit of ContainerOptions, in bytes.
const maxOptions = 32 << 10

// EncodeOptions returns the value of ContainerOptions. Equal options have the same value.
func EncodeOptions(byContainer map[string]Options) string {
	text, _ := json.Marshal(byContainer) // These types always have a JSON form.
	return string(text)
}

// DecodeOptions returns the options by container name, or nil without the annotation. It checks only the syntax.
func DecodeOptions(annotations map[string]string) (byContainer map[string]Options, err error) {
	text, ok := annotations[ContainerOptions]
	if !ok {
		return nil, nil
	}
	if len(text) > maxOptions {
		return nil, fmt.Errorf("it exceeds %d KiB", maxOptions>>10)
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&byContainer); err != nil {
		return nil, err
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("text follows the object")
	}
	return byContainer, nil
}
