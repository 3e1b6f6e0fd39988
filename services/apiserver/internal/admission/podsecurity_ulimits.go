package admission

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	psapolicy "k8s.io/pod-security-admission/policy"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// checkUlimits is an additional check of the level baseline. High ulimits would replace capabilities that the level
// forbids: SYS_RESOURCE, SYS_NICE and IPC_LOCK.
func checkUlimits(meta *metav1.ObjectMeta) psapolicy.CheckResult {
	options, _ := dockercompat.DecodeOptions(meta.Annotations) // No agent starts a pod with invalid options.
	var details []string
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if limits := options[name].PrivilegedUlimits(); len(limits) > 0 {
			details = append(details, fmt.Sprintf("container %.63q must not set %s", name, strings.Join(limits, " or ")))
		}
	}
	if len(details) == 0 {
		return psapolicy.CheckResult{Allowed: true}
	}
	return psapolicy.CheckResult{ForbiddenReason: "ulimits", ForbiddenDetail: strings.Join(details, "; ")}
}
