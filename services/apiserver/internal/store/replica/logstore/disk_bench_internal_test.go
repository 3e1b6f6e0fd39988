package logstore

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/model/level"
)

// BenchmarkStoreLogs appends entries to the log on disk: at level 1 in the clear, at level 2
// encrypted. It reports the processor's time too, which a busy disk changes less.
func BenchmarkStoreLogs(b *testing.B) {
	for _, size := range []int{1 << 10, 64 << 10, 512 << 10} {
		for _, current := range []uint32{1, level.Encryption} {
			b.Run(fmt.Sprintf("bytes=%d/level=%d", size, current), func(b *testing.B) { storeLogs(b, size, current) })
		}
	}
}

func storeLogs(b *testing.B, size int, level uint32) {
	s, keys := openIn(b, b.TempDir())
	defer s.Close()
	if err := keys.RequireLevel(level, ""); err != nil {
		b.Fatal(err)
	}
	data := make([]byte, size)
	index := uint64(0)
	b.ReportAllocs()
	b.SetBytes(int64(size))
	before := processorTime()
	for b.Loop() {
		index++
		if err := s.StoreLogs([]*raft.Log{{Index: index, Term: 1, Type: raft.LogCommand, Data: data}}); err != nil {
			b.Fatal(err)
		}
		if index%64 == 0 {
			if err := s.DeleteRange(max(index, 128)-127, index-64); err != nil && index > 64 {
				b.Fatal(err)
			}
		}
	}
	b.ReportMetric(float64(processorTime()-before)/float64(b.N), "cpu-ns/op")
}

// processorTime is how much of it this process has used, in nanoseconds.
func processorTime() int64 {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for a wrong argument
	return usage.Utime.Nano() + usage.Stime.Nano()
}
