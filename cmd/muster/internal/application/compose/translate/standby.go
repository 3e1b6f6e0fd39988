package translate

import (
	"maps"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/internal/model/localvolume"
)

// standbyKeys has the PersistentVolume annotation for each key of x-muster.
var standbyKeys = map[string]string{
	"standby":          localvolume.AnnotationStandby,
	"standby_interval": localvolume.AnnotationInterval,
	"failover":         localvolume.AnnotationFailover,
}

// standbyPolicy returns the annotations that an x-muster asks for.
func (t *translator) standbyPolicy(settings types.Extensions, at project.Path) map[string]string {
	policy := map[string]string{}
	for _, key := range sortedKeys(standbyKeys) {
		value := extension(settings, key)
		if value == "" {
			continue
		}
		if problem := localvolume.PolicyProblem(standbyKeys[key], value); problem != "" {
			t.reject(at.At("x-muster", key), "x-muster.%s %s", key, problem)
		}
		policy[standbyKeys[key]] = value
	}
	return policy
}

// requestStandby records a mount's settings. Those at the top level apply to all PVCs that the project creates.
func (t *translator) requestStandby(volume Volume, settings types.Extensions, at project.Path) {
	policy := map[string]string{}
	if !volume.External {
		policy = t.standbyPolicy(t.project.Extensions, nil)
	}
	own := t.standbyPolicy(settings, at)
	maps.Copy(policy, t.plan.Mounts.Standbys[volume.Claim])
	maps.Copy(policy, own)
	switch {
	case len(policy) == 0:
	case policy[localvolume.AnnotationStandby] == "":
		t.reject(at, "x-muster.failover and x-muster.standby_interval need x-muster.standby; set it to true or false")
	case !t.options.ReadsImages:
		t.warn(at, "only up applies x-muster.standby; name a StorageClass that has standbys in x-muster.storage_class")
	default:
		t.plan.Mounts.Standbys[volume.Claim] = policy
	}
}
