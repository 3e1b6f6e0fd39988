package image

import (
	"errors"

	corev1 "k8s.io/api/core/v1"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/imagepull"
)

// hidingError is the error of a pull from several hosts, of which containerd reports only one.
type hidingError interface {
	error
	// Hidden lists the errors of the other hosts.
	Hidden() string
}

// pullFinding returns the cause of a failed pull. A mirror's "not found" is not the cause if another host has failed.
func pullFinding(c *corev1.Container, err error) finding.Finding {
	args := imagepull.Classify(c.Image, shorten(err.Error()))
	hidden := hiddenErrors(err)
	if args.Fault == finding.ImageNotFound && hidden != "" {
		args = finding.Args{Fault: finding.RegistryFailed, Detail: shorten(hidden)}
	}
	args.Container = c.Name
	return finding.Finding{Code: finding.ImagePull, Args: args}
}

// hiddenErrors returns the hidden errors of the first attempt that has any, or "".
func hiddenErrors(err error) string {
	attempts := []error{err}
	if all, ok := errors.AsType[utilerrors.Aggregate](err); ok { // An Aggregate has no Unwrap method.
		attempts = all.Errors()
	}
	for _, attempt := range attempts {
		if hiding, ok := errors.AsType[hidingError](attempt); ok {
			return hiding.Hidden()
		}
	}
	return ""
}
