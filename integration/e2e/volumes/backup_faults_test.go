//go:build long

package volumes_test

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// change writes new data to the volume.
func (c backupCluster) change() {
	c.kubectl.Do(c.t, harness.Step{Args: "exec writer -- dd if=/dev/urandom of=/notes/file bs=1M count=8"})
}

// TestBackupsSurviveDirectoryFaults fills, unmounts and damages the destination.
func TestBackupsSurviveDirectoryFaults(t *testing.T) {
	dir, disk, key := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "key")
	c := newBackupCluster(t, "--backup-to="+dir, "--backup-keep=3")
	onServer := func(script string) string { return c.MustDev(c.t, "exec", "server1", "--", "bash", "-ec", script) }
	onServer("mount -t tmpfs -o size=2G tmpfs " + disk + "; mount --bind " + disk + " " + dir)
	defer c.shell("umount " + dir + " " + disk + " || true")
	withRestic := func(command string) string {
		return onServer("cd " + dir + "/volumes/*/pvc-*/; restic --no-cache -r . --password-command \"age -d -i " + key + " $PWD.age\" " + command)
	}
	const saved = "Volumes backed up: 1 of 1"
	c.backup(false, "", "key", key)
	c.change()
	c.backup(false, saved, "now")

	c.change()
	for _, size := range []string{"600M", "100M"} { // The first size is enough for the cluster's state.
		onServer("mount -o remount,size=" + size + " " + disk)
		c.backup(true, "not enough disk space for backups", "now")
	}
	onServer("mount -o remount,size=2G " + disk + "; umount " + dir)
	c.backup(true, dir+" is not mounted", "now")
	// The server wrote its access record there before the disk was mounted.
	if got := onServer("find " + dir + " -mindepth 1 -newer " + key); strings.TrimSpace(got) != "" {
		t.Errorf("the server wrote below the mount point:\n%s", got)
	}
	onServer("mount --bind " + disk + " " + dir)
	withRestic("check --read-data")

	// A truncated pack fails a restore, and the next backup stores its data again.
	c.backup(false, saved, "now")
	largest := "$(find " + dir + "/volumes/*/pvc-*/data -type f -size +1M -printf '%T@ %p\\n' | sort -n | tail -1 | cut -d' ' -f2)"
	onServer("truncate -s 1000 " + largest)
	c.backup(false, "", "restore", "-n", "default", "--pvc", "notes", "--as", "copy")
	c.kubectl.Do(t, harness.Step{Args: "apply -f -", Stdin: strings.NewReplacer("writer", "reader", "claimName: notes", "claimName: copy").Replace(backedUpPod)})
	c.kubectl.Do(t, harness.Step{Args: "describe pvc copy", Want: "the repository is damaged", Poll: true})
	c.kubectl.Do(t, harness.Step{Args: "delete pod/reader pvc/copy"})
	c.kubectl.Do(t, harness.Step{Args: "get pv -o name", Want: `^\S+\s*$`, Poll: true})
	// The restore keeps its snapshot until it is clear that no client recreates the PVC.
	c.kubectl.Do(t, harness.Step{Args: "get events --field-selector reason=RestoreCancelled", Want: "persistentvolumeclaim/copy", Poll: true})
	for range 3 {
		c.backup(false, saved, "now")
	}
	if got := withRestic("list snapshots -q"); len(strings.Fields(got)) != 3 {
		t.Errorf("want three snapshots, got\n%s", got)
	}
	withRestic("check --read-data")
	if got := onServer("du -sm " + dir + "/volumes/*/pvc-*/"); !strings.HasPrefix(got, "9\t") {
		t.Errorf("the MiB after pruning are %s", got)
	}
}

// TestBackupsSurviveKillsAndBucketFaults ends with a restore of a backup that is older than all faults.
func TestBackupsSurviveKillsAndBucketFaults(t *testing.T) {
	const address = "192.0.2.9"
	bucket, work := s3mem.New(), t.TempDir()
	if err := bucket.CreateBucket("backups"); err != nil {
		t.Fatal(err)
	}
	harness.MustRun(t, "ip", "address", "replace", address, "dev", "lo")
	harness.WriteFile(t, work+"/s3", "aws_access_key_id = a\naws_secret_access_key = b\n")
	var fault atomic.Pointer[func(http.ResponseWriter, *http.Request) bool]
	// on replaces the handler of some requests for the PVC's repository, unless do returns false.
	on := func(method, dir string, do func(http.ResponseWriter, *http.Request) bool) {
		fault.Store(new(func(w http.ResponseWriter, r *http.Request) bool {
			return r.Method == method && strings.Contains(r.URL.Path, "/pvc-") && strings.Contains(r.URL.Path, dir) && do(w, r)
		}))
	}
	handler := gofakes3.New(bucket).Server()
	serve := func() *httptest.Server {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if f := fault.Load(); f == nil || !(*f)(w, r) {
				handler.ServeHTTP(w, r)
			}
		}))
		_ = s.Listener.Close()
		var err error
		if s.Listener, err = net.Listen("tcp", address+":9000"); err != nil {
			t.Fatal(err)
		}
		s.Start()
		t.Cleanup(s.Close)
		return s
	}
	s3 := serve()
	c := newBackupCluster(t, "--backup-to=s3://backups", "--backup-s3-endpoint="+s3.URL, "--backup-s3-credentials-file="+work+"/s3", "--backup-keep=2")
	withRestic := func(command string) string {
		return c.shell("cd " + work + `; export AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b; restic --no-cache --no-lock -r s3:$(<repository) --password-file password ` + command)
	}
	kill := func(method, dir, process string) {
		once := sync.OnceFunc(func() { _, _ = c.Dev(t.Context(), "kill", process) })
		on(method, dir, func(http.ResponseWriter, *http.Request) bool { once(); return false })
	}
	restart := func(process string) {
		fault.Store(nil)
		c.MustDev(c.t, "start", process)
		c.kubectl.Do(t, harness.Step{Args: "exec writer -- true", Poll: true})
	}
	const saved = "Volumes backed up: 1 of 1"
	c.backup(false, "", "key", work+"/key")
	c.change()
	want := c.kubectl.Output(t, "exec", "writer", "--", "sh", "-c", "sha256sum </notes/file")
	c.backup(false, saved, "now")
	first := strings.Fields(c.shell("cd " + work + "; b=" + s3.URL + `/backups
		inventory=$(curl -fsS $b | grep -o 'volumes/[^<]*\.txt'); curl -fsS $b/$inventory >inventory
		curl -fsS -T inventory $b/${inventory%/*}/keep.txt
		echo $b/${inventory%/*}/$(awk '/^default/ {print $2}' inventory) >repository
		curl -fsS $(<repository).age | age -d -i key >password; grep ^default inventory`))[2]

	c.change()
	s3.Close()
	c.backup(true, "connection refused", "now")
	serve()
	on(http.MethodPut, "/data/", func(w http.ResponseWriter, r *http.Request) bool {
		_, _ = io.Copy(io.Discard, r.Body)
		http.Error(w, "<Error><Code>QuotaExceeded</Code><Message>The bucket is full.</Message></Error>", http.StatusForbidden)
		return true
	})
	c.backup(true, "default/notes.*S3 error QuotaExceeded", "now")
	on(http.MethodPut, "/data/", func(http.ResponseWriter, *http.Request) bool { time.Sleep(3 * time.Second); return false })
	c.backup(false, saved, "now")

	c.change()
	kill(http.MethodPut, "/data/", "node1/agent")
	c.backup(true, "default/notes.*the connection to the node's agent failed: dial", "now")
	restart("node1/agent")
	c.backup(false, saved, "now")

	c.change()
	kill(http.MethodDelete, "/index/", "server1") // while pruning
	c.backup(true, "", "now")
	restart("server1")
	poll.True(t, "the server releases the lease of its killed process", func() bool {
		out, _ := harness.Run(t.Context(), "", harness.Muster(), "backup", "--kubeconfig", c.Kubeconfig())
		return !strings.Contains(out, "running on server1")
	})
	c.backup(true, "the last backup was interrupted")
	c.backup(false, saved, "now")

	c.change()
	on(http.MethodPut, "/data/", func(_ http.ResponseWriter, r *http.Request) bool {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
		return true
	})
	c.backup(true, "default/notes.*the backup destination stalled", "now")
	fault.Store(nil)
	c.backup(false, saved, "now")

	if got := withRestic("list snapshots -q"); len(strings.Fields(got)) != 3 {
		t.Errorf("want the first snapshot and those of two backups, got\n%s", got)
	}
	t.Log(withRestic("check --read-data"))
	if strings.Fields(withRestic("dump -q " + first + " /data/file | sha256sum"))[0] != strings.Fields(want)[0] {
		t.Error("the first backup has changed")
	}
}
