// Package capture decides before which updates the data of an application is captured.
package capture

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/internal/model/poddata"
)

// Annotation has the application's Mode. It can be on any object of a set of manifests.
const Annotation = "muster.io/capture-on-update"

// Mode is an application's setting.
type Mode string

// The modes. Auto is the default, and updates even if no capture is possible.
const (
	Auto   Mode = ""
	Always Mode = "always"
	Never  Mode = "never"
)

// Values names the valid settings for users.
const Values = "auto, always or never"

// ParseMode returns false for an invalid setting.
func ParseMode(text string) (Mode, bool) {
	if text == "auto" {
		return Auto, true
	}
	return Mode(text), slices.Contains([]Mode{Auto, Always, Never}, Mode(text))
}

// Update is the change of an application from one revision to another.
type Update struct {
	Before, After []prune.Object
	// RepeatsTasks is true if the deployment also runs tasks that are unchanged. SkipsTasks is true if it runs no task.
	RepeatsTasks, SkipsTasks bool
	// ChangesUnknown is true if the application changes objects that are in neither list.
	ChangesUnknown bool
}

// Endangers reports whether the application may have data, and runs other code or a task. Any service can migrate a
// database, also one without a volume.
func (u Update) Endangers() bool {
	hasData := slices.ContainsFunc(u.Before, holdsData) || slices.ContainsFunc(u.After, holdsData)
	return u.ChangesUnknown || (hasData && (u.RepeatsTasks || slices.ContainsFunc(u.After, u.runsOtherCode)))
}

func holdsData(o prune.Object) bool {
	switch typed := o.Object.(type) {
	case *corev1.PersistentVolumeClaim:
		return true
	case *appsv1.StatefulSet:
		if len(typed.Spec.VolumeClaimTemplates) > 0 {
			return true
		}
	}
	isWrittenClaim := func(l poddata.Location) bool { return l.Kind == poddata.Claim && l.Writable }
	return o.Template() != nil && slices.ContainsFunc(poddata.Of(&o.Template().Spec), isWrittenClaim)
}

func (u Update) runsOtherCode(next prune.Object) bool {
	if next.Template() == nil || (isTask(next) && u.SkipsTasks) {
		return false
	}
	i := slices.IndexFunc(u.Before, func(o prune.Object) bool {
		return o.Kind == next.Kind && o.GetNamespace() == next.GetNamespace() && o.GetName() == next.GetName() && o.Template() != nil
	})
	switch {
	case i < 0:
		return true
	case isTask(next): // Any change runs it again.
		return !equality.Semantic.DeepEqual(u.Before[i].Template(), next.Template())
	}
	return !slices.EqualFunc(code(u.Before[i]), code(next), slices.Equal)
}

func isTask(o prune.Object) bool {
	policy := o.Template().Spec.RestartPolicy
	ends := policy == corev1.RestartPolicyNever || policy == corev1.RestartPolicyOnFailure
	return o.Kind.Kind == "Job" || (o.Kind.Kind == "Pod" && ends)
}

// code returns a workload's images and commands. An image volume can have a project's scripts.
func code(w prune.Object) (all [][]string) {
	spec := w.Template().Spec
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
		all = append(all, slices.Concat([]string{c.Image}, c.Command, c.Args))
	}
	for _, v := range spec.Volumes {
		if v.Image != nil {
			all = append(all, []string{v.Image.Reference})
		}
	}
	return all
}
