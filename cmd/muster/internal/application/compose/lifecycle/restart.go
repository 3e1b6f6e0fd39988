package lifecycle

import (
	"context"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// Restart restarts a unit's services among names. The services in reruns may repeat finished work.
func (c *Controller) Restart(ctx context.Context, v *watched.View, u *unit.Unit, names, reruns []string) error {
	if err := c.keepHostnames(ctx, v, u, nil); err != nil {
		return err
	}
	s := v.Now()
	if workload.IsScheduled(u.Workload) || u.IsIdle(s) {
		return c.Resume(ctx, v, u, names)
	}
	targets, others := u.Divide(slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return !slices.Contains(reruns, name) && u.HasFinishedContainer([]string{name})
	}))
	c.ReportAll(targets, "restarting")
	// New pods would restart the other services, ignore the timeout, and lack the containers' files.
	inPlace := len(others) > 0 || c.Grace != nil || u.GainsNothingFromNewPods(s)
	if !inPlace || !u.KeepsFiles() {
		c.noteLostFiles()
	}
	if inPlace {
		err := c.request(ctx, v, workload.Pods(s, u.Workload), targets, dockercompat.Request{Action: dockercompat.Restart, TimeoutSeconds: c.Grace})
		if !apierrors.IsForbidden(err) {
			return err
		}
		c.noteLostFiles()
	}
	if job, isJob := u.Workload.(*batchv1.Job); isJob {
		return c.RerunJob(ctx, v, u, job)
	}
	rerun := unit.Finished(s, u.Workload) || u.HasFinishedContainer(reruns)
	return c.Write(ctx, v, u, txn.RestartOp(u.Workload, rerun))
}
