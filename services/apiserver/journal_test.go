package apiserver_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	encryptionv1 "github.com/musterhq/muster/proto/muster/encryption/v1"
	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/apiserver"
)

// A rotation deletes the old key and compacts the log. A server that is killed afterwards must still have all
// history, without a gap.
func TestHistorySurvivesRotationAndCrash(t *testing.T) {
	t.Parallel()
	dir, copied, ctx := t.TempDir(), t.TempDir(), sdkContext(t)
	on := func(dir string) func(*apiserver.Config) {
		return func(c *apiserver.Config) {
			c.DataDir, c.InMemory, c.History = dir, false, apiserver.HistoryConfig{Days: 1, SizeMiB: 16}
		}
	}
	client := startServer(t, on(dir)).sdkClient(t)
	create := func(name string) {
		if _, err := sdk.Create(ctx, client, &corev1.ConfigMap{ObjectMeta: inDefault(name)}); err != nil {
			t.Fatal(err)
		}
	}
	create("before")
	if _, err := historyv1.NewHistoryServiceClient(client.Conn()).ListChanges(ctx, &historyv1.ListChangesRequest{}); err != nil {
		t.Fatal(err) // The query has written the record with the old key.
	}
	disks := encryptionv1.NewEncryptionServiceClient(client.Conn())
	if _, err := disks.RotateKeys(ctx, &encryptionv1.RotateKeysRequest{}); err != nil {
		t.Fatal(err)
	}
	poll.True(t, "the key is rotated", func() bool {
		list, err := disks.ListDisks(ctx, &encryptionv1.ListDisksRequest{})
		return err == nil && list.GetDisks()[0].GetState() == encryptionv1.State_STATE_ENCRYPTED
	})
	create("after")
	poll.NoError(t, func() error { return copyAtRest(copied, dir) })

	history := historyv1.NewHistoryServiceClient(startServer(t, on(copied)).sdkClient(t).Conn())
	got, err := history.ListChanges(ctx, &historyv1.ListChangesRequest{Resource: "configmaps", User: pki.AdminIdentity().User})
	if err != nil || len(got.Changes) != 2 || len(got.Gaps) > 0 || got.Changes[1].Entries[0].Name != "before" || got.Changes[1].Client != "test" {
		t.Errorf("history %v (%v)", got, err)
	}
}

// copyAtRest copies a directory as a crash would leave it. It fails if a file changed during the copy.
func copyAtRest(to, from string) error {
	if err := errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))); err != nil {
		return err
	}
	return fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		original, err1 := os.ReadFile(filepath.Join(from, name))
		copied, err2 := os.ReadFile(filepath.Join(to, name))
		if err := errors.Join(err1, err2); err != nil || bytes.Equal(original, copied) {
			return err
		}
		return fmt.Errorf("%s changed during the copy", name)
	})
}

// BenchmarkJournal compares the write throughput of a server with the change journal, and of one without the
// journal. Each iteration is a round on both, in alternating order, so that other
// load affects them alike. The costs are medians of the rounds. Run it with -benchtime 20x.
func BenchmarkJournal(b *testing.B) {
	with := benchmarkRound(b, func(c *apiserver.Config) { c.History = apiserver.HistoryConfig{Days: 14, SizeMiB: 256} })
	without := benchmarkRound(b, func(c *apiserver.Config) { c.History = apiserver.HistoryConfig{} })
	with()
	without()
	var rates, costs, cpuCosts []float64
	for b.Loop() {
		var on, off roundResult
		if len(costs)%2 == 0 {
			on, off = with(), without()
		} else {
			off, on = without(), with()
		}
		rates = append(rates, roundWrites/on.elapsed.Seconds())
		costs = append(costs, 100*(1-off.elapsed.Seconds()/on.elapsed.Seconds()))
		cpuCosts = append(cpuCosts, 100*(on.cpu.Seconds()/off.cpu.Seconds()-1))
	}
	for unit, values := range map[string][]float64{"writes/s": rates, "%-less-throughput": costs, "%-more-cpu": cpuCosts} {
		slices.Sort(values)
		b.ReportMetric((values[len(values)/2]+values[(len(values)-1)/2])/2, unit)
	}
	b.Logf("half of the rounds lost between %.1f and %.1f %% of throughput", costs[len(costs)/4], costs[len(costs)*3/4])
}

const roundWrites = 10000

type roundResult struct{ elapsed, cpu time.Duration }

// benchmarkRound starts a server with a disk. Each call of the result creates ConfigMaps of 1 KiB from 64 callers,
// and waits until the journal has recorded them.
func benchmarkRound(b *testing.B, change func(*apiserver.Config)) func() roundResult {
	server := startServer(b, func(c *apiserver.Config) { c.InMemory = false }, change)
	client, err := sdk.Dial(sdk.Config{Servers: []string{server.grpc}, TLS: newKeyPair(b, server.authority, pki.AdminIdentity()).PeerTLS(pki.IsServer, "h2")})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = client.Close() })
	var next atomic.Int64
	return func() roundResult {
		runtime.GC() // A collection of both servers' heaps would fall into arbitrary rounds.
		start, used, last := time.Now(), cpuTime(b), next.Load()+roundWrites
		var callers sync.WaitGroup
		for range 64 {
			callers.Go(func() {
				for n := next.Add(1); n <= last; n = next.Add(1) {
					if _, err := sdk.Create(b.Context(), client, benchmarkConfigMap(n)); err != nil {
						b.Error(err)
						return
					}
				}
			})
		}
		callers.Wait()
		_, err := historyv1.NewHistoryServiceClient(client.Conn()).ListEvents(b.Context(), &historyv1.ListEventsRequest{})
		if err != nil && status.Code(err) != codes.FailedPrecondition { // without a journal
			b.Fatal(err)
		}
		return roundResult{time.Since(start), cpuTime(b) - used}
	}
}

// benchmarkConfigMap returns an object of which a quarter is random.
func benchmarkConfigMap(n int64) *corev1.ConfigMap {
	value := make([]byte, 1024)
	_, _ = rand.NewChaCha8([32]byte{byte(n), byte(n >> 8), byte(n >> 16)}).Read(value[:256]) // never fails
	return &corev1.ConfigMap{Namespace: "default", Name: fmt.Sprint("c-", n), BinaryData: map[string][]byte{"key": value}}
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
