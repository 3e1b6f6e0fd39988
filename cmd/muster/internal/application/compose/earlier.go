package compose

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/sdk"
)

// translation is the type of File.Translate.
type translation = func(translate.Options) (*translate.Plan, error)

// keepingIdentities returns a translation that keeps the hostnames and the source addresses of the deployed services.
func (d *deployment) keepingIdentities(ctx context.Context, plain translation) translation {
	pods, services, _ := d.API.CIDRs(ctx) // They only complete a warning.
	keepsAddresses := d.client.usesPodAddresses(d.Before) && (!d.ForceRecreate || len(d.Services) > 0)
	return func(options translate.Options) (*translate.Plan, error) {
		options.PodAddresses = keepsAddresses
		options.CIDRs.PodCIDR = pods
		options.CIDRs.ServiceCIDR = services
		options.Hostnames = d.client.keptHostnames(d.Before, d.remembered)
		return plain(options)
	}
}

// usesPodAddresses reports whether the project's services connect from their pods' addresses, as an earlier release has
// deployed them. Their settings may trust only the pod CIDR.
func (c *Client) usesPodAddresses(s watched.Snapshot) bool {
	services := slices.DeleteFunc(watched.All[*corev1.Service](s), func(service *corev1.Service) bool {
		return !c.Owns(service) || !dockercompat.Enabled(service.Annotations, dockercompat.AllPorts)
	})
	isSource := func(service *corev1.Service) bool {
		return dockercompat.Enabled(service.Annotations, dockercompat.SourceAddress)
	}
	return len(c.Deployed(s)) > 0 && len(services) > 0 && !slices.ContainsFunc(services, isSource)
}

// finishedSteps returns the steps of the units that have finished or were stopped, and whose images stay. See
// revision.Request.Finished.
func (d *deployment) finishedSteps() (steps []string) {
	for _, u := range d.Units {
		key := watched.KeyOf(u.Workload)
		if d.isFinished(u, d.Before.Get(key)) {
			steps = append(steps, key.String())
		}
	}
	return steps
}

func (d *deployment) isFinished(u *unit.Unit, live sdk.Object) bool {
	switch {
	case live == nil:
		return isTask(u.Workload)
	case workload.IsScheduled(live) || !haveSameImages(live, u.Workload):
		return false
	case isTask(live):
		return unit.Succeeded(live, workload.Pods(d.Before, live))
	}
	return stopped.Is(live) || unit.Finished(d.Before, live) || d.finishedAmong(live, u.Services) != ""
}

func haveSameImages(live, planned sdk.Object) bool {
	a := workload.Template(live).Spec
	b := workload.Template(planned).Spec
	isSame := func(x, y corev1.Container) bool { return x.Image == y.Image }
	return slices.EqualFunc(a.InitContainers, b.InitContainers, isSame) && slices.EqualFunc(a.Containers, b.Containers, isSame)
}

// finishedAmong returns one of the services whose container has succeeded in a pod of a workload, or "".
func (d *deployment) finishedAmong(live sdk.Object, services []workload.Service) string {
	for _, pod := range workload.Replicas(d.Before, live) {
		for _, svc := range services {
			exit := workload.Status(pod, svc.Container).State.Terminated
			if exit != nil && exit.ExitCode == 0 {
				return svc.Name
			}
		}
	}
	return ""
}

// checkFinishedNeighbours rejects an update that replaces the pod template of an earlier release, if that would repeat a
// finished service which only shares the pod of a selected service.
func (d *deployment) checkFinishedNeighbours() error {
	for _, u := range d.Units {
		live := d.Before.Get(watched.KeyOf(u.Workload))
		if live == nil || isTask(live) || d.NoRecreate || d.recreates(u) {
			continue
		}
		_, others := u.Divide(d.targets)
		name := d.finishedAmong(live, others)
		if name != "" && predatesTemplate(live, u) {
			return fmt.Errorf("service %s has finished, and would run again, because its pod is from a release before v0.6.0 and "+
				"must be recreated: name that service too, or add --no-recreate", name)
		}
	}
	return nil
}

// predatesTemplate reports whether a workload lacks the options that every release since v0.6.0 gives to a unit's services.
func predatesTemplate(live sdk.Object, u *unit.Unit) bool {
	return slices.ContainsFunc(u.Services, func(svc workload.Service) bool {
		had := dockercompat.OptionsOf(workload.Template(live).Annotations, svc.Container)
		gets := dockercompat.OptionsOf(workload.Template(u.Workload).Annotations, svc.Container)
		gainsMounts := len(had.Tmpfs)+len(had.SeededFiles) == 0 && len(gets.Tmpfs)+len(gets.SeededFiles) > 0
		return workload.Container(&workload.Template(live).Spec, svc.Container).Name != "" && (had.Restart == nil || gainsMounts)
	})
}
