package dockercompat

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/lbpool"
)

// Annotations of Services for published ports and networks.
const (
	// Published is "true" if a node with an endpoint serves the Service's ports like host ports: on all of the node's
	// addresses, and with the client's address.
	Published = "muster.io/published"
	// Networks is a JSON array of Network.
	Networks = "muster.io/networks"
)

// NetworkLabelPrefix starts the label that a pod has for each of its networks.
const NetworkLabelPrefix = "com.docker.compose.network/"

// Limits of Networks: its size in bytes, and its names and links on all networks together.
const maxNetworksSize, maxNetworkNames = 32 << 10, 500

// Network has the DNS names of a Service on one Docker network.
type Network struct {
	Name string `json:"name"`
	// Label is the key of the label that the network's members in the Service's namespace have.
	Label string `json:"label"`
	// Shared exchanges names with the other namespaces that share a network with this name.
	Shared bool     `json:"shared,omitempty"`
	Names  []string `json:"names,omitempty"`
	// Links maps additional names, for the Service's namespace only, to names on a shared network.
	Links map[string]string `json:"links,omitempty"`
}

// IsPublished reports whether a Service has a valid annotation Published.
func IsPublished(service *corev1.Service) bool {
	return Enabled(service.Annotations, Published) && checkPublished(service) == nil
}

func checkPublished(service *corev1.Service) error {
	if service.Spec.Type != corev1.ServiceTypeLoadBalancer && service.Spec.Type != corev1.ServiceTypeNodePort {
		return errors.New("requires the type LoadBalancer or NodePort")
	}
	if len(lbpool.SourceRanges(service)) > 0 {
		return errSourceRanges
	}
	return nil
}

// errSourceRanges does not invalidate a Service, so that you can restrict one that `muster compose` manages.
var errSourceRanges = errors.New("has no effect with loadBalancerSourceRanges, which would not protect the node's addresses")

// NetworkWarnings reports the annotations Networks and Published that are valid, but have no effect.
func NetworkWarnings(service *corev1.Service) []string {
	if Enabled(service.Annotations, Published) && errors.Is(checkPublished(service), errSourceRanges) {
		return []string{fmt.Sprintf("metadata.annotations[%s]: %v", Published, errSourceRanges)}
	}
	return nil
}

// EncodeNetworks returns the value of Networks.
func EncodeNetworks(networks []Network) string {
	text, _ := json.Marshal(networks) // This type always has a JSON form.
	return string(text)
}

// NetworksOf returns the networks of a Service, or nil without the annotation. An older version may have stored any value.
func NetworksOf(service *corev1.Service) (networks []Network, err error) {
	text, ok := service.Annotations[Networks]
	switch {
	case !ok:
		return nil, nil
	case service.Spec.Type == corev1.ServiceTypeExternalName:
		return nil, errors.New("an ExternalName Service cannot join a network")
	case len(text) > maxNetworksSize:
		return nil, fmt.Errorf("must not exceed %d KiB", maxNetworksSize>>10)
	case !json.Valid([]byte(text)):
		return nil, errors.New("must be a JSON array of networks")
	}
	if err := bounded.UnmarshalJSONStrict([]byte(text), &networks); err != nil {
		return nil, fmt.Errorf("must be a JSON array of networks: %s", short(err.Error()))
	}
	count := 0
	for _, network := range networks {
		if err := network.check(); err != nil {
			return nil, fmt.Errorf("network %q: %w", short(network.Name), err)
		}
		count += len(network.Names) + len(network.Links)
	}
	if count > maxNetworkNames {
		return nil, fmt.Errorf("must have at most %d names and links", maxNetworkNames)
	}
	return networks, nil
}

func (n Network) check() error {
	if n.Name == "" {
		return errors.New("name is required")
	}
	if !strings.HasPrefix(n.Label, NetworkLabelPrefix) || len(validation.IsQualifiedName(n.Label)) > 0 {
		return fmt.Errorf("label must be a label key that starts with %s", NetworkLabelPrefix)
	}
	for _, name := range slices.Concat(n.Names, slices.Sorted(maps.Keys(n.Links)), slices.Sorted(maps.Values(n.Links))) {
		if err := CheckName(name); err != nil {
			return fmt.Errorf("the name %q %w", short(name), err)
		}
	}
	return nil
}

// ValidateNetworking checks the annotations Networks and Published.
func ValidateNetworking(service *corev1.Service) field.ErrorList {
	path := field.NewPath("metadata", "annotations")
	errs := validateFlag(service.Annotations, Published, path)
	err := checkPublished(service)
	if Enabled(service.Annotations, Published) && err != nil && !errors.Is(err, errSourceRanges) {
		errs = append(errs, field.Forbidden(path.Key(Published), err.Error()))
	}
	if _, err := NetworksOf(service); err != nil {
		errs = append(errs, field.Invalid(path.Key(Networks), short(service.Annotations[Networks]), err.Error()))
	}
	return errs
}
