package project

import (
	"github.com/compose-spec/compose-go/v2/types"
)

// addJobServices adds a service that runs once for each job, so that builds, mounts and commands need not distinguish
// the two. The service is enabled if the job has a schedule, is named, or is a dependency of such a job.
func addJobServices(p *types.Project, named []string) {
	for name, job := range p.AllJobs() {
		p.DisabledServices[name] = types.ServiceConfig{
			Name:          name,
			Profiles:      job.Profiles,
			Restart:       types.RestartPolicyNo,
			ContainerSpec: job.ContainerSpec,
			WorkloadSpec:  job.WorkloadSpec,
			Extensions:    job.Extensions,
		}
	}
	for name := range p.Jobs {
		if len(Schedules(p, name)) > 0 {
			enableJob(p, name)
		}
	}
	for _, name := range named {
		enableJob(p, name)
	}
}

func enableJob(p *types.Project, name string) {
	service, isDisabled := p.DisabledServices[name]
	if !isDisabled || !IsJob(p, name) {
		return
	}
	p.Services[name] = service
	delete(p.DisabledServices, name)
	for dependency := range service.DependsOn {
		enableJob(p, dependency)
	}
}

// IsJob reports whether a service of a loaded project stands for a job.
func IsJob(p *types.Project, service string) bool {
	_, isJob := p.AllJobs()[service]
	return isJob
}

// Schedules returns the schedules of an enabled job. It returns nil for any other name.
func Schedules(p *types.Project, name string) []types.ScheduleConfig {
	if triggers := p.Jobs[name].Triggers; triggers != nil {
		return triggers.Schedule
	}
	return nil
}

// PathOf returns where a service or job is declared.
func (p *Project) PathOf(service string) Path {
	if IsJob(p.Project, service) {
		return Path{"jobs", service}
	}
	return Path{"services", service}
}
