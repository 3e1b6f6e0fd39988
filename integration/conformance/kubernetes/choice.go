package conformance

import (
	"slices"
	"strings"
)

// Choice is a part of the suite, chosen by the labels or the source directory of its specs.
type Choice struct {
	// filter is how ginkgo is asked for it.
	filter string
	// skips is the table of what is left out.
	skips string
	// has tells whether a spec with these labels is one of them.
	has func(labels []string) bool
	// files, if set, is a regular expression for the source files of the specs.
	files string
	// names, if set, is a regular expression for the names of the specs.
	names string
	// alone, if set, is part of the name of a spec that must not share the machine, although it is not marked Serial.
	alone string
}

// conformanceLabel is that of the specs which distributions are certified with.
const conformanceLabel = "Conformance"

// unstable are the labels of specs that ask for more than a cluster as it is: time, a broken
// node, or a feature that may not be there.
var unstable = []string{"Slow", "Disruptive", "Flaky", "Alpha", "Beta", "Deprecated"}

var (
	// Certified are the conformance specs. None is skipped.
	Certified = Choice{filter: conformanceLabel, has: func(labels []string) bool { return slices.Contains(labels, conformanceLabel) }}
	// Stable are the others that any cluster should pass.
	Stable = Choice{
		filter: "!" + conformanceLabel + " && Feature: isEmpty && !(" + strings.Join(unstable, " || ") + ")",
		skips:  stableTable,
		has: func(labels []string) bool {
			return !slices.ContainsFunc(labels, func(label string) bool {
				return label == conformanceLabel || strings.HasPrefix(label, "Feature:") || slices.Contains(unstable, label)
			})
		},
	}
	// Autoscaling are those about HorizontalPodAutoscalers. None is skipped. One spec has a tolerance of 2%, and its pods
	// consume up to 1.4 cores. If other specs starve those pods, they catch up in a burst that exceeds the tolerance.
	Autoscaling = ofFeature("HPA", "").withAlone("with small scale-up, large scale-down tolerances")
	// NetworkPolicies are those about what gets through to pods and out of them.
	NetworkPolicies = ofFeature("NetworkPolicy", networkPoliciesTable)
	// Gang are the scheduler's specs for gang scheduling, which Kubernetes disables by default. None is skipped.
	Gang = Choice{filter: "sig-scheduling && FeatureGate: containsAny GenericWorkload", has: func(labels []string) bool {
		return slices.Contains(labels, "sig-scheduling") && slices.Contains(labels, "FeatureGate:GenericWorkload")
	}}
	// Network are those about Services and the network that are no conformance specs.
	Network = Choice{filter: "sig-network && !" + conformanceLabel, skips: networkTable, has: func(labels []string) bool {
		return slices.Contains(labels, "sig-network") && !slices.Contains(labels, conformanceLabel)
	}}
	// Plugins are the mock CSI specs, which have no label, and the DRA specs, which include those for device plugins.
	Plugins = Choice{
		filter: "!" + conformanceLabel,
		skips:  pluginsTable,
		has:    func(labels []string) bool { return !slices.Contains(labels, conformanceLabel) },
		files:  "/e2e/(storage/csimock|dra)/",
	}
	// Local are the stable specs for PersistentVolumes on a node's directories and block devices.
	Local = ofStorage(`\[Driver: local\]|PersistentVolumes-local|loopback local block volume`)
	// HostPath are the stable specs that use the hostpath CSI driver.
	HostPath = ofStorage(`\[Driver: csi-hostpath\]|Volume metrics (Ephemeral|PVC) should`)
	// NFS are the stable specs for NFSv3 and NFSv4.
	NFS = ofStorage(`\[Driver: nfs3?\]|PersistentVolumes NFS`)
)

// ofStorage selects stable specs by name, because all storage drivers share their labels and source files.
func ofStorage(names string) Choice {
	return Choice{filter: Stable.filter, has: Stable.has, skips: storageTable, names: names}
}

// ofFeature are the specs that need a feature of the cluster.
func ofFeature(name, skips string) Choice {
	return Choice{filter: "Feature: containsAny " + name, skips: skips, has: func(labels []string) bool {
		return slices.Contains(labels, "Feature:"+name)
	}}
}

func (c Choice) withAlone(part string) Choice {
	c.alone = part
	return c
}
