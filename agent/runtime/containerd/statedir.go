package containerd

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/containerd/stdin"
	"github.com/musterhq/muster/internal/linux/durable"
)

// stateDir is Config.StateDir. It holds a directory for each pod, with pinned namespaces and records.
type stateDir string

func (d stateDir) podsDir() string              { return filepath.Join(string(d), "pods") }
func (d stateDir) podDir(uid string) string     { return filepath.Join(d.podsDir(), uid) }
func (d stateDir) recordPath(uid string) string { return filepath.Join(d.podDir(uid), "sandbox.json") }
func (d stateDir) nsPath(uid, kind string) string {
	return filepath.Join(d.podDir(uid), "ns", kind)
}

func (d stateDir) recordsDir(podUID string) string {
	return filepath.Join(d.podDir(podUID), "containers")
}

func (d stateDir) exitPath(podUID, id string) string {
	return filepath.Join(d.recordsDir(podUID), id+".json")
}

func (d stateDir) consoleDir(podUID, id string) string {
	return filepath.Join(d.recordsDir(podUID), id+stdin.DirSuffix)
}

func (d stateDir) podDirExists(podUID string) bool {
	_, err := os.Stat(d.podDir(podUID))
	return err == nil
}

// recorded lists the pods that have a directory.
func (d stateDir) recorded() []string {
	entries, _ := os.ReadDir(d.podsDir())
	uids := make([]string, 0, len(entries))
	for _, e := range entries {
		uids = append(uids, e.Name())
	}
	return uids
}

func (d stateDir) readRecord(podUID string) (sandboxRecord, error) {
	var rec sandboxRecord
	b, err := os.ReadFile(d.recordPath(podUID))
	if errors.Is(err, os.ErrNotExist) || isEmpty(b, err) {
		return rec, fmt.Errorf("sandbox %s: %w", podUID, runtime.ErrNotFound)
	}
	if err != nil {
		return rec, err
	}
	if err := json.Unmarshal(b, &rec); err != nil {
		return rec, fmt.Errorf("read %s: %w", d.recordPath(podUID), err)
	}
	return rec, nil
}

func (d stateDir) writeRecord(rec sandboxRecord) error {
	return writeJSON(d.recordPath(rec.PodUID), rec)
}

func (d stateDir) readExit(podUID, id string) (rec exitRecord, found bool, err error) {
	b, err := os.ReadFile(d.exitPath(podUID, id))
	if errors.Is(err, os.ErrNotExist) || isEmpty(b, err) {
		return rec, false, nil
	}
	if err != nil {
		return rec, false, err
	}
	if err := json.Unmarshal(b, &rec); err != nil {
		return rec, false, fmt.Errorf("read %s: %w", d.exitPath(podUID, id), err)
	}
	return rec, true, nil
}

func (d stateDir) writeExit(podUID, id string, rec exitRecord) error {
	// The directory is missing if the state directory was moved away while the container ran.
	if err := os.MkdirAll(d.recordsDir(podUID), 0o700); err != nil {
		return err
	}
	return writeJSON(d.exitPath(podUID, id), rec)
}

// isEmpty detects a file that was replaced just before a power loss. What it described did not survive the
// reboot either.
func isEmpty(content []byte, err error) bool { return err == nil && len(content) == 0 }

// writeJSON replaces a file atomically.
func writeJSON(name string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return durable.ReplaceFileNoSync(name, b, 0o600)
}
