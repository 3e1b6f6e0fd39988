package writer_test

import (
	"io"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/agent/logs/writer"
)

func ready() error { return nil }

// A container waits for whoever does not read its output, so all of it is read.
func TestAFullDiskBlocksNobody(t *testing.T) {
	path := filepath.Join(t.TempDir(), "0.log")
	if err := os.Symlink("/dev/full", path); err != nil {
		t.Fatal(err)
	}
	in := strings.NewReader(strings.Repeat("a line that nobody will read\n", 100_000))
	if err := writer.Run(writer.Config{Path: path}, in, strings.NewReader(""), ready); err != nil {
		t.Error(err)
	}
	if in.Len() > 0 {
		t.Errorf("%d bytes were not read", in.Len())
	}
}

func TestALogTellsWhatIsMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pod := filepath.Join(t.TempDir(), "pod")
		path := filepath.Join(pod, "main", "0.log")
		out, in := io.Pipe()
		done := make(chan error, 1)
		go func() { done <- writer.Run(writer.Config{Path: path}, out, strings.NewReader(""), ready) }()
		say := func(text string) {
			if _, err := io.WriteString(in, text); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		say("one\ntwo\n") // there is no place for the log
		if err := os.Mkdir(pod, 0o755); err != nil {
			t.Fatal(err)
		}
		say("three\n") // too early for another try
		time.Sleep(2 * time.Second)
		say("four\nfive\n")
		if err := in.Close(); err != nil {
			t.Fatal(err)
		}
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(strings.TrimSpace(string(content)), "\n")
		if len(lines) != 3 || !strings.Contains(lines[0], " stderr F muster: 3 lines (14 bytes) are missing here: open container log: ") ||
			!strings.HasSuffix(lines[1], " stdout F four") || !strings.HasSuffix(lines[2], " stdout F five") {
			t.Errorf("the log says\n%s", content)
		}
	})
}

// During an upgrade, the agent and the log writer can be different versions. Release 324d21b uses net/url.
func TestTheArgumentIsAURLQuery(t *testing.T) {
	want := writer.Config{Path: "/a b+c&d=e;f%2F/é\xff", Console: "/c?#", Losses: "/l%"}
	released := url.Values{"path": {want.Path}, "console": {want.Console}, "losses": {want.Losses}}.Encode()
	for _, arg := range []string{released, want.Arg()} {
		if got, err := writer.Parse(arg); err != nil || got != want {
			t.Errorf("%s: got %+v, %v", arg, got, err)
		}
	}
	if got, err := url.ParseQuery(want.Arg()); err != nil || got.Encode() != released {
		t.Errorf("net/url parses %v, %v", got, err)
	}
	for _, arg := range []string{"", "console=/c", "path=/a%", "path=/a%2", "path=/a%zz"} {
		if _, err := writer.Parse(arg); err == nil {
			t.Errorf("%q was accepted", arg)
		}
	}
}

func TestLinesAllocateNothing(t *testing.T) {
	cfg := writer.Config{Path: filepath.Join(t.TempDir(), "0.log"), Console: t.TempDir()}
	text := strings.Repeat(strings.Repeat("x", 200)+"\n", 2000)
	allocations := testing.AllocsPerRun(1, func() {
		if err := writer.Run(cfg, strings.NewReader(text), strings.NewReader(""), ready); err != nil {
			t.Error(err)
		}
	})
	if allocations > 200 {
		t.Errorf("%v allocations for 2000 lines", allocations)
	}
}

// The writer runs from init, on a locked thread. Each wakeup of that thread is a context switch.
func TestReadsDoNotWakeTheCallingThread(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	switches := func() int64 {
		var usage syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_THREAD, &usage); err != nil {
			t.Fatal(err)
		}
		return usage.Nvcsw
	}
	const reads = 2000
	stream := func() io.Reader { return iotest.OneByteReader(strings.NewReader(strings.Repeat("\n", reads))) }
	cfg, before := writer.Config{Path: filepath.Join(t.TempDir(), "0.log")}, switches()
	if err := writer.Run(cfg, stream(), stream(), ready); err != nil {
		t.Fatal(err)
	}
	if n := switches() - before; n > reads/10 {
		t.Errorf("%d context switches for %d reads", n, reads)
	}
}
