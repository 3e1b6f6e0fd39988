package compose

import (
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
)

// isUnscheduled reports whether a unit is the CronJob of a selected job that no longer has a schedule.
func (d *deployment) isUnscheduled(u *unit) bool {
	job, isJob := d.file.AllJobs()[u.name()]
	hasSchedule := job.Triggers != nil && len(job.Triggers.Schedule) > 0
	isSelected := len(d.Services) == 0 && !slices.Contains(d.Skip, u.name())
	return isJob && isSelected && !hasSchedule && workload.IsScheduled(u.workload)
}
