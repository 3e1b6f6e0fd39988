//go:build long

package random_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/model/podstate"
)

// patience exceeds the limit of package poll, because the runner and its container back off after failures.
const patience = 5 * time.Minute

const named = "app.kubernetes.io/name="

func (w *world) eventually(check func() error) {
	w.t.Helper()
	deadline := time.Now().Add(patience)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			w.t.Fatal(err)
		}
		time.Sleep(time.Second)
	}
}

// converge makes the newest commit a good one, and waits until the cluster matches it.
func (w *world) converge() {
	w.t.Helper()
	w.repo.Remove("apps")
	for _, t := range w.targets {
		if t.undone {
			t.release()
		}
		t.fault = none
		w.repo.Write(t.files())
	}
	// A needless commit could revive a runner that has missed the last one.
	if w.repo.Git("status", "--porcelain") != "" {
		w.push(w.repo.Commit)
	}
	w.eventually(func() error { return w.reached(gitstatus.Deployed) })
	for _, t := range w.targets {
		w.eventually(func() error { return w.serves(*t) })
	}
	w.eventually(w.pruned)
}

// reached checks that the runner has read the newest commit, and that each target has one of the states.
func (w *world) reached(states ...gitstatus.State) error {
	configMap, err := w.client.CoreV1().ConfigMaps(shop).Get(w.t.Context(), gitstatus.StatusName(shop), metav1.GetOptions{})
	if err != nil {
		return err
	}
	status := gitstatus.Of(configMap)
	for _, t := range w.targets {
		got := status.Targets[t.path()]
		if status.Commit.ID != w.head || !slices.Contains(states, got.State) || (got.State == gitstatus.Deployed && got.Failure != nil) {
			return fmt.Errorf("%s is not %v at %s: %v", t.path(), states, w.head, configMap.Data)
		}
	}
	return nil
}

// readyPods fails unless there are pods, and all are ready.
func (w *world) readyPods(selector string) ([]corev1.Pod, error) {
	list, err := w.client.CoreV1().Pods(shop).List(w.t.Context(), metav1.ListOptions{LabelSelector: selector})
	if err != nil {
		return nil, err
	}
	unready := func(pod corev1.Pod) bool { return !podstate.Ready(&pod) || pod.DeletionTimestamp != nil }
	if len(list.Items) == 0 || slices.ContainsFunc(list.Items, unready) {
		return nil, fmt.Errorf("the pods with %s are not ready", selector)
	}
	return list.Items, nil
}

// serves looks at the pods, and not at what the runner reports.
func (w *world) serves(t target) error {
	pods, err := w.readyPods(named + t.name + "-web")
	if err != nil {
		return err
	}
	for _, pod := range pods {
		c := pod.Spec.Containers[0]
		command := slices.Concat(c.Command, c.Args)
		if !slices.Contains(command, fmt.Sprint("version-", t.version)) {
			return fmt.Errorf("pod %s runs %q, want version %d", pod.Name, command, t.version)
		}
	}
	if t.name == plain && len(pods) < 2 {
		return errors.New("the autoscaler has not scaled plain-web")
	}
	if !t.withoutDatabase {
		_, err = w.readyPods(named + t.name + "-db")
	}
	return err
}

func (w *world) pruned() error {
	list, err := w.client.CoreV1().ConfigMaps(shop).List(w.t.Context(), metav1.ListOptions{LabelSelector: "role=versioned"})
	if err != nil {
		return err
	}
	missing := map[string]bool{w.targets[0].versioned(): true, w.targets[1].versioned(): true}
	for _, m := range list.Items {
		if !missing[m.Name] && !w.leftovers[m.Name] {
			return fmt.Errorf("ConfigMap %s was not pruned", m.Name)
		}
		delete(missing, m.Name)
	}
	if len(missing) > 0 {
		return fmt.Errorf("missing ConfigMaps: %v", missing)
	}
	return nil
}

// readUIDs omits terminating PVCs. A deletion is permanent, so none can go unnoticed between two calls.
func (w *world) readUIDs() map[string]types.UID {
	uids := map[string]types.UID{}
	w.eventually(func() error {
		claims, err := w.client.CoreV1().PersistentVolumeClaims(shop).List(w.t.Context(), metav1.ListOptions{})
		if err != nil {
			return err
		}
		movers, err := w.client.CoreV1().ConfigMaps(shop).List(w.t.Context(), metav1.ListOptions{LabelSelector: "role=mover"})
		if err != nil {
			return err
		}
		for _, claim := range claims.Items {
			if claim.DeletionTimestamp == nil {
				uids[claim.Name] = claim.UID
			}
		}
		for _, mover := range movers.Items {
			uids[mover.Name] = mover.UID
		}
		return nil
	})
	return uids
}

func (w *world) checkInvariants() {
	w.t.Helper()
	uids := w.readUIDs()
	if !maps.Equal(uids, w.uids) {
		w.t.Fatalf("an object was deleted or replaced: got %v, want %v", uids, w.uids)
	}
}

func (w *world) inDatabase(t *target, command string) string {
	pods, err := w.readyPods(named + t.name + "-db")
	harness.Must(w.t, err)
	return w.shell.Must(w.t, fmt.Sprintf("kubectl exec -n shop %s -- sh -c '%s'", pods[0].Name, command))
}

// writeData writes what no pod could write again.
func (w *world) writeData() {
	for _, t := range w.targets {
		w.inDatabase(t, "echo "+t.name+" >/data/precious")
	}
	w.uids = w.readUIDs()
	if len(w.uids) != len(w.targets)+1 {
		w.t.Fatalf("got %v, want a PVC for each target and the moving ConfigMap", w.uids)
	}
}

func (w *world) checkMountedData() {
	w.checkInvariants()
	for _, t := range w.targets {
		content := w.inDatabase(t, "cat /data/precious")
		if content != t.name {
			w.t.Errorf("the volume of %s contains %q", t.name, content)
		}
	}
}

func (w *world) problems() string {
	out, _ := w.shell.Run(w.t.Context(), "muster status -n shop -o json") // It fails if there are problems.
	return out
}

func (w *world) awaitProblem(texts ...string) {
	w.t.Helper()
	for _, text := range texts {
		w.eventually(func() error {
			problems := w.problems()
			if !strings.Contains(problems, text) {
				return fmt.Errorf("no %q in %s", text, problems)
			}
			return nil
		})
	}
}

func (w *world) describeFailure() {
	if w.t.Failed() {
		out, _ := w.shell.Run(context.Background(), `muster git status shop; muster status; muster history -n shop --limit 40
			kubectl logs -n shop deployment/muster-git-shop --tail 60`)
		w.t.Log(out)
	}
}
