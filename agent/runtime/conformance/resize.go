package conformance

import (
	"errors"
	"testing"

	"github.com/musterhq/muster/agent/runtime"
)

// resized raises and lowers limits. Each runtime's own tests check that the kernel applies them.
func resized(t *testing.T, s *suite) {
	small := runtime.Resources{CPUShares: 102, CPUQuotaUS: 20_000, MemoryBytes: 64 << 20}
	large := runtime.Resources{CPUShares: 204, CPUQuotaUS: 40_000, MemoryBytes: 128 << 20}
	s.sandbox()
	cfg := s.config(0, "serve")
	cfg.Resources, cfg.Requirements = small, "small"
	c := s.start(cfg)
	if c.Requirements != "small" {
		t.Errorf("made with requirements %q", c.Requirements)
	}
	for _, step := range []struct {
		to   runtime.Resources
		name string
	}{{large, "large"}, {small, "small again"}} {
		if err := s.Runtime.ResizeSandbox(t.Context(), uid, large); err != nil {
			t.Fatal(err)
		}
		if err := s.Runtime.Resize(t.Context(), uid, c.ID, step.to, step.name); err != nil {
			t.Fatal(err)
		}
		if got := s.container(c.ID); got.State != runtime.Running || got.Pid != c.Pid || got.Requirements != step.name {
			t.Errorf("%s: container is %+v", step.name, got)
		}
	}
	pod, err := s.Runtime.Pod(t.Context(), uid)
	if err != nil || pod.Sandbox.Resources != large {
		t.Errorf("sandbox has %+v, %v, want %+v", pod.Sandbox.Resources, err, large)
	}
	whole, each, err := s.Runtime.Usage(t.Context(), uid)
	if one, told := each[c.ID]; err != nil || !told || whole.Memory < one.Memory || whole.CPU < one.CPU || one.WorkingSet > one.Memory || one.Processes < 1 || whole.Processes < one.Processes {
		t.Errorf("the pod uses %+v, its containers %+v, %v", whole, each, err)
	}
	if _, err := s.Runtime.Traffic(t.Context(), uid); err != nil {
		t.Errorf("what passes the pod's network: %v", err)
	}
	if _, err := s.Runtime.Traffic(t.Context(), "nosuch"); !errors.Is(err, runtime.ErrNotFound) {
		t.Errorf("the network of a pod that is not there: %v", err)
	}
	err = s.Runtime.Resize(t.Context(), uid, "nosuch", small, "")
	if !errors.Is(err, runtime.ErrNotFound) {
		t.Errorf("resize a container that is not there: %v", err)
	}
	s.removeSandbox()
}

// measured checks the writable layer of a container's latest instance after it has exited.
func measured(t *testing.T, s *suite) {
	s.sandbox()
	for attempt, kib := range []string{"512", "64"} {
		s.exited(s.start(s.config(attempt, "write", kib)).ID)
	}
	written, err := s.Runtime.WritableLayers(t.Context(), uid)
	if used := written["main"]; err != nil || len(written) != 1 || used.Bytes < 64<<10 || used.Bytes >= 512<<10 || used.Inodes < 1 {
		t.Errorf("written %+v, %v; want 64 KiB and little more", written, err)
	}
	s.removeSandbox()
	if written, err := s.Runtime.WritableLayers(t.Context(), uid); err != nil || len(written) != 0 {
		t.Errorf("nothing is left, and %+v, %v written", written, err)
	}
}

func resumed(t *testing.T, s *suite) {
	s.sandbox()
	again := s.config(0, "exit", "4")
	again.Resume = true
	if _, err := s.Runtime.CreateAndStart(t.Context(), uid, again); !errors.Is(err, runtime.ErrNotFound) {
		t.Errorf("resuming a missing container: %v", err)
	}
	first := s.exited(s.start(s.config(0, "exit", "3")).ID)
	second := s.exited(s.start(again).ID)
	if second.ID != first.ID || second.ExitCode != 3 || second.StartedAt.Before(first.FinishedAt) {
		t.Errorf("%+v resumed as %+v", first, second)
	}
	s.removeSandbox()
}
