package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/sdk"
)

// removalSeconds is how long the Job of `run --rm` outlasts its command, so that the client can read the status.
const removalSeconds = 5

// RunOptions are the arguments and flags of `muster compose run`.
type RunOptions struct {
	translate.OneOff
	Session
	// Up has the flags that `run` shares with `up`.
	Up         UpOptions
	AutoRemove bool
}

// Run starts a service's dependencies, and then runs a one-off container. The container is a Job without retries, which
// a drain does not repeat, and which an undo or a restore leaves suspended.
func (c *Client) Run(ctx context.Context, file File, o RunOptions) error {
	name := o.Config.Name
	if triggers := file.AllJobs()[name].Triggers; triggers != nil && triggers.Manual != nil && !*triggers.Manual {
		return fmt.Errorf("job %s runs only on its schedule: remove triggers.manual: false to run it now", name)
	}
	if slices.Contains(o.Up.Skip, name) {
		return fmt.Errorf("service %s cannot run, because it is in --skip", name)
	}
	o.Name = translate.Name(cmp.Or(o.Name, name+"-run-"+rand.String(6)))
	o.Up.Services = []string{name}
	o.Up.forRun = true
	// The view outlasts an interruption, which the container's command may handle.
	return c.Watch(context.WithoutCancel(ctx), watched.AllKinds, func(watching context.Context, v *watched.View) error {
		starting, cancel := context.WithCancel(watching)
		defer cancel()
		stop := context.AfterFunc(ctx, cancel)
		defer stop()
		job, err := c.createOneOff(starting, v, file, o)
		if err != nil && ctx.Err() != nil {
			return errors.New("interrupted: the command was not run, and the dependencies that have started keep running")
		}
		if err != nil {
			return err
		}
		run := &oneOffRun{Client: c, RunOptions: o, view: v, job: job}
		return run.follow(watching)
	})
}

func (c *Client) createOneOff(ctx context.Context, v *watched.View, file File, o RunOptions) (*batchv1.Job, error) {
	d, err := c.planOneOff(ctx, v, file, o)
	if err != nil {
		// The project may have been deployed with --skip, for a service that this run does not need.
		o.Up.bystanders = c.bystanders(v.Now(), file, o)
		d, err = c.planOneOff(ctx, v, file, o)
	}
	if err != nil {
		return nil, txn.Unchanged(err)
	}
	if err := c.startDependencies(ctx, v, file, o, d.Units[0].Services[0].DependsOn); err != nil {
		return nil, err
	}
	d, err = c.planOneOff(ctx, v, file, o) // The dependencies have changed the record and the volumes.
	if err != nil {
		return nil, err
	}
	if err := d.provideForOneOff(ctx); err != nil {
		return nil, err
	}
	return d.createJob(context.WithoutCancel(ctx), o)
}

// planOneOff returns a deployment whose only unit is the one-off container.
func (c *Client) planOneOff(ctx context.Context, v *watched.View, file File, o RunOptions) (*deployment, error) {
	d := c.newDeployment(v, file, o.Up)
	isTaken := hasObjectsOf(d.Before, o.Name)
	for name := range file.AllServices() {
		isTaken = isTaken || translate.Name(name) == o.Name
	}
	if isTaken {
		return nil, fmt.Errorf("the name %s is in use: choose another --name, or remove the one-off container with `kubectl delete job`", o.Name)
	}
	d.NoDeps = true
	d.Once.OneOff = o.Name
	d.file.Translate = func(options translate.Options) (*translate.Plan, error) {
		options.OneOff = &o.OneOff
		return file.Translate(options)
	}
	return d, d.prepare(ctx)
}

// bystanders returns the services that are neither deployed nor needed for a run.
func (c *Client) bystanders(s watched.Snapshot, file File, o RunOptions) []string {
	needed, _ := Selection{File: &file, Services: o.Up.Services, With: Dependencies}.Names() // The service exists.
	return slices.DeleteFunc(file.ServiceNames(), func(name string) bool {
		return slices.Contains(needed, name) || len(c.UnitsOf(s, []string{name})) > 0
	})
}

// startDependencies brings the dependencies up, and waits for their conditions.
func (c *Client) startDependencies(ctx context.Context, v *watched.View, file File, o RunOptions, needed []translate.Dependency) error {
	if o.Up.NoDeps || len(needed) == 0 {
		return nil
	}
	up := o.Up
	up.Services = nil
	for _, n := range needed {
		up.Services = append(up.Services, n.Service)
	}
	if len(c.UnitsOf(v.Now(), up.Services)) > 0 { // An earlier command has printed the project's warnings.
		file = withoutWarnings(file)
	}
	if _, err := c.Up(ctx, file, up); err != nil {
		return err
	}
	return c.Watch(ctx, watched.RunningKinds, func(ctx context.Context, v *watched.View) error { // The run's view may lag behind that of `up`.
		waiting := &unit.Unit{Services: []workload.Service{{Name: o.Config.Name, DependsOn: needed}}}
		units := c.UnitsOf(v.Now(), up.Services)
		unit.Link(append(units, waiting))
		for _, u := range units {
			close(u.Done)
		}
		return c.control().AwaitDependencies(ctx, v, waiting)
	})
}

func withoutWarnings(file File) File {
	quiet := file
	quiet.Translate = func(options translate.Options) (*translate.Plan, error) {
		plan, err := file.Translate(options)
		if err == nil {
			plan.Warnings = nil
		}
		return plan, err
	}
	return quiet
}

// provideForOneOff takes those steps of `up` that create the images, volumes and Secrets of a pod, and change no other pod.
func (d *deployment) provideForOneOff(ctx context.Context) error {
	d.warner.print()
	volumeErr := d.data.PlanVolumes(ctx)
	_, dryRunErr := d.dryRun(ctx)
	if err := errors.Join(d.checkOwners(), d.checkRenames(), d.checkPorts(ctx), dryRunErr, volumeErr); err != nil {
		return err
	}
	if err := d.images.Provide(ctx); err != nil {
		return err
	}
	if err := d.translate(); err != nil {
		return err
	}
	if err := d.CreateNamespace(ctx); err != nil {
		return err
	}
	if err := d.completeMounts(ctx); err != nil {
		return err
	}
	if err := d.applyObjects(ctx); err != nil {
		return err
	}
	d.warner.save(ctx, false)
	return d.data.FillVolumes(ctx)
}

// createJob creates the Job, and makes it the owner of its other objects. Until then, `up` and `down` prune those.
func (d *deployment) createJob(ctx context.Context, o RunOptions) (*batchv1.Job, error) {
	ctx, cancel := context.WithTimeout(ctx, verdict.ProgressTimeout)
	defer cancel()
	job := d.Units[0].Workload.(*batchv1.Job).DeepCopy()
	for _, meta := range []*metav1.ObjectMeta{&job.ObjectMeta, &job.Spec.Template.ObjectMeta} {
		meta.Labels[composemeta.OneOffLabel] = "True"
		metav1.SetMetaDataAnnotation(meta, unit.OneOffAnnotation, o.Config.Name)
	}
	job.Labels[translate.LabelManagedBy] = translate.Manager + "-run" // The Job is not a service.
	if o.AutoRemove {
		job.Spec.TTLSecondsAfterFinished = new(int32(removalSeconds))
	}
	d.protectDatabase(o, &job.Spec.Template)
	job, err := sdk.Create(ctx, d.API, job)
	if err != nil {
		return nil, errors.New(sdk.Reason(err))
	}
	var steps []txn.Step
	for _, m := range d.Objects {
		if workload.ServiceLabel(m.Typed) == o.Name {
			m.Fields.SetOwnerReferences([]metav1.OwnerReference{{APIVersion: "batch/v1", Kind: "Job", Name: job.Name, UID: job.UID}})
			steps = append(steps, m.Step())
		}
	}
	return job, d.Commit(ctx, steps)
}
