package pod

import (
	"fmt"
	"regexp"

	"k8s.io/component-helpers/node/util/sysctl"
)

var sysctlPattern = regexp.MustCompile(`^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[./])*([a-z0-9][-_a-z0-9]*)?[a-z0-9*]$`)

// CheckUnsafeSysctls rejects names and patterns (ending in *) that are invalid or not namespaced.
func CheckUnsafeSysctls(patterns []string) error {
	for _, p := range patterns {
		if !sysctlPattern.MatchString(p) {
			return fmt.Errorf("%q is not a valid sysctl name (such as kernel.msgmax) or pattern (such as net.core.*)", p)
		}
		// Setting user.* for a pod would also affect the host.
		if ns, _, _ := sysctl.GetNamespace(p); ns == sysctl.UnknownNamespace || ns == sysctl.UserNamespace {
			return fmt.Errorf("sysctl %q is not namespaced (only net.*, fs.mqueue.*, kernel.sem, kernel.shm*, kernel.msg* and kernel.domainname are): "+
				"set it on the host, for example in /etc/sysctl.d", p)
		}
	}
	return nil
}
