//go:build e2e

package sequences_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/testing/poll"
)

const claimSpec = `spec: {storageClassName: %s, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}`

const workload = `
{apiVersion: v1, kind: Namespace, metadata: {name: %s}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 1
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers:
      - {name: c, image: busybox, command: [sh, -c, 'trap exit TERM; sleep 9999 & wait'], volumeMounts: [{name: data, mountPath: /data}]}
  volumeClaimTemplates:
  - metadata: {name: data}
    ` + claimSpec

var timeout = "--timeout=" + poll.Limit.String()

// randomStep takes one of the steps that are possible now. Recovery is more likely while something is missing.
func (s *sequence) randomStep() error {
	var choices []func() error
	offer := func(weight int, possible bool, step func() error) {
		if possible {
			choices = append(choices, slices.Repeat([]func() error{step}, weight)...)
		}
	}
	o, v := s.now, s.current()
	hasData := v != nil && v.data != 0
	offer(5, o.running(), s.write)
	offer(3, o.replicas == 0, s.apply)
	offer(2, o.replicas > 0, s.stop)
	offer(1, o.pod != nil, s.restart)
	offer(3, o.claim != nil && !o.terminating(), s.deleteClaim)
	offer(1, (o.pv != nil && o.pv.DeletionTimestamp == nil) || len(o.released) > 0, s.deleteVolume)
	offer(3, o.namespace != nil, s.deleteNamespace)
	offer(6, o.claim != nil && o.pv == nil, s.replaceClaim)
	offer(3, len(o.released) > 0, s.reserveVolume)
	offer(2, hasData && o.terminating() && !s.retain, s.retainVolume)
	offer(2, hasData && !s.lost(), s.loseDisk)
	offer(2, hasData, s.move)
	offer(4, hasData && o.terminating(), s.move)
	offer(1, hasData && s.class.standby, s.promote)
	offer(8, hasData && s.lost(), s.promote)
	offer(1, s.deleted != "", s.undo)
	offer(5, s.deleted != "" && o.claim == nil, s.undo)
	offer(1, len(s.snapshots) > 0, s.restore)
	offer(7, len(s.snapshots) > 0 && !hasData, s.restore)
	return choices[s.random.IntN(len(choices))]()
}

func (s *sequence) write() error {
	s.written++
	s.logf("write %d", s.written)
	s.current().data |= 1 << s.written
	_, err := s.shell(fmt.Sprintf("echo %d >/data/%s.%[1]d", s.written, s.namespace))
	return err
}

// apply creates the workload, or starts it again.
func (s *sequence) apply() error {
	_, err := s.run(harness.OwnKubectl(), fmt.Sprintf(workload, s.namespace, s.class), "apply", "-f", "-")
	return err
}

func (s *sequence) stop() error { return s.removePod("scale", "statefulset/db", "--replicas=0") }

func (s *sequence) restart() error { return s.removePod("delete", "pod", podName, timeout) }

func (s *sequence) removePod(args ...string) error {
	if s.now.terminating() {
		s.release(s.now.handle())
	}
	return s.kubectl(args...)
}

func (s *sequence) deleteClaim() error { return s.delete("pvc/"+claimName, !s.now.running()) }

func (s *sequence) deleteNamespace() error { return s.delete("namespace/"+s.namespace, true) }

func (s *sequence) delete(object string, releases bool) error {
	s.deleted, s.deletedData = object, len(s.promises) > 0 || (s.current() != nil && s.current().data != 0)
	if releases {
		s.release(s.now.handle())
	}
	return s.kubectl("delete", object, "--wait=false")
}

func (s *sequence) deleteVolume() error {
	pv := s.now.pv
	if len(s.now.released) > 0 {
		pv = s.now.released[0]
	}
	return s.kubectl("delete", "pv", pv.Name, "--wait=false", "--ignore-not-found")
}

// replaceClaim does what `helm upgrade --force` does to a PVC that waits for a restore. The server may reject that.
func (s *sequence) replaceClaim() error {
	manifest := fmt.Sprintf("apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: %s}\n"+claimSpec, claimName, s.class)
	_, _ = s.run(harness.OwnKubectl(), manifest, "replace", "-f", "-")
	return nil
}

// retainVolume rescues the data of a PVC that was deleted by mistake.
func (s *sequence) retainVolume() error {
	s.current().retained = true
	return s.kubectl("patch", "pv", s.now.pv.Name, `--patch={"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`)
}

// reserveVolume offers a retained volume to the next PVC with its former name.
func (s *sequence) reserveVolume() error {
	return s.kubectl("patch", "pv", s.now.released[0].Name, "--type=json", `--patch=[{"op":"remove","path":"/spec/claimRef/uid"}]`)
}

// loseDisk destroys the primary as if it had a dedicated disk. The node stays Ready, and the application crashes.
func (s *sequence) loseDisk() error {
	node, handle := volumebinding.LocalHost(s.now.pv), s.now.handle()
	err := poll.Until(s.t.Context(), func() error {
		if s.class.standby && s.current().data&^s.read(s.namespace, "*", ".copies", handle, "data") != 0 {
			return errors.New("the standby does not catch up")
		}
		return nil
	})
	if err != nil {
		return err
	}
	s.logf("lose the disk of %s on %s", handle, node)
	// The data disappears at one instant, so that the standby does not receive a part of the deletion.
	if err := os.Rename(filepath.Join(s.disk(node), handle), filepath.Join(s.t.TempDir(), handle)); err != nil {
		return err
	}
	s.recordLoss(handle, node)
	if s.now.pod == nil {
		return nil
	}
	return s.restart()
}

// recordLoss stops expecting what only a lost primary had.
func (s *sequence) recordLoss(handle, node string) {
	v := s.volumes[handle]
	v.lostOn = node
	v.data &= s.copies(s.namespace, handle)
	if handle == s.now.handle() {
		s.promises = nil
	}
}

// muster runs a command that may be rejected, and waits for its effects.
func (s *sequence) muster(name string, args ...string) (out string, succeeded bool, err error) {
	out, err = s.run(harness.Muster(), "", args...)
	if err == nil {
		s.count(name+" succeeded", 1)
	} else {
		s.count(name+" failed", 1)
	}
	return out, err == nil, s.settle()
}

func (s *sequence) move() error {
	others := slices.DeleteFunc(slices.Clone(s.nodes), func(node string) bool { return node == volumebinding.LocalHost(s.now.pv) })
	to := others[s.random.IntN(len(others))]
	s.promises = append(s.promises, promise{command: "volume move", data: s.current().data})
	_, succeeded, err := s.muster("move", "volume", "move", claimName, "--to", to, timeout)
	if err != nil || !succeeded {
		return err
	}
	if s.now.pv == nil || volumebinding.LocalHost(s.now.pv) != to {
		return fmt.Errorf("the move succeeded, but the PVC has no volume on %s", to)
	}
	return nil
}

func (s *sequence) promote() error {
	from, needed := volumebinding.LocalHost(s.now.pv), s.lost()
	s.promises = append(s.promises, promise{command: "volume promote", data: s.current().data})
	_, succeeded, err := s.muster("promote", "volume", "promote", claimName, "--yes", timeout)
	switch {
	case err != nil:
		return err
	case !succeeded && needed:
		return errors.New("the standby has the only copy, but cannot be promoted")
	case !succeeded:
		return nil
	case s.now.pv == nil || volumebinding.LocalHost(s.now.pv) == from:
		return errors.New("the promotion succeeded, but the PVC has no volume on another node")
	}
	return nil
}

// hasNewClaim reports whether a PVC was created since an earlier observation.
func (s *sequence) hasNewClaim(before objects) bool {
	return s.now.claim != nil && (before.claim == nil || before.claim.UID != s.now.claim.UID)
}

// undo reverts the user's last deletion.
func (s *sequence) undo() error {
	var history struct {
		Changes []struct {
			ID      json.Number
			Objects []struct{ Action string }
		}
	}
	out, err := harness.Output(s.t.Context(), harness.Muster(),
		"history", s.deleted, "-n", s.namespace, "-o", "json", "--kubeconfig", s.Kubeconfig())
	if err := errors.Join(err, json.Unmarshal([]byte(out), &history)); err != nil {
		return err
	}
	for _, change := range history.Changes {
		if action := change.Objects[0].Action; action != "delete" && action != "remove" {
			continue
		}
		before := s.now
		_, _, err := s.muster("undo", "undo", change.ID.String(), "--yes")
		if s.deletedData && s.hasNewClaim(before) {
			s.promises = append(s.promises, promise{command: "undo"})
		}
		return err
	}
	return fmt.Errorf("the history lacks the deletion of %s:\n%s", s.deleted, out)
}

// restore restores the namespace or only the PVC, from a given backup or from Muster's choice.
func (s *sequence) restore() error {
	args, files, before := []string{"backup", "restore", "-o", "json"}, s.restorable(), s.now
	if s.random.IntN(3) == 0 {
		args = append(args, "--pvc", claimName)
	}
	if s.random.IntN(4) == 0 && len(files) > 0 {
		args = append(args, "--from", files[s.random.IntN(len(files))])
	}
	out, succeeded, err := s.muster("restore", args...)
	if len(files) > 0 && (succeeded || s.hasNewClaim(before)) {
		s.promises = append(s.promises, promise{command: "backup restore"})
	}
	if err != nil || !succeeded {
		return err
	}
	if len(files) > 0 && (s.now.claim == nil || (s.lost() && s.current().data == 0)) {
		return errors.New("the restore succeeded without the PVC's data, which a backup has")
	}
	return s.recordRestore(out, before)
}

// recordRestore expects the data that the output of a successful restore names.
func (s *sequence) recordRestore(out string, before objects) error {
	var report struct {
		Results []struct {
			Object, State string
			Taken         time.Time
		}
	}
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		return err
	}
	for _, r := range report.Results {
		if r.Object != "PersistentVolumeClaim/"+claimName || (r.State != "restored" && r.State != "waiting") {
			continue
		}
		named, ok := s.snapshotAt(r.Taken)
		if !ok {
			return fmt.Errorf("no backup reported a snapshot of %v", r.Taken)
		}
		if named.data != 0 {
			s.promises = append(s.promises, promise{command: "backup restore", data: named.data, exact: true})
		}
		for _, pv := range before.released {
			v := s.volumes[pv.Spec.CSI.VolumeHandle]
			newer := v != nil && v.lostOn == "" && v.data&named.data != 0 && v.data&^named.data != 0
			if newer && !strings.Contains(out, pv.Name) {
				return fmt.Errorf("the restore does not mention %s, which has the newer writes %v", pv.Name, v.data&^named.data)
			}
		}
	}
	return nil
}
