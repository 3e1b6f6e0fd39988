package stateful_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"text/template"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	"github.com/musterhq/muster/sdk"
)

var (
	shopTemplate = template.Must(template.ParseFiles("testdata/restores/shop.yaml"))
	calmSteps    = []string{"update", "update", "update", "snapshot", "snapshot", "redeploy", "restore", "restore", "restore-deleted"}
)

type shopWorkload struct {
	Name, Kind, Node string
	Claims           []string
}

// tenant is an application and its user.
type tenant struct {
	ledger
	mall             *mall
	random           *rand.Rand
	namespace, class string
	workloads        []shopWorkload
	version          int
	// isDeleted is true while the namespace is missing.
	isDeleted bool
	// current is the restore that meets a fault, or nil.
	current *restoreRun
	// mayLackTrash is set once a node's disk was full.
	mayLackTrash bool
}

// restoreRun is an attempt with what its user has seen.
type restoreRun struct {
	*attempt
	volumes map[string]*corev1.PersistentVolume
	output  string
	err     error
	killed  bool
}

func newTenant(m *mall, seed uint64) *tenant {
	r := rand.New(rand.NewPCG(seed, 0))
	a := &tenant{mall: m, random: r, namespace: fmt.Sprint("seed", seed), version: 1}
	a.class = pick(r, "trash", "trash", "trash", "no-trash")
	a.deleted = [...]bool{true, true}
	for _, claims := range pick(r, [][]string{volumeNames[:]}, [][]string{volumeNames[:1], volumeNames[1:]}) {
		a.workloads = append(a.workloads, shopWorkload{claims[0], pick(r, "Deployment", "StatefulSet"), pick(r, "node1", "node2"), claims})
	}
	return a
}

// muster runs a command, and returns all its output.
func (a *tenant) muster(limit time.Duration, stdin string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(a.mall.ctx, limit)
	defer cancel()
	a.log("$ muster %s", strings.Join(args, " "))
	stdout, stderr, err := a.mall.user.Run(ctx, stdin, append(args, "--namespace", a.namespace)...)
	a.log("%s%s(error: %v)", stderr, stdout, err)
	return stderr + stdout, err
}

func (a *tenant) deploy() {
	var manifests strings.Builder
	a.mall.check(shopTemplate.Execute(&manifests, map[string]any{
		"Namespace": a.namespace, "Class": a.class, "Claims": volumeNames, "Workloads": a.workloads, "Version": a.version, "Shutdown": shutdownSeconds,
	}))
	if _, err := a.muster(patience, manifests.String(), "apply", "-f", "-", "--wait", "--prune", "shop"); err != nil {
		a.stall("the deployment fails")
	}
	a.pauseAndWrite()
}

// pauseAndWrite keeps the write more than a second away from all restore points.
func (a *tenant) pauseAndWrite() {
	time.Sleep(3 * pause)
	a.write()
	time.Sleep(3 * pause)
}

func (a *tenant) takeCalmStep() {
	if step := pick(a.random, calmSteps...); a.takeStep(step) {
		a.reach(step)
	}
}

// takeStep reports whether the step was applicable.
func (a *tenant) takeStep(step string) bool {
	a.log("> %s", step)
	defer a.pauseAndWrite()
	switch step {
	case "update":
		a.version++
		a.deploy()
	case "snapshot":
		var pod string
		a.locked(func() { pod = a.writers[a.random.IntN(len(volumeNames))].name })
		_, err := a.muster(patience, "", "volume", "snapshot", pod)
		return err == nil
	case "redeploy":
		a.delete()
		a.deploy()
	case "restore-deleted":
		a.delete()
		a.isDeleted = true
		defer func() { a.isDeleted = false }()
		m := a.choose()
		if m == nil || m.GetOccasion() == recoveryv1.Occasion_OCCASION_OTHER { // A node records the StorageClass of such data in an attribute that needs privileges.
			a.deploy()
			return false
		}
		a.restoreCalmly(m)
	case "restore":
		m := a.choose()
		if m == nil {
			return false
		}
		a.followUp(a.restoreCalmly(m))
	}
	return true
}

func (a *tenant) delete() {
	a.log("delete the namespace")
	a.locked(func() { a.deleted = [...]bool{true, true} })
	a.mall.check(sdk.Delete[*corev1.Namespace](a.mall.ctx, a.mall.Client, "", a.namespace, sdk.DeleteOptions{}))
	a.await("the namespace stays", func() bool {
		_, err := sdk.Get[*corev1.Namespace](a.mall.ctx, a.mall.Client, "", a.namespace)
		return apierrors.IsNotFound(err)
	})
	time.Sleep(5 * time.Second) // The nodes move the data to the trash.
}

// target names a deleted application by its namespace. A node records a PVC's application in an attribute that needs privileges.
func (a *tenant) target() *recoveryv1.Target {
	if a.isDeleted {
		return &recoveryv1.Target{Namespace: a.namespace, Kind: "namespace", Name: a.namespace}
	}
	return &recoveryv1.Target{Namespace: a.namespace, Kind: "application", Name: "shop"}
}

func (a *tenant) moments() []*recoveryv1.Moment {
	request := &recoveryv1.ListMomentsRequest{Target: a.target()}
	listed, err := recoveryv1.NewRecoveryServiceClient(a.mall.Client.Conn()).ListMoments(a.mall.ctx, request)
	if err != nil {
		a.violate("progress", "list the restore points: %v", err)
	}
	for _, timeline := range listed.GetTimelines() {
		return timeline.GetMoments()
	}
	return nil
}

// moment returns an available restore point, or nil.
func (a *tenant) moment(id string) *recoveryv1.Moment {
	for _, m := range a.moments() {
		if m.GetId() == id && m.GetUnavailable() == "" {
			return m
		}
	}
	return nil
}

// choose returns any available restore point with data, or nil.
func (a *tenant) choose() *recoveryv1.Moment {
	all := slices.DeleteFunc(a.moments(), func(m *recoveryv1.Moment) bool { return m.GetUnavailable() != "" || len(m.GetPoints()) == 0 })
	if len(all) == 0 {
		return nil
	}
	return pick(a.random, all...)
}

// restore runs the command, and kills it after a limit.
func (a *tenant) restore(m *recoveryv1.Moment, volumes map[string]*corev1.PersistentVolume, limit time.Duration) *restoreRun {
	run := &restoreRun{attempt: a.begin(m), volumes: volumes}
	a.log("restore point %s of revision %d may have %q", m.GetId(), m.GetRevision(), run.allowed[:min(len(run.allowed), 4)])
	a.locked(func() { run.migrates = m.GetRevision() == 0 && len(volumes) > 0 })
	began := time.Now()
	run.output, run.err = a.muster(limit, "", "restore", a.target().GetKind()+"/"+a.target().GetName(), "--at", m.GetId(), "--yes")
	run.killed = run.err != nil && time.Since(began) >= limit
	if run.err == nil && run.migrates && !strings.Contains(run.output, "keeps its present images") {
		a.violate("version", "the plan does not say that the application keeps its version")
	}
	return run
}

func (a *tenant) restoreCalmly(m *recoveryv1.Moment) *restoreRun {
	run := a.restore(m, a.volumes(), patience)
	if run.err != nil {
		a.stall("a restore without faults fails")
		return run
	}
	if strings.Contains(run.output, "eploy the workloads again") {
		a.locked(func() { run.migrates = true })
		a.deploy()
	}
	a.conclude(run)
	return run
}

// followUp may reverse or repeat a restore that has succeeded.
func (a *tenant) followUp(run *restoreRun) {
	_, reversal, _ := strings.Cut(run.output, "run: muster restore shop -n "+a.namespace+" --at ")
	next := pick(a.random, reversed, reversed, repeated, "", "")
	if next == "" || a.failed() {
		return
	}
	m := a.moment(map[string]string{reversed: strings.TrimSpace(reversal), repeated: run.moment.GetId()}[next])
	if m != nil {
		a.pauseAndWrite()
		a.restoreCalmly(m)
		a.reach(next)
	}
}

// prepareFor makes sure that there is a restore point, and that a failover is possible.
func (a *tenant) prepareFor(r round) {
	a.mayLackTrash = a.mayLackTrash || r.fault == "full-disk"
	if a.choose() == nil {
		a.takeStep("snapshot")
	}
	a.await("a volume has no standby", a.hasStandbys)
}

// shortly returns a time within a restore. Most steps of a restore are at its start, and after the pods have stopped.
func (a *tenant) shortly() time.Duration {
	seconds := pick(a.random, 8*a.random.Float64(), math.Pow(a.random.Float64(), 3), shutdownSeconds+2*a.random.Float64())
	return time.Duration(seconds * float64(time.Second))
}

func (a *tenant) restoreDuringFault() {
	start := time.Now().Add(faultDelay - a.shortly())
	m := a.choose()
	a.current = nil
	if m == nil {
		return
	}
	volumes := a.volumes()
	limit := pick(a.random, patience, patience, a.shortly())
	time.Sleep(time.Until(start))
	if delay := a.shortly(); a.random.IntN(10) == 0 {
		defer time.AfterFunc(delay, a.cancel).Stop()
	}
	a.current = a.restore(m, volumes, limit)
}

// cancel deletes a PVC of the restore, as the message of a second restore advises while the data is being prepared.
func (a *tenant) cancel() {
	progress := a.progress(volumeNames[0])
	if progress.GetPhase() == recoveryv1.Phase_PHASE_COPYING && progress.GetCopy() != "" {
		err := sdk.Delete[*corev1.PersistentVolumeClaim](a.mall.ctx, a.mall.Client, a.namespace, progress.GetCopy(), sdk.DeleteOptions{})
		a.log("delete PVC %s (error: %v)", progress.GetCopy(), err)
		a.reach(cancelled)
	}
}

// promoteFrom fails the volumes of a node over.
func (a *tenant) promoteFrom(node string) {
	for i, name := range volumeNames {
		pv := a.volumes()[name]
		if pv == nil || volumebinding.LocalHost(pv) != node {
			continue
		}
		isUnfinished := a.isRestoring()
		a.locked(func() {
			for j := range volumeNames {
				a.promoted[j] = a.promoted[j] || j == i || len(a.workloads) == 1
			}
			if len(a.attempts) > 0 && !isUnfinished {
				a.attempts[len(a.attempts)-1].lost = true
			}
		})
		if _, err := a.muster(patience, "", "volume", "promote", name, "--yes"); err != nil {
			a.stall("the promotion fails")
		}
	}
}

// forgetRestore precedes a cluster restore, after which no restore of the former cluster may replace data.
func (a *tenant) forgetRestore() {
	a.await("the restore does not end", func() bool { return !a.isRestoring() })
	a.write()
	volumes := a.volumes()
	a.locked(func() {
		for i, name := range volumeNames { // No pod may have seen the restored data yet.
			a.live[i] = contentOf(volumes[name].Annotations[localvolume.AnnotationPath])
		}
		a.record()
		a.endAttempts()
	})
}

// recoverFrom does what the user does after a fault, and checks the result of the restore.
func (a *tenant) recoverFrom(r round) {
	run := a.current
	if run == nil {
		return
	}
	a.reach(r.fault)
	a.await("the restore does not end", func() bool { return !a.isRestoring() })
	if r.fault == "restore-cluster" {
		a.awaitPods()
		return
	}
	if run.err == nil {
		a.conclude(run)
		a.followUp(run)
		return
	}
	a.reach(map[bool]string{true: clientKilled, false: failureReported}[run.killed])
	if a.isStopped() && r.abandon {
		a.reach(abandoned)
	} else if m := a.moment(run.moment.GetId()); m != nil && (a.isStopped() || a.random.IntN(2) == 0) {
		a.followUp(a.restoreCalmly(m))
		a.reach(repeatedAfterFault)
		return
	}
	a.conclude(run)
}

func listIn[T sdk.Object](a *tenant) []T {
	for {
		page, err := sdk.List[T](a.mall.ctx, a.mall.Client, sdk.ListOptions{Namespace: a.namespace})
		if err == nil || errors.Is(err, context.Canceled) {
			return page.Items
		}
		time.Sleep(pause) // The server is restarting.
	}
}

// volumes returns the PersistentVolumes of the application's PVCs.
func (a *tenant) volumes() map[string]*corev1.PersistentVolume {
	all := map[string]*corev1.PersistentVolume{}
	for _, c := range listIn[*corev1.PersistentVolumeClaim](a) {
		if !slices.Contains(volumeNames[:], c.Name) || c.Spec.VolumeName == "" {
			continue
		}
		if pv, err := sdk.Get[*corev1.PersistentVolume](a.mall.ctx, a.mall.Client, "", c.Spec.VolumeName); err == nil {
			all[c.Name] = pv
		}
	}
	return all
}

func (a *tenant) isRestoring() bool {
	return slices.ContainsFunc(volumeNames[:], func(name string) bool {
		phase := a.progress(name).GetPhase()
		return phase == recoveryv1.Phase_PHASE_COPYING || phase == recoveryv1.Phase_PHASE_RESTARTING
	})
}

// progress returns nil during a fault.
func (a *tenant) progress(claim string) *recoveryv1.GetProgressResponse {
	request := &recoveryv1.GetProgressRequest{Namespace: a.namespace, Claim: claim}
	progress, _ := recoveryv1.NewRecoveryServiceClient(a.mall.Client.Conn()).GetProgress(a.mall.ctx, request)
	return progress
}

func (a *tenant) isStopped() bool {
	return slices.ContainsFunc(listIn[*appsv1.Deployment](a), func(d *appsv1.Deployment) bool { return *d.Spec.Replicas == 0 }) ||
		slices.ContainsFunc(listIn[*appsv1.StatefulSet](a), func(s *appsv1.StatefulSet) bool { return *s.Spec.Replicas == 0 })
}
