package nodebackup_test

import (
	"bufio"
	"cmp"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/linux/filetree/archive"
	"github.com/musterhq/muster/internal/restic/remote"
	"github.com/musterhq/muster/internal/restic/restictest"
)

var (
	megabytes     = flag.Int("megabytes", 1024, "size of the large file in BenchmarkThroughput, in MiB")
	smallFiles    = flag.Int("files", 100_000, "number of small files in BenchmarkThroughput")
	randomPercent = flag.Int("random-percent", 50, "share of the files' content that does not compress")
)

// shape is the content of a volume.
type shape struct {
	name        string
	files, size int
}

// populate writes the files, a thousand to a directory. No two blocks are equal.
func (s shape) populate(b *testing.B, dir string) {
	random, block := rand.NewChaCha8([32]byte{}), make([]byte, min(s.size, 1<<20))
	text := strings.Repeat("a row of a table, with text that is the same in all of the rows.", 2)[:128*(100-*randomPercent)/100]
	for i := range s.files {
		path := filepath.Join(dir, fmt.Sprint(i/1000), fmt.Sprint(i))
		check(b, os.MkdirAll(filepath.Dir(path), 0o755))
		f, err := os.Create(path)
		check(b, err)
		for range s.size / len(block) {
			_, _ = random.Read(block)
			for at := 0; at < len(block); at += 128 {
				copy(block[at:], text)
			}
			_, err = f.Write(block)
			check(b, err)
		}
		check(b, f.Close())
	}
}

// measure runs fn as a benchmark that includes a sync. fn writes to the empty directory that it gets, which measure
// returns, and returns its peak resident memory in KiB. The files stay, because ext4 is slow to reuse freed inodes.
func (s shape) measure(b *testing.B, name string, fn func(b *testing.B, out string) int64) (out string) {
	parent := b
	b.Run(name, func(b *testing.B) {
		b.SetBytes(int64(s.files) * int64(s.size))
		for b.Loop() {
			b.StopTimer()
			out = parent.TempDir()
			syscall.Sync()
			debug.FreeOSMemory()
			check(b, os.WriteFile("/proc/self/clear_refs", []byte("5"), 0)) // This resets VmHWM.
			cpu := cpuTime(b)
			b.StartTimer()
			peak := fn(b, out)
			syscall.Sync()
			b.ReportMetric((cpuTime(b) - cpu).Seconds(), "CPU-s")
			b.ReportMetric(float64(peak)*1024/1e6, "peak-MB")
		}
	})
	return out
}

func cpuTime(b *testing.B) time.Duration {
	var own, children syscall.Rusage
	check(b, syscall.Getrusage(syscall.RUSAGE_SELF, &own))
	check(b, syscall.Getrusage(syscall.RUSAGE_CHILDREN, &children))
	return time.Duration(own.Utime.Nano() + own.Stime.Nano() + children.Utime.Nano() + children.Stime.Nano())
}

func ownPeak(b *testing.B) (kib int64) {
	status, err := os.ReadFile("/proc/self/status")
	check(b, err)
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(rest, &kib)
	check(b, err)
	return kib
}

// command runs a program and returns its peak memory in KiB, which Linux reports as at least that of this process.
func command(b *testing.B, name string, args ...string) (peak int64) {
	cmd := exec.CommandContext(b.Context(), name, args...)
	cmd.Env = append(os.Environ(), "RESTIC_PASSWORD="+password)
	if out, err := cmd.CombinedOutput(); err != nil {
		b.Fatalf("%s %v: %v\n%s", name, args, err, out)
	}
	return cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss
}

// BenchmarkThroughput compares backups, restores and imports with restic and tar. Muster's backups and restores include
// the agent, the server and the stream between them, without TLS. Imports and exports include both ends, but no gRPC. The
// source is in the page cache. It needs about 8 GiB of free space.
func BenchmarkThroughput(b *testing.B) {
	for _, s := range []shape{{"large-file", 1, *megabytes << 20}, {"small-files", *smallFiles, 4 << 10}} {
		b.Run(s.name, func(b *testing.B) {
			n := newNode(b)
			source := n.local.Path("source")
			s.populate(b, source)
			s.benchmarkBackup(b, n)
			s.benchmarkRestic(b, n, source)
			s.benchmarkArchive(b, source)
			s.benchmarkTar(b, source)
		})
	}
}

func (s shape) benchmarkBackup(b *testing.B, n *node) {
	var v remote.Volume
	s.measure(b, "muster-backup", func(b *testing.B, repo string) int64 {
		v, _ = n.volume(b, "source", 0, restictest.Directory(repo))
		result := remote.Backup(b.Context(), n.conn, []remote.Volume{v}, nil)[0]
		check(b, result.Err)
		check(b, v.Repository.Check(b.Context(), result.Snapshot.ID))
		<-n.released
		v.Snapshot = result.Snapshot.ID
		return ownPeak(b)
	})
	s.measure(b, "muster-restore", func(b *testing.B, _ string) int64 {
		v.Handle += "x"
		check(b, remote.Restore(b.Context(), n.conn, v, 1<<30, nil))
		return ownPeak(b)
	})
}

func (s shape) benchmarkRestic(b *testing.B, n *node, source string) {
	repo := s.measure(b, "restic-backup", func(b *testing.B, repo string) int64 {
		// With Muster's key file, restic spends no time on a stronger key derivation.
		n.volume(b, "source", 0, restictest.Directory(repo))
		return command(b, "restic", "--no-cache", "--repo", repo, "backup", source)
	})
	s.measure(b, "restic-restore", func(b *testing.B, out string) int64 {
		return command(b, "restic", "--no-cache", "--repo", repo, "restore", "latest", "--target", out)
	})
}

func (s shape) benchmarkArchive(b *testing.B, source string) {
	const bufferSize = 256 << 10
	pack := func(w io.Writer) error {
		out := bufio.NewWriterSize(w, bufferSize)
		_, err := archive.Pack(b.Context(), out, source, archive.Privileged)
		return cmp.Or(err, archive.End(out), out.Flush())
	}
	s.measure(b, "muster-export", func(b *testing.B, out string) int64 {
		f, err := os.Create(filepath.Join(out, "data.tar"))
		check(b, err)
		check(b, cmp.Or(pack(f), f.Close()))
		return ownPeak(b)
	})
	s.measure(b, "muster-import", func(b *testing.B, out string) int64 {
		r, w := io.Pipe()
		defer r.Close()
		go func() { w.CloseWithError(pack(w)) }()
		_, err := archive.Unpack(b.Context(), bufio.NewReaderSize(r, bufferSize), out, archive.Options{Level: archive.Privileged})
		check(b, err)
		return ownPeak(b)
	})
}

func (s shape) benchmarkTar(b *testing.B, source string) {
	created := s.measure(b, "tar-create", func(b *testing.B, out string) int64 {
		return command(b, "tar", "--xattrs", "-C", source, "-cf", filepath.Join(out, "data.tar"), ".")
	})
	s.measure(b, "tar-extract", func(b *testing.B, out string) int64 {
		return command(b, "tar", "--xattrs", "-C", out, "-xf", filepath.Join(created, "data.tar"))
	})
}
