package containerd

import (
	"context"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"
)

// CheckVersion returns an error if containerd is older than the oldest tested version. It returns nil while
// containerd is not responding, which Version reports.
func (r *Runtime) CheckVersion(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	reported, _ := r.client.Version(ctx) // An empty version passes.
	return checkVersion(reported.Version)
}

// checkVersion accepts text that is not a version, because a custom build may report only its commit.
func checkVersion(reported string) error {
	oldest := version.MajorMinor(1, 6)
	found, err := version.ParseGeneric(reported)
	if err == nil && found.LessThan(oldest) {
		return fmt.Errorf("containerd %s is too old: upgrade it to %s or later", strings.TrimPrefix(reported, "v"), oldest)
	}
	return nil
}
