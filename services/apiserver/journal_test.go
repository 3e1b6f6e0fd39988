package apiserver_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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
		status, err := disks.ListDisks(ctx, &encryptionv1.ListDisksRequest{})
		return err == nil && status.GetDisks()[0].GetState() == encryptionv1.State_STATE_ENCRYPTED
	})
	create("after")
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}

	history := historyv1.NewHistoryServiceClient(startServer(t, on(copied)).sdkClient(t).Conn())
	got, err := history.ListChanges(ctx, &historyv1.ListChangesRequest{Resource: "configmaps", User: pki.AdminIdentity().User})
	if err != nil || len(got.Changes) != 2 || len(got.Gaps) > 0 || got.Changes[1].Entries[0].Name != "before" || got.Changes[1].Client != "test" {
		t.Errorf("history %v (%v)", got, err)
	}
}

// BenchmarkJournal creates ConfigMaps of 1 KiB from 64 callers, with and without the change journal.
func BenchmarkJournal(b *testing.B) {
	for _, days := range []int{0, 14} {
		b.Run(fmt.Sprint("days=", days), func(b *testing.B) {
			dir := b.TempDir()
			server := startServer(b, func(c *apiserver.Config) {
				c.DataDir, c.InMemory, c.History = dir, false, apiserver.HistoryConfig{Days: days, SizeMiB: 256}
			})
			client, err := sdk.Dial(sdk.Config{Servers: []string{server.grpc}, TLS: newKeyPair(b, server.authority, pki.AdminIdentity()).PeerTLS(pki.IsServer, "h2")})
			if err != nil {
				b.Fatal(err)
			}
			defer client.Close()
			var next atomic.Int64
			var callers sync.WaitGroup
			used := cpuTime(b)
			b.ResetTimer()
			for range 64 {
				callers.Go(func() {
					for n := next.Add(1); n <= int64(b.N); n = next.Add(1) {
						if _, err := sdk.Create(context.Background(), client, benchmarkConfigMap(n)); err != nil {
							b.Error(err)
							return
						}
					}
				})
			}
			callers.Wait()
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "writes/s")
			b.ReportMetric(float64((cpuTime(b)-used).Microseconds())/float64(b.N), "cpu-us/write")
		})
	}
}

// benchmarkConfigMap returns an object of which a quarter is random.
func benchmarkConfigMap(n int64) *corev1.ConfigMap {
	value := make([]byte, 1024)
	_, _ = rand.NewChaCha8([32]byte{byte(n), byte(n >> 8), byte(n >> 16)}).Read(value[:256]) // never fails
	return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: fmt.Sprint("c-", n)}, BinaryData: map[string][]byte{"key": value}}
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
