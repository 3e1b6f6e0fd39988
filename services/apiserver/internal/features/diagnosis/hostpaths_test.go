package diagnosis_test

import (
	"testing"

	"github.com/musterhq/muster/internal/model/finding"
)

func TestLostHostPath(t *testing.T) {
	lost := finding.Finding{Code: finding.HostPathLost, Args: finding.Args{Key: "/srv/db"}}
	waits := waiting("ContainerCreating", "")
	rules{
		"two workloads share the problem": {
			list{pod("db-1", "", onNode, waits), eventWith("Pod", "db-1", "FailedMount", lost),
				pod("web-1", "", onNode, waits), eventWith("Pod", "web-1", "FailedMount", lost)},
			list{"FAILING HostPathLost … missing on node n1… | muster restore /srv/db"}},
	}.run(t)
}
