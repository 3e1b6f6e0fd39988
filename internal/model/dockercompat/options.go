package dockercompat

import (
	"encoding/json"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/bounded"
)

// Options are the settings of one container for which a pod has no field. Their JSON is in pod templates, so a change
// of the order of the fields would replace pods.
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
	// Restart enables Docker's delays between restarts, even if it is empty.
	Restart *RestartOptions `json:"restart,omitempty"`
	// StopTimeoutSeconds limits the time between the stop signal and SIGKILL, within the pod's grace period.
	StopTimeoutSeconds *int64 `json:"stopTimeoutSeconds,omitempty"`
	// NoServiceVariables omits the variables that describe Services, including KUBERNETES_SERVICE_HOST.
	NoServiceVariables bool `json:"noServiceVariables,omitempty"`
	// AwaitAttach delays the container's start until a client has attached, so that the client gets all output.
	AwaitAttach bool `json:"awaitAttach,omitempty"`
	// PrivatePID exempts the container from the pod's hostPID and shareProcessNamespace.
	PrivatePID bool `json:"privatePID,omitempty"`
	// PrivateIPC gives the container a dedicated IPC namespace and /dev/shm.
	PrivateIPC bool     `json:"privateIPC,omitempty"`
	Devices    []Device `json:"devices,omitempty"`
	// DeviceRules allow access to more devices, in the format of ParseDeviceRule.
	DeviceRules []string `json:"deviceRules,omitempty"`
	// Tmpfs maps paths in the container to mount options, such as "size=64m,mode=1777". Each path gets an empty tmpfs
	// whenever the container starts.
	Tmpfs map[string]string `json:"tmpfs,omitempty"`
	// SeededFiles maps the mount paths of writable files to the secret volumes that have their sources.
	SeededFiles map[string]string `json:"seededFiles,omitempty"`
}

// RestartOptions refine the restartPolicy of a regular container. Its state is terminated only if no restart follows.
type RestartOptions struct {
	// Limit is the number of restarts after which a failed container stays stopped, or nil for no limit. The pod then fails
	// only if its own restartPolicy is Never, so that a ReplicaSet does not replace it.
	Limit *int32 `json:"limit,omitempty"`
}

// OptionsOf returns the options of one container, without validating them.
func OptionsOf(annotations map[string]string, container string) Options {
	all, _ := DecodeOptions(annotations) // No container starts with invalid options.
	return all[container]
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

// maxOptions is the size limit of ContainerOptions and of ContainerRequests, in bytes.
const maxOptions = 32 << 10

// EncodeOptions returns the value of ContainerOptions. Equal options have the same value.
func EncodeOptions(byContainer map[string]Options) string {
	text, _ := json.Marshal(byContainer) // These types always have a JSON form.
	return string(text)
}

// DecodeOptions returns the options by container name, or nil without the annotation. It checks only the syntax.
func DecodeOptions(annotations map[string]string) (byContainer map[string]Options, err error) {
	return decode[Options](annotations, ContainerOptions)
}

func decode[T any](annotations map[string]string, key string) (byContainer map[string]T, err error) {
	text, ok := annotations[key]
	if !ok {
		return nil, nil
	}
	if len(text) > maxOptions {
		return nil, fmt.Errorf("it exceeds %d KiB", maxOptions>>10)
	}
	if err := bounded.UnmarshalJSONStrict([]byte(text), &byContainer); err != nil {
		return nil, err
	}
	return byContainer, nil
}
