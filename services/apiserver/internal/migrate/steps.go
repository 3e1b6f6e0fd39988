package migrate

import "github.com/musterhq/muster/internal/model/level"

// floorSteps returns the steps that convert the forms of releases before level.Floor. They write to the store directly,
// because a server runs them before it is ready, when an admission webhook may be unreachable.
func floorSteps() []step {
	return []step{
		{"create the IPAddresses of cluster IPs", createIPAddresses},
		{"lengthen the six-second tolerations of pods", lengthenTolerations},
		{"list the manifests of tagged images", listTaggedImages},
		{"complete the open incidents", completeIncidents},
		{"record the damage of volume backups", recordBackupDamage},
		{"mark the unverified backups", markUnverifiedBackups},
		{"classify the problems of local volumes", classifyVolumeProblems},
		{"complete the states of rollouts", completeRolloutStates},
		{"record the complete rollouts of paused Deployments", recordCompleteRollouts},
	}
}

// stepsBefore returns the steps that run before a cluster reaches a level, in their order.
func stepsBefore(next uint32) []step {
	if next != level.NamespaceBoundary {
		return nil
	}
	return append(floorSteps(),
		step{"label the namespaces whose users run privileged pods", labelPrivileged},
		step{"share the backends that routes of other namespaces use", shareBackends},
	)
}
