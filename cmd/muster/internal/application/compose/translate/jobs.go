package translate

import (
	"strconv"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/robfig/cron/v3"
	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

// punctualSeconds is how late a run may start if its schedule skips missed runs.
const punctualSeconds = 30

// scheduleJobs replaces the Job of each scheduled job with a CronJob for each schedule.
func (t *translator) scheduleJobs() {
	var services []Service
	for _, planned := range t.plan.Services {
		s := t.byName[planned.Name]
		schedules := project.Schedules(t.project.Project, s.Name)
		if project.IsJob(t.project.Project, s.Name) {
			t.checkJob(s, schedules)
		}
		if len(schedules) == 0 || len(s.pod.members) > 1 {
			services = append(services, planned)
			continue
		}
		job := planned.Workload
		for i, schedule := range schedules {
			planned.Workload = t.cronJob(s, job, i, schedule)
			services = append(services, planned)
		}
	}
	t.plan.Services = services
}

func (t *translator) isScheduled(s *service) bool {
	return len(project.Schedules(t.project.Project, s.Name)) > 0
}

func (t *translator) checkJob(s *service, schedules []types.ScheduleConfig) {
	if _, key := t.joined(s); key != "" {
		t.reject(s.at.At(key), "a job runs in a separate pod, so it cannot share a service's namespaces; remove %s", key)
	}
	for _, name := range sortedKeys(s.DependsOn) {
		eitherIsScheduled := len(schedules) > 0 || len(project.Schedules(t.project.Project, name)) > 0
		if eitherIsScheduled && project.IsJob(t.project.Project, name) {
			t.reject(s.at.At("depends_on", name), "a scheduled job cannot be ordered with another job; run both commands in one job")
		}
	}
	if len(schedules) > 1 {
		t.warn(s.at.At("triggers", "schedule"), "each schedule is a separate CronJob, so the runs of different schedules can overlap")
	}
}

func (t *translator) cronJob(s *service, workload *unstructured.Unstructured, i int, schedule types.ScheduleConfig) *unstructured.Unstructured {
	at := s.at.At("triggers", "schedule", index(i))
	if _, err := cron.ParseStandard("TZ=UTC " + schedule.Cron); err != nil {
		t.reject(at, "the schedule %q is invalid: %v; write five fields, such as \"30 2 * * *\"", schedule.Cron, err)
	}
	var job batchv1.Job
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(workload.Object, &job); err != nil {
		panic(err) // The workload was converted from this type.
	}
	cronJob := &batchv1.CronJob{ObjectMeta: job.ObjectMeta}
	name := s.pod.name
	if i > 0 {
		name = hashedName(name+"-"+strconv.Itoa(i+1), s.Name, i)
	}
	cronJob.Name = t.objectName("CronJob", name, s)
	cronJob.Spec.Schedule = schedule.Cron
	cronJob.Spec.ConcurrencyPolicy = batchv1.ForbidConcurrent
	cronJob.Spec.JobTemplate.Spec = job.Spec
	// A Job without labels would inherit those of its pods, and look like a service of the project.
	cronJob.Spec.JobTemplate.Labels = map[string]string{LabelService: s.pod.name}
	if schedule.Timezone != "" {
		cronJob.Spec.TimeZone = &schedule.Timezone
	}
	// A CronJob has one setting for all late runs, whether the cluster was down or the previous run was too long.
	skips := schedule.MissedFires == "skip"
	if skips {
		cronJob.Spec.StartingDeadlineSeconds = new(int64(punctualSeconds))
	}
	switch {
	case schedule.Concurrency == "queue" && skips:
		t.reject(at, "a CronJob cannot both queue runs and skip missed runs; remove concurrency or missed_fires")
	case schedule.Concurrency == "forbid" && !skips:
		t.warn(at, "a run that is due during the previous run starts when that run ends; to skip it, add missed_fires: skip")
	}
	return toUnstructured(batchv1.SchemeGroupVersion.WithKind("CronJob"), cronJob)
}
