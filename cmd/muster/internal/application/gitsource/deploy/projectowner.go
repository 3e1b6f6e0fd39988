package deploy

import (
	"context"
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unattended"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/builtin"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/sdk"
)

// projectClaim is another source's target with the job's Compose project.
type projectClaim struct {
	source string
	// sameContent is true for the same commit and directory, as while a source is renamed.
	sameContent bool
	// rejected is true if the other source has found the conflict, and deploys nothing.
	rejected bool
}

// otherClaims searches the sources in this source's namespace.
func (j *job) otherClaims(ctx context.Context) ([]projectClaim, error) {
	s := j.snapshot
	selector := fmt.Sprintf("%s,%[1]s!=%s", gitstatus.Label, s.Name)
	others, err := sdk.List[*corev1.ConfigMap](ctx, s.Client, sdk.ListOptions{Namespace: s.Namespace, LabelSelector: selector})
	if err != nil {
		return nil, fmt.Errorf("list the other sources: %w", err)
	}
	var claims []projectClaim
	for _, configMap := range others.Items {
		status := gitstatus.Of(configMap)
		for path, t := range status.Targets {
			if t.Project == j.Target.Project && t.Namespace == j.Target.Namespace && t.State != gitstatus.Vanished {
				claims = append(claims, projectClaim{
					source:      configMap.Labels[gitstatus.Label],
					sameContent: path == j.Path && status.Commit.ID == s.revision.Commit.ID,
					rejected:    t.Failure != nil && t.Failure.Cause == gitstatus.CauseConflict,
				})
			}
		}
	}
	return claims, nil
}

// checkOtherSources rejects another source's project. Two repositories easily have a directory of the same name, and
// each would remove the other's services.
func (j *job) checkOtherSources(ctx context.Context) error {
	claims, err := j.otherClaims(ctx)
	for _, claim := range claims {
		if !claim.sameContent && !claim.rejected {
			j.cause = gitstatus.CauseConflict
			return fmt.Errorf("source %s deploys Compose project %s too: set another `name:` in the Compose file, or run `muster git remove %[1]s`",
				claim.source, j.Target.Project)
		}
	}
	return err
}

// surveyProject must not advise the removal of what another source or a manifest has taken over.
func (j *job) surveyProject(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()
	j.result.Warnings = nil
	j.result.Remaining = false
	claims, err := j.otherClaims(ctx)
	if err != nil || len(claims) > 0 {
		return err
	}
	adopted, left, err := j.projectWorkloads(ctx)
	switch {
	case err != nil:
	case adopted == 0:
		j.result.Remaining, err = unattended.Exists(ctx, j.cluster(), j.Target.Project)
		j.warn(fmt.Sprintf("the project keeps running: if you no longer need it, run `muster compose down -p %s --namespace %s`",
			j.Target.Project, j.Target.Namespace))
	case len(left) > 0:
		j.result.Remaining = true
		j.warn(fmt.Sprintf("manifests have taken over a part of the project: if you no longer need the rest, run `kubectl delete -n %s %s`",
			j.Target.Namespace, strings.Join(left, " ")))
	}
	return err
}

// projectWorkloads counts the project's workloads that belong to manifests, and names the others.
func (j *job) projectWorkloads(ctx context.Context) (adopted int, left []string, err error) {
	options := sdk.ListOptions{Namespace: j.Target.Namespace, LabelSelector: translate.LabelProject + "=" + j.Target.Project}
	for _, workload := range []sdk.Object{&appsv1.Deployment{}, &appsv1.DaemonSet{}, &batchv1.Job{}, &batchv1.CronJob{}} {
		kinds, _, _ := builtin.Scheme().ObjectKinds(workload) // These kinds are built in.
		list, err := sdk.MetadataOf(j.api, sdk.TypeName(workload)).List(ctx, options)
		if err != nil {
			return 0, nil, fmt.Errorf("list the project's workloads: %w", err)
		}
		for _, o := range list.Items {
			ref := inventory.Ref{Group: kinds[0].Group, Kind: kinds[0].Kind, Namespace: o.Namespace, Name: o.Name}
			if o.Annotations[inventorymeta.Annotation] != "" || j.snapshot.declared.Has(ref) {
				adopted++
			} else if len(o.OwnerReferences) == 0 {
				left = append(left, strings.ToLower(ref.Kind)+"/"+o.Name)
			}
		}
	}
	return adopted, left, nil
}
