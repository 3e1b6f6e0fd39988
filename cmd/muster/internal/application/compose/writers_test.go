package compose_test

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
)

// writers lets all clients change one project in a random order.
type writers struct {
	*cluster
	random *rand.Rand
	// version numbers the inputs.
	version int
	// commit and commitText are the source's last commit.
	commit     revision.Request
	commitText string
	// migrations counts the pods of the task, by revision.
	migrations map[int]int
	// backup has the Deployments at the time of the last backup.
	backup []*appsv1.Deployment
}

// outcome is what an action has done.
type outcome struct {
	err error
	// deploys is true if success means that the cluster has the newest revision.
	deploys bool
	// changesNothing is true for a retry, and for a deployment that could have been rejected.
	changesNothing bool
}

// Each seed takes about two seconds. MUSTER_TEST_SEED is the first of them, so several runs can cover a larger range.
func TestAllWritersKeepTheInvariants(t *testing.T) {
	for _, seed := range randtest.Seeds(t, randtest.Iterations(8, 125)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			simulate(t, func(c *cluster) {
				w := &writers{cluster: c, random: rand.New(rand.NewPCG(seed, 1)), migrations: map[int]int{}}
				for i := 0; i < 12 && !c.Failed(); i++ {
					w.step()
				}
			})
		})
	}
}

func (w *writers) step() {
	actions := []struct {
		name string
		run  func() outcome
	}{
		{"CLI", w.upFromCLI}, {"two CLIs", w.upTwice}, {"dashboard", w.paste}, {"commit", w.pushCommit}, {"retry", w.retry},
		{"sync", w.sync}, {"second source", w.secondSource}, {"undo", w.undo}, {"kubectl", w.kubectl},
		{"two stacks", w.twoStacks}, {"no node", w.upWithoutNode}, {"restore", w.restore},
	}
	action := actions[w.random.IntN(len(actions))]
	before := w.state().Record
	workloads := w.workloads()
	result := action.run()
	events := w.takeEvents()
	state := w.state()
	w.Logf("%s: revision %d, pods %q: %v", action.name, state.Record.Number(), events, result.err)

	isRejected := errors.Is(result.err, revision.ErrConflict) || errors.Is(result.err, revision.ErrOwned) || errors.Is(result.err, revision.ErrOverruled)
	if (isRejected || result.changesNothing) && (w.workloads() != workloads || state.Record.Number() != before.Number()) {
		w.Errorf("a rejected deployment or a retry has changed the workloads from %s to %s", workloads, w.workloads())
	}
	w.checkOwners()
	w.checkMigrations(before, state.Record, strings.Count(events, "+migrate"))
	w.checkDrift(state)
	if result.deploys && result.err == nil {
		w.checkDeployed(state)
	}
}

// checkOwners expects that only a PVC's own project mounts it.
func (w *writers) checkOwners() {
	owners := map[string]string{}
	for _, claim := range list[*corev1.PersistentVolumeClaim](w.Context(), w.cluster) {
		owners[claim.Name] = claim.Labels[translate.LabelProject]
	}
	for _, d := range list[*appsv1.Deployment](w.Context(), w.cluster) {
		for _, volume := range d.Spec.Template.Spec.Volumes {
			if claim := volume.PersistentVolumeClaim; claim != nil && owners[claim.ClaimName] != d.Labels[translate.LabelProject] {
				w.Errorf("project %s mounts the PVC %s of project %s", d.Labels[translate.LabelProject], claim.ClaimName, owners[claim.ClaimName])
			}
		}
	}
}

// checkDrift expects that the form and `compose ls` report the same drift, and that a missing service is drift.
func (w *writers) checkDrift(state revision.State) {
	input, err := w.client().Input(w.Context())
	w.must(err)
	projects, err := w.client().Projects(w.Context(), true)
	w.must(err)
	isListed := slices.ContainsFunc(projects, func(p compose.ListedProject) bool {
		return p.Name == namespace && strings.Contains(p.Status, "drifted")
	})
	if !slices.Equal(input.Drift, state.Drift) || isListed != (len(state.Drift) > 0) {
		w.Errorf("the drift is %v, but the form has %v, and the list has %v", state.Drift, input.Drift, projects)
	}
	newest := state.Record.Newest()
	if newest != nil && newest.Outcome == application.Succeeded && w.service("web") == nil && len(state.Drift) == 0 {
		w.Error("the web service is missing, but there is no drift")
	}
}

// checkMigrations expects that the task runs at most once for each revision, and never for a rollback.
func (w *writers) checkMigrations(before, after application.Record, started int) {
	newest := after.Newest()
	if newest == nil {
		return
	}
	added := newest.Number - before.Number()
	w.migrations[newest.Number] += started - min(started, max(added-1, 0))
	if runs := w.migrations[newest.Number]; runs > 1 || (runs > 0 && newest.Restores != 0) {
		w.Errorf("the migration has run %d times for revision %d (%s)", runs, newest.Number, newest.Origin())
	}
}

// checkDeployed expects that the record, the form and the workloads agree.
func (w *writers) checkDeployed(state revision.State) {
	newest := state.Record.Newest()
	if newest.Outcome != application.Succeeded || len(state.Drift) > 0 || !state.IsCurrent {
		w.Errorf("after a success, the revision is %+v, and the drift is %v", newest, state.Drift)
	}
	store, err := revision.Open(w.Context(), w.api, shopID)
	w.must(err)
	content, err := store.Content(newest.Number)
	w.must(err)
	if password := w.password(); !contentHas(content, password) {
		w.Errorf("the database has the password %s, which revision %d lacks", password, newest.Number)
	}
	input, err := w.client().Input(w.Context())
	w.must(err)
	if input.Content != nil && !input.Outdated && !strings.Contains(string(input.Content), w.password()+"}") {
		w.Errorf("the form offers an input without the password %s as current:\n%s", w.password(), input.Content)
	}
}

func contentHas(content revision.Content, password string) bool {
	text := fmt.Sprintf("%s", content.Objects)
	return strings.Contains(text, `"`+password+`"`) || strings.Contains(text, `"`+base64.StdEncoding.EncodeToString([]byte(password))+`"`)
}

// workloads identifies the state that the clients have requested.
func (w *writers) workloads() (text string) {
	for _, d := range list[*appsv1.Deployment](w.Context(), w.cluster) {
		text += fmt.Sprintf("%s:%d:%s ", d.Name, *d.Spec.Replicas, application.Fingerprint(&d.Spec.Template))
	}
	for _, job := range list[*batchv1.Job](w.Context(), w.cluster) {
		text += fmt.Sprintf("%s:%s ", job.Name, job.UID)
	}
	return text
}

// nextText returns a new version of the project, whose web service may crash.
func (w *writers) nextText() string {
	w.version++
	text := migrated(w.version, []string{"runs", "runs", "crashes"}[w.random.IntN(3)])
	return strings.Replace(text, "db: {image: runs,", "db: {image: serves,", 1)
}

// upWithoutNode moves a working database to a kind of node that does not exist.
func (w *writers) upWithoutNode() outcome {
	db := w.service("db")
	if db == nil || *db.Spec.Replicas == 0 {
		return w.upFromCLI()
	}
	text := strings.Replace(w.nextText(), "db: {", "db: {deploy: {placement: {constraints: [node.labels.disk == hdd]}}, ", 1)
	err := w.up(text, options{})
	w.fails(err, noReplacement)
	return outcome{err: err, changesNothing: true}
}

// twoStacks deploys a commit while another project with the same service and volume is deployed.
func (w *writers) twoStacks() outcome {
	wiki := w.stack("wiki")
	file := wiki.load(database)
	client := w.quietClient("wiki")
	var running sync.WaitGroup
	var err error
	running.Go(func() { _, err = client.Up(w.Context(), *file, options{Wait: true}) })
	result := w.pushCommit()
	running.Wait()
	w.must(err)
	return result
}

func (w *writers) quietClient(project string) *compose.Client {
	return &compose.Client{
		API: w.api, Project: project, Namespace: namespace,
		LastLines: func(context.Context, string, string, string, bool) []string { return nil },
		Report:    report.To(report.Terminal{Out: io.Discard, Err: io.Discard}),
	}
}

// restore creates the missing Deployments of the last backup, as a namespace restore does, and makes a new backup.
func (w *writers) restore() outcome {
	for _, saved := range w.backup {
		saved.ObjectMeta = metav1.ObjectMeta{Namespace: namespace, Name: saved.Name, Labels: saved.Labels, Annotations: saved.Annotations}
		_, _ = sdk.Create(w.Context(), w.api, saved) // It may exist.
	}
	w.backup = list[*appsv1.Deployment](w.Context(), w.cluster)
	return outcome{}
}

func (w *writers) upFromCLI() outcome {
	return outcome{err: w.up(w.nextText(), options{}), deploys: true}
}

// upTwice starts two commands within a few seconds. A later claim ends the earlier deployment.
func (w *writers) upTwice() outcome {
	var errs [2]error
	var running sync.WaitGroup
	for i := range errs {
		file := w.load(w.nextText())
		client := w.quietClient(namespace)
		delay := time.Duration(w.random.IntN(4)) * time.Second
		running.Go(func() {
			time.Sleep(delay)
			_, errs[i] = client.Up(w.Context(), *file, options{Wait: true, WaitTimeout: time.Minute})
		})
	}
	running.Wait()
	state := w.state()
	hasWinner := state.Record.Newest().Outcome == application.Succeeded
	if hasWinner && errs[0] != nil && errs[1] != nil {
		w.Errorf("the revision has succeeded, but both commands have failed: %v", errs)
	}
	return outcome{deploys: hasWinner}
}

func (w *writers) paste() outcome {
	input, err := w.client().Input(w.Context())
	w.must(err)
	base := max(input.Revision-w.random.IntN(2), 0)
	text := w.nextText()
	err = w.up(text, options{Paste: &compose.Paste{Input: []byte(text)}, BaseRevision: base})
	if isStale := base != 0 && base != input.Revision; isStale != errors.Is(err, revision.ErrConflict) {
		w.Errorf("a form of revision %d, submitted at revision %d: %v", base, input.Revision, err)
	}
	return outcome{err: err, deploys: true}
}

func (w *writers) pushCommit() outcome {
	w.commitText = w.nextText()
	w.commit = commitRequest("app", w.version)
	return outcome{err: w.deployCommit(w.commit, w.commitText), deploys: true}
}

func (w *writers) retry() outcome {
	if w.commitText == "" {
		return w.pushCommit()
	}
	return outcome{err: w.deployCommit(w.commit, w.commitText), changesNothing: true}
}

func (w *writers) sync() outcome {
	if w.commitText == "" {
		return w.pushCommit()
	}
	request := w.commit
	request.Repair = true
	return outcome{err: w.deployCommit(request, w.commitText), deploys: true}
}

func (w *writers) secondSource() outcome {
	if w.commitText == "" {
		return w.pushCommit()
	}
	text := w.nextText()
	err := w.deployCommit(commitRequest("other", w.version), text)
	w.is(err, revision.ErrOwned)
	return outcome{err: err}
}

func (w *writers) undo() outcome {
	record := w.state().Record
	return outcome{err: w.rollBack(max(record.Number()-w.random.IntN(4), 0)), deploys: true}
}

// kubectl deletes an object, or stops the database.
func (w *writers) kubectl() outcome {
	var err error
	switch ctx := w.Context(); w.random.IntN(4) {
	case 0:
		err = sdk.Delete[*batchv1.Job](ctx, w.api, namespace, "migrate", sdk.DeleteOptions{})
	case 1:
		err = sdk.Delete[*appsv1.Deployment](ctx, w.api, namespace, "web", sdk.DeleteOptions{})
	case 2:
		err = w.client().Stop(ctx, compose.Selection{Services: []string{"db"}})
	default:
		err = sdk.Delete[*corev1.Service](ctx, w.api, namespace, "web", sdk.DeleteOptions{})
	}
	return outcome{err: err}
}
