package diagnosis

import (
	"fmt"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/finding"
)

// lostHostPath returns the problem of pods that wait for a directory whose backups have data.
func lostHostPath(p *podGroup, path string) *problem {
	node := p.pod.Spec.NodeName
	return &problem{
		id:    identify(finding.HostPathLost, node, path),
		cause: finding.HostPathLost,
		title: "The host path " + path + " has lost its data",
		explanation: fmt.Sprintf("The directory is missing on node %s, or was replaced by an empty directory. "+
			"Its pods wait, and its backups are kept.", node),
		next:    "Mount its disk if you can, or restore it. To start without the data, run `muster backup host-path accept PATH`.",
		command: forAdmin(advice.CommandLine("muster restore %s", path)),
	}
}
