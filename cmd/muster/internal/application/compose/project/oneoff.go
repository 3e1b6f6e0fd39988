package project

import (
	"maps"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
)

// ForOneOff returns a copy of the project for one run of a service or a job, and resolves the run's additional mounts.
// The copy declares their volumes, and has no schedule for the job.
func (p *Project) ForOneOff(name string, mounts []types.ServiceVolumeConfig) (*Project, []types.ServiceVolumeConfig) {
	out := *p
	out.Project = new(*p.Project)
	out.Local = maps.Clone(p.Local)
	out.Jobs = maps.Clone(p.Jobs)
	out.DisabledJobs = maps.Clone(p.DisabledJobs)
	delete(out.Jobs, name)
	delete(out.DisabledJobs, name)
	out.Volumes = types.Volumes{}
	maps.Copy(out.Volumes, p.Volumes)
	l := projectLoader{project: &out, details: types.ConfigDetails{WorkingDir: p.WorkingDir}}
	mounts = slices.Clone(mounts)
	for i, m := range mounts {
		_, isDeclared := out.Volumes[m.Source]
		if m.Type == types.VolumeTypeBind {
			mounts[i].Source = l.resolveBind(m.Source)
		} else if m.Source != "" && !isDeclared {
			out.Volumes[m.Source] = types.VolumeConfig{Name: m.Source}
		}
	}
	return &out, mounts
}
