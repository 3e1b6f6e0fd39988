package compose

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/lifecycle"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/model/podstate"
)

// protectDatabase keeps a one-off container from writing to the files of a database that is running. The database's
// lock file does not, because the two have separate PID namespaces.
func (d *deployment) protectDatabase(o RunOptions, template *corev1.PodTemplateSpec) {
	name := o.Config.Name
	inUse := d.dataInUse(name)
	declared := d.file.Services[name]
	runsService := slices.Equal(declared.Command, o.Config.Command) && slices.Equal(declared.Entrypoint, o.Config.Entrypoint)
	mounts := template.Spec.Containers[0].VolumeMounts
	for _, data := range poddata.Of(&template.Spec) {
		isShared := slices.ContainsFunc(inUse, data.Overlaps)
		for i, m := range mounts {
			isDatabase := slices.Contains(d.Plan.DatabaseMounts, m.MountPath)
			switch {
			case m.Name != data.Volume || m.ReadOnly:
			case isDatabase && isShared:
				mounts[i].ReadOnly = true
				d.Report.Warnf("%s is read-only, because service %s has the database open: to write there, run `muster compose stop %[2]s` first",
					m.MountPath, name)
			case isDatabase:
				template.Annotations[lifecycle.DatabaseAnnotation] = "true"
			case isShared && runsService:
				d.Report.Warnf("service %s is running, and this second instance writes to the same files at %s", name, m.MountPath)
			}
		}
	}
}

// dataInUse returns what a service can write to now, or as soon as its pod has been replaced.
func (d *deployment) dataInUse(name string) (data []poddata.Location) {
	s := d.View.Now()
	for _, u := range d.UnitsOf(s, []string{name}) {
		pods := workload.Pods(s, u.Workload)
		awaitsPod := len(pods) == 0 && watched.KeyOf(u.Workload).Kind == "Deployment" && stopped.Of(u.Workload) == nil
		if awaitsPod || podstate.Count(pods, podstate.Terminal) < len(pods) {
			data = append(data, poddata.Of(&workload.Template(u.Workload).Spec)...)
		}
	}
	if pod := d.control.DatabaseWriter(s, name); pod != nil {
		data = append(data, poddata.Of(&pod.Spec)...)
	}
	return slices.DeleteFunc(data, func(l poddata.Location) bool { return !l.Writable })
}
