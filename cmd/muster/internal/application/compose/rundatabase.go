package compose

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/model/podstate"
)

// databaseAnnotation is on the pod of a one-off container that can write to its service's database files.
const databaseAnnotation = "muster-compose/writes-database"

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
			isDatabase := slices.Contains(d.plan.DatabaseMounts, m.MountPath)
			switch {
			case m.Name != data.Volume || m.ReadOnly:
			case isDatabase && isShared:
				mounts[i].ReadOnly = true
				d.Report.Warnf("%s is read-only, because service %s has the database open: to write there, run `muster compose stop %[2]s` first",
					m.MountPath, name)
			case isDatabase:
				template.Annotations[databaseAnnotation] = "true"
			case isShared && runsService:
				d.Report.Warnf("service %s is running, and this second instance writes to the same files at %s", name, m.MountPath)
			}
		}
	}
}

// dataInUse returns what a service can write to now, or as soon as its pod has been replaced.
func (d *deployment) dataInUse(name string) (data []poddata.Location) {
	s := d.view.Now()
	for _, u := range d.unitsOf(s, []string{name}) {
		pods := workload.Pods(s, u.workload)
		awaitsPod := len(pods) == 0 && watched.KeyOf(u.workload).Kind == "Deployment" && stopped.Of(u.workload) == nil
		if awaitsPod || podstate.Count(pods, podstate.Terminal) < len(pods) {
			data = append(data, poddata.Of(&workload.Template(u.workload).Spec)...)
		}
	}
	if pod := d.databaseWriter(s, name); pod != nil {
		data = append(data, poddata.Of(&pod.Spec)...)
	}
	return slices.DeleteFunc(data, func(l poddata.Location) bool { return !l.Writable })
}

// databaseWriter returns the pod of a one-off container that can write to a service's database files, or nil.
func (c *Client) databaseWriter(s watched.Snapshot, name string) *corev1.Pod {
	for _, pod := range watched.All[*corev1.Pod](s) {
		isOfService := pod.Labels[translate.LabelProject] == translate.Name(c.Project) && pod.Annotations[oneOffAnnotation] == name
		if isOfService && pod.Annotations[databaseAnnotation] != "" && !podstate.Terminal(pod) {
			return pod
		}
	}
	return nil
}

// checkDatabaseWriters rejects the start of a database whose files a one-off container may have open.
func (c *Client) checkDatabaseWriters(s watched.Snapshot, u *unit) error {
	for _, svc := range u.services {
		if pod := c.databaseWriter(s, svc.Name); pod != nil {
			return fmt.Errorf("service %s: a one-off container can write to its database: wait until the container exits, "+
				"or run `kubectl delete pod -n %s %s`", svc.Name, pod.Namespace, pod.Name)
		}
	}
	return nil
}
