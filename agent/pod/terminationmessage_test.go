package pod_test

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// huge is a file of a container that the agent must not read as a whole.
const huge = 1 << 30

// fill turns a file of a pod into a huge sparse file that ends with a text.
func (r *rig) fill(name, end string) {
	r.t.Helper()
	f, err := os.OpenFile(filepath.Join(r.dir, name), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		r.t.Fatal(err)
	}
	defer f.Close()
	if err := f.Truncate(huge); err != nil {
		r.t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte(end), huge-int64(len(end))); err != nil {
		r.t.Fatal(err)
	}
}

// allocated counts the bytes that are allocated while do runs.
func allocated(do func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	do()
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

func TestTerminationMessageIsTheEndOfTheFile(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(simple("wordy", "serve"), func(p *corev1.Pod) { p.Spec.RestartPolicy = corev1.RestartPolicyNever }))
		r.fill("pods/uid-wordy/messages/main/0", "€the end")
		took := allocated(func() {
			r.runtime.Kill("uid-wordy", "main", 1)
			r.after(time.Second)
		})
		message := r.main("wordy").State.Terminated.Message
		if len(message) != 4096 || !strings.HasSuffix(message, "€the end") {
			t.Errorf("message of %d bytes that ends with %q, want the last 4096 of the file", len(message), message[max(0, len(message)-7):])
		}
		if took > huge/8 {
			t.Errorf("%d MiB allocated for it", took>>20)
		}
	})
}

// A log line can have any length, and is stored in parts.
func TestTerminationMessageFromALongLogLine(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(simple("wordy", "serve"), func(p *corev1.Pod) {
			p.Spec.RestartPolicy = corev1.RestartPolicyNever
			p.Spec.Containers[0].TerminationMessagePolicy = corev1.TerminationMessageFallbackToLogsOnError
		}))
		var log strings.Builder
		for range 4000 {
			fmt.Fprintf(&log, "2026-01-01T00:00:00Z stdout P %s\n", strings.Repeat("x", 16<<10))
		}
		log.WriteString("2026-01-01T00:00:00Z stdout F the end\n")
		dir := filepath.Join(r.dir, "logs/default_wordy_uid-wordy/main")
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "0.log"), []byte(log.String()), 0o600); err != nil {
			t.Fatal(err)
		}
		r.runtime.Kill("uid-wordy", "main", 1)
		r.after(time.Second)
		message := r.main("wordy").State.Terminated.Message
		if len(message) != 2048 || !strings.HasSuffix(message, "xthe end\n") {
			t.Errorf("message of %d bytes that ends with %q, want the last 2048 of the log", len(message), message[max(0, len(message)-9):])
		}
	})
}

// The containers of a pod share 12 KiB, so that the status does not outgrow its request.
func TestTerminationMessagesShareTheStatus(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		const containers = 6
		r.apply(with(simple("wordy", "serve"), func(p *corev1.Pod) {
			p.Spec.RestartPolicy = corev1.RestartPolicyNever
			for i := 1; i < containers; i++ {
				c := *p.Spec.Containers[0].DeepCopy()
				c.Name = fmt.Sprintf("c%d", i)
				p.Spec.Containers = append(p.Spec.Containers, c)
			}
		}))
		for _, c := range r.pod("wordy").Spec.Containers {
			r.fill("pods/uid-wordy/messages/"+c.Name+"/0", "")
			r.runtime.Kill("uid-wordy", c.Name, 1)
		}
		r.after(time.Second)
		for _, c := range r.pod("wordy").Status.ContainerStatuses {
			if n := len(c.State.Terminated.Message); n != 12<<10/containers {
				t.Errorf("message of %s has %d bytes, want %d", c.Name, n, 12<<10/containers)
			}
		}
	})
}

// Containers can write to the files that the agent mounts into /etc.
func TestHugeNetworkFilesAreNotRead(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(simple("web", "serve"))
		for _, file := range []string{"hosts", "resolv.conf", "hostname"} {
			r.fill("pods/uid-web/"+file, "")
		}
		took := allocated(func() {
			r.runtime.Kill("uid-web", "main", 1)
			r.after(time.Minute)
		})
		if s := r.main("web"); s.RestartCount == 0 {
			t.Errorf("status %+v, want a restart", s)
		}
		if took > huge/8 {
			t.Errorf("%d MiB allocated to compare them", took>>20)
		}
	})
}
