package translate

import (
	"github.com/compose-spec/compose-go/v2/types"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// OverlappingWorkers returns the services with one replica and without ports whose updates start the new pod first, although
// the file does not ask for that.
func OverlappingWorkers(p *types.Project, plan *Plan) (names []string) {
	for _, s := range plan.Services {
		config := p.Services[s.Name]
		serves := len(config.Ports)+len(config.Expose)+len(s.URLs) > 0
		hasOrder := config.Deploy != nil && config.Deploy.UpdateConfig != nil && config.Deploy.UpdateConfig.Order != ""
		strategy, _, _ := unstructured.NestedString(s.Workload.Object, "spec", "strategy", "type")
		if !serves && !hasOrder && config.GetScale() == 1 && strategy == "RollingUpdate" {
			names = append(names, s.Name)
		}
	}
	return names
}
