//go:build long

package random_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/gitstatus"
)

type step struct {
	name  string
	times int
	run   func(*world)
}

func shuffledSteps(random *rand.Rand) (steps []step) {
	for _, s := range []step{
		{"commit", 3, (*world).commit},
		{"force push", 2, (*world).forcePush},
		{"rename a file", 1, (*world).renameFile},
		{"rename a directory", 2, (*world).renameDirectory},
		{"move an object", 2, (*world).moveObject},
		{"remove or add a database", 3, (*world).toggleDatabase},
		{"remove all databases", 1, (*world).removeDatabases},
		{"bad commit", 3, (*world).badCommit},
		{"await broken files", 1, func(w *world) { w.awaitFailure(pick(w, brokenFile, emptyFile)) }},
		{"await destructive changes", 1, func(w *world) { w.awaitFailure(destructive) }},
		{"await rollbacks", 1, func(w *world) { w.awaitFailure(crashingImage) }},
		{"Git outage", 2, (*world).outage},
		{"kill the runner", 2, (*world).killRunner},
		{"delete the runner's pod", 1, (*world).deleteRunner},
		{"kill a server", 1, (*world).killServer},
		{"undo one object", 1, func(w *world) { w.undo(false) }},
		{"undo a deploy", 1, func(w *world) { w.undo(true) }},
		{"restore the namespace", 1, (*world).restore},
	} {
		steps = append(steps, slices.Repeat([]step{s}, s.times)...)
	}
	random.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	return steps
}

func (t *target) release() {
	t.version++
	t.fault, t.undone = none, false
}

func (w *world) commit() {
	pick(w, w.targets...).release()
	w.push(w.repo.Commit)
}

func (w *world) forcePush() {
	pick(w, w.targets...).release()
	w.push(w.repo.ForcePush)
}

func (w *world) renameFile() {
	pick(w, w.targets...).file++
	w.push(w.repo.Commit)
}

func (w *world) renameDirectory() {
	t := pick(w, w.targets...)
	for earlier := *t; earlier.version >= 0; earlier.version-- {
		w.leftovers[earlier.versioned()] = true
	}
	t.directory++
	w.push(w.repo.Commit)
}

func (w *world) moveObject() {
	for _, t := range w.targets[:2] {
		t.hasMover = !t.hasMover
	}
	w.push(w.repo.Commit)
}

func (w *world) toggleDatabase() {
	t := pick(w, w.targets...)
	t.withoutDatabase = !t.withoutDatabase
	w.push(w.repo.Commit)
}

func (w *world) removeDatabases() {
	for _, t := range w.targets {
		t.withoutDatabase = true
	}
	w.converge()
	w.awaitProblem("GitPruneHeld")
}

func (w *world) returnDatabases() {
	for _, t := range w.targets {
		t.withoutDatabase = false
	}
	w.converge()
}

func (w *world) badCommit() {
	pick(w, w.targets...).fault = pick(w, brokenFile, emptyFile, missingImage, crashingImage, destructive)
	w.push(w.repo.Commit)
}

// awaitFailure breaks all targets, and checks that the last good commit serves and that the user learns of the failure.
func (w *world) awaitFailure(f fault) {
	w.converge()
	var good []target
	for _, t := range w.targets {
		good = append(good, *t)
		t.version++
		t.fault = f
	}
	w.push(w.repo.Commit)
	w.eventually(func() error { return w.reached(gitstatus.Failed, gitstatus.RolledBack) })
	for _, t := range good {
		w.eventually(func() error { return w.serves(t) })
	}
	if f != crashingImage {
		w.awaitProblem("GitDeployFailed")
		return
	}
	w.awaitProblem("RolloutRolledBack", "deployed it from commit "+gitstatus.ShortCommit(w.head))
	problems := w.problems()
	if strings.Contains(problems, "GitDeployFailed") {
		w.t.Errorf("a rollback is reported twice: %s", problems)
	}
}

// whileDeploying gives the runner work, so that the next failure can interrupt it.
func (w *world) whileDeploying() {
	w.commit()
	w.pause()
}

func (w *world) outage() {
	w.whileDeploying()
	begin := pick(w, w.git.Stop, w.git.Silence)
	begin()
	w.whileDeploying()
	w.pause()
	w.git.Start()
}

// killRunner sends SIGKILL to the runner, which it finds in the cgroup of its pod.
func (w *world) killRunner() {
	var uid string
	w.eventually(func() error {
		pods, err := w.readyPods(gitstatus.Label + "=" + shop)
		if err == nil {
			uid = string(pods[0].UID)
		}
		return err
	})
	w.whileDeploying()
	w.eventually(func() error { return killPod(uid) })
}

func killPod(uid string) error {
	files, err := filepath.Glob("/proc/[0-9]*/cgroup")
	if err != nil {
		return err
	}
	for _, file := range files {
		cgroups, _ := os.ReadFile(file) // The process may have exited.
		command, _ := os.ReadFile(filepath.Dir(file) + "/cmdline")
		if strings.Contains(string(cgroups), uid) && strings.Contains(string(command), "git\x00serve") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			return syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	return fmt.Errorf("pod %s has no process", uid)
}

// deleteRunner does not wait for the old runner to stop, so two runners may overlap.
func (w *world) deleteRunner() {
	w.whileDeploying()
	w.shell.Must(w.t, "kubectl delete pod -n shop --force -l "+gitstatus.Label)
}

// killServer kills each server in turn, so that both the leader and the runner's server fail.
func (w *world) killServer() {
	for _, i := range w.random.Perm(w.servers) {
		server := fmt.Sprint("server", i+1)
		w.whileDeploying()
		w.cluster.MustDev(w.t, "kill", server)
		w.whileDeploying()
		w.cluster.MustDev(w.t, "start", server)
		w.checkInvariants()
	}
}

func (w *world) undo(wholeDeploy bool) {
	w.converge()
	t := pick(w, w.targets...)
	previous := *t
	t.release()
	w.converge()
	what := "deployment/" + t.name + "-web"
	if wholeDeploy {
		what = fmt.Sprint(w.runnerChanges(what)[0].ID)
		w.leftovers[previous.versioned()] = true
	}
	out := w.shell.Must(w.t, "muster undo --yes -n shop "+what)
	if !strings.Contains(out, "Revert commit "+gitstatus.ShortCommit(w.head)) {
		w.t.Errorf("the undo does not name the commit: %s", out)
	}
	w.eventually(func() error { return w.serves(previous) })
	t.undone = true
}

// restore loses the namespace with its source, and restores it from a backup that is behind the repository.
func (w *world) restore() {
	w.returnDatabases()
	w.whileDeploying()
	w.shell.Must(w.t, "muster backup now")
	w.whileDeploying()
	w.checkInvariants()
	w.cluster.MustKubectl(w.t, "delete", "namespace", shop, "--timeout=5m")
	w.commit()
	harness.MustRun(w.t, harness.Muster(), "backup", "restore", "-n", shop, "--kubeconfig", w.cluster.Kubeconfig())
	w.uids = w.readUIDs()
	w.converge()
	w.checkMountedData()
}
