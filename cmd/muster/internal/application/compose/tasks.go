package compose

import (
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
)

// omitTasks deselects the Jobs that must not run. Their dependents wait for what the Jobs would have waited for.
func (d *deployment) omitTasks() {
	for _, task := range slices.Clone(d.Units) {
		if !isTask(task.Workload) {
			continue
		}
		if d.isOutrun(task) {
			d.Plan.Warnings = append(d.Plan.Warnings, "service "+task.Name()+" does not run, because a task has already run with "+
				"a newer image that was rolled back: push a working image, or commit another tag")
		} else if !d.KeepCompletedTasks || !d.hasCompleted(task) {
			continue
		}
		d.Units = slices.DeleteFunc(d.Units, func(u *unit.Unit) bool { return u == task })
		isOnTask := func(n translate.Dependency) bool { return task.HasAny([]string{n.Service}) }
		for _, u := range d.Units {
			for i, svc := range u.Services {
				if slices.ContainsFunc(svc.DependsOn, isOnTask) {
					u.Services[i].DependsOn = slices.Concat(svc.DependsOn, inheritedFrom(task))
				}
			}
		}
	}
}

func (d *deployment) isOutrun(task *unit.Unit) bool {
	return slices.ContainsFunc(task.Services, func(svc workload.Service) bool {
		return slices.Contains(d.OutrunTags, d.file.Services[svc.Name].Image)
	})
}

// hasCompleted reports whether a task has succeeded as it is planned.
func (d *deployment) hasCompleted(task *unit.Unit) bool {
	live := d.Before.Get(watched.KeyOf(task.Workload))
	if live == nil || !unit.Succeeded(live, workload.Pods(d.Before, live)) {
		return false
	}
	return !jobChanged(live, task.Workload) || (d.OnlyImages && haveSameImages(live, task.Workload))
}

// inheritedFrom returns a task's dependencies as an order only, which restarts nothing.
func inheritedFrom(task *unit.Unit) []translate.Dependency {
	dependencies := slices.Clone(task.Services[0].DependsOn)
	for i := range dependencies {
		dependencies[i].Restart = false
	}
	return dependencies
}
