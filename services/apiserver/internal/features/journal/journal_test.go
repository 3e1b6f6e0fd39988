package journal_test

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	auditv1 "k8s.io/apiserver/pkg/apis/audit/v1"

	historyv1 "github.com/musterhq/muster/proto/muster/history/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/features/journal"
	"github.com/musterhq/muster/services/apiserver/internal/features/journal/segment"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

var configMaps = &request{Resource: "configmaps"}

func expectGaps(t *testing.T, r *historyv1.ListChangesResponse, want ...historyv1.GapReason) {
	t.Helper()
	var got []historyv1.GapReason
	for _, g := range r.Gaps {
		got = append(got, g.Reason)
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("gaps %v, want %v", r.Gaps, want)
	}
}

// compact drops the state's events, as a snapshot from the leader does, once running servers have them.
func (c *cluster) compact() {
	time.Sleep(time.Second)
	c.replica.Store().Forget(c.replica.Store().Revision())
}

func TestResumesAndFillsGaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		s1, s2 := c.add(), c.add()
		c.create(admin, configMap("default", "a", ""))
		s2.stop()
		c.create(admin, configMap("default", "b", ""))
		c.compact()
		c.create(admin, configMap("default", "c", ""))
		s2.start(t)
		s3 := c.add()
		synctest.Wait()
		s1.stop()
		s1.start(t)
		all := []string{"CREATE ConfigMap a", "CREATE ConfigMap b", "CREATE ConfigMap c"}
		want := s1.expect(admin, t, configMaps, all...)
		for _, s := range []*server{s2, s3} {
			got := s.expect(admin, t, configMaps, all...)
			expectGaps(t, got)
			if got.Changes[1].Id != want.Changes[1].Id || !proto.Equal(got.Changes[1].Entries[0], want.Changes[1].Entries[0]) {
				t.Errorf("%v differs from %v", got, want)
			}
		}
	})
}

func TestReportsGapsUntilTheyExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		s1, s2 := c.add(), c.add()
		c.create(admin, configMap("default", "a", ""))
		s1.stop()
		s2.stop()
		c.create(admin, configMap("default", "missed", ""))
		c.compact()
		c.create(admin, configMap("default", "c", ""))
		s1.start(t)
		expectGaps(t, s1.expect(admin, t, configMaps, "CREATE ConfigMap a"), historyv1.GapReason_GAP_REASON_CATCHING_UP)
		time.Sleep(time.Minute)
		expectGaps(t, s1.expect(admin, t, configMaps, "CREATE ConfigMap a", "CREATE ConfigMap c"), historyv1.GapReason_GAP_REASON_NOT_RECORDED)
		time.Sleep(55 * time.Hour)
		expectGaps(t, s1.expect(admin, t, configMaps))
		s1.stop()
		if s1.stores(t, "a") {
			t.Error("an expired record is still on disk")
		}
	})
}

func TestClockJumpErasesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var skew atomic.Int64
		c := newCluster(t)
		s := c.add(func(config *journal.Config) {
			config.Now = func() time.Time { return time.Now().Add(time.Duration(skew.Load())) }
		})
		time.Sleep(7 * time.Hour)
		c.create(admin, configMap("default", "a", ""))
		skew.Store(int64(1000 * 24 * time.Hour))
		time.Sleep(2 * time.Minute)
		s.expect(admin, t, configMaps, "CREATE ConfigMap a")
		s.stop()
		s.start(t)
		time.Sleep(time.Hour)
		skew.Store(0)
		s.expect(admin, t, configMaps, "CREATE ConfigMap a")
	})
}

// stores reports whether the files of a stopped server have an object's content.
func (s *server) stores(t *testing.T, name string) bool {
	l := segment.Open(segment.Config{Dir: s.config.Dir, Keys: s.config.Keys, Logger: s.config.Logger})
	for through := l.Through(); ; {
		content := must(l.Read(through, func(*segment.Summary) bool { return true }))(t)
		if content == nil {
			return false
		}
		for r, err := range content.Newest() {
			if must(r, err)(t).Name == name && len(r.After) > 0 {
				return true
			}
		}
		through = content.After
	}
}

func TestForgetReachesServerThatIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		s1, s2, s3 := c.add(), c.add(), c.add()
		c.create(admin, configMap("default", "leak", "hunter2"))
		c.create(admin, configMap("default", "other", ""))
		s3.stop()
		forget := &historyv1.ForgetRequest{Namespace: "default", Resource: "configmaps", Name: "leak"}
		c.grant("default", "history", "configmaps")
		if _, err := s1.Forget(alice, forget); status.Code(err) != codes.PermissionDenied {
			t.Fatalf("a reader forgets: %v", err)
		}
		if pending := must(s1.Forget(admin, forget))(t).PendingServers; fmt.Sprint(pending) != "[s3]" || !s3.stores(t, "leak") {
			t.Fatalf("pending servers %v", pending)
		}
		s3.start(t)
		synctest.Wait()
		for _, s := range []*server{s1, s2, s3} {
			expectGaps(t, s.expect(admin, t, configMaps, "CREATE ConfigMap other", "FORGET ConfigMap leak"))
			s.stop()
			if s.stores(t, "leak") || !s.stores(t, "other") {
				t.Errorf("%s has the wrong records on disk", s.config.Name)
			}
		}
	})
}

func TestPermissions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		var log bytes.Buffer
		policy := &auditv1.Policy{Rules: []auditv1.PolicyRule{{Level: auditv1.LevelMetadata}}}
		s := c.add(func(config *journal.Config) {
			config.Audit = audit.New(policy, &log, config.Authorizer, slog.New(slog.DiscardHandler))
		})
		shop := func() *corev1.Namespace { return &corev1.Namespace{Name: "shop"} }
		c.create(admin, shop())
		c.create(admin, configMap("shop", "old", ""))
		c.create(admin, &corev1.Event{Namespace: "shop", Name: "e", InvolvedObject: corev1.ObjectReference{Namespace: "shop"}})
		c.delete(admin, c.target(shop()))
		finalize := c.target(shop())
		finalize.Subresource = "finalize"
		must(c.objects.Update(admin, finalize, shop(), false))(t)
		c.create(admin, shop())
		c.create(admin, configMap("shop", "new", ""))
		c.create(admin, configMap("default", "foreign", ""))

		c.grant("shop", "configmaps", "events")
		if events := must(s.ListEvents(alice, &historyv1.ListEventsRequest{Namespace: "shop"}))(t).Events; len(events) > 0 {
			t.Errorf("events of the deleted namespace: %v", events)
		}
		denied := func(namespace string) {
			if _, err := s.ListChanges(alice, &request{Namespace: namespace}); status.Code(err) != codes.PermissionDenied {
				t.Errorf("namespace %q: %v", namespace, err)
			}
		}
		denied("shop")
		c.grant("shop", "history")
		denied("")
		denied("default")
		s.expect(alice, t, &request{Namespace: "shop"}, "CREATE ConfigMap new")
		s.expect(admin, t, &request{Namespace: "shop", Resource: "configmaps"}, "CREATE ConfigMap old", "CREATE ConfigMap new")
		s.expect(admin, t, &request{Namespace: "shop", Resource: "namespaces"},
			"CREATE Namespace shop", "DELETE Namespace shop", "REMOVE Namespace shop", "CREATE Namespace shop")
		for _, want := range []string{`"resource":"history","namespace":"shop","apiGroup":"muster.io"`, `"username":"alice"`, `"code":403`} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("the audit log lacks %s", want)
			}
		}
	})
}

func TestYieldsDiskSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		var free atomic.Int64
		free.Store(1 << 40)
		s := c.add(func(config *journal.Config) {
			config.Disk = func() (int64, int64, error) { return free.Load(), 1 << 30, nil }
		})
		random := rand.NewChaCha8([32]byte{})
		for _, name := range []string{"a", "b", "c"} {
			m := configMap("default", name, "")
			m.BinaryData = map[string][]byte{"blob": make([]byte, 500<<10)}
			must(random.Read(m.BinaryData["blob"]))(t)
			c.create(admin, m)
		}
		time.Sleep(time.Minute)
		expectGaps(t, s.expect(admin, t, configMaps, "CREATE ConfigMap a", "CREATE ConfigMap b", "CREATE ConfigMap c"))
		// Any write prompts the check, even one that is not recorded.
		time.Sleep(2 * time.Second)
		free.Store(200 << 20)
		c.create(admin, &coordinationv1.Lease{Namespace: "default", Name: "leader"})
		time.Sleep(time.Second)
		expectGaps(t, s.expect(admin, t, configMaps, "CREATE ConfigMap c"), historyv1.GapReason_GAP_REASON_EVICTED)
	})
}

// The only writes in an idle cluster renew Leases.
func TestIdleClusterWritesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		s := c.add()
		lease := &coordinationv1.Lease{Namespace: "default", Name: "leader"}
		c.create(admin, lease)
		time.Sleep(time.Minute)
		file := must(filepath.Glob(filepath.Join(s.config.Dir, "*")))(t)[0]
		before := must(os.Stat(file))(t).Size()
		for i := range 60 {
			c.patch(admin, c.target(lease), "", fmt.Sprintf(`{"spec":{"leaseTransitions":%d}}`, i))
			time.Sleep(time.Second)
		}
		if grown := must(os.Stat(file))(t).Size() - before; grown != 0 {
			t.Errorf("the journal wrote %d bytes", grown)
		}
	})
}

// A journal that hangs on its disk delays no write, and reports what it could not record.
func TestStalledJournalDelaysNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, disk := newCluster(t), make(chan struct{})
		s := c.add(func(config *journal.Config) {
			config.Disk = func() (int64, int64, error) { <-disk; return 1 << 40, 1 << 40, nil }
		})
		synctest.Wait()
		c.create(admin, configMap("default", "missed", ""))
		c.compact()
		c.create(admin, configMap("default", "after", ""))
		close(disk)
		time.Sleep(time.Minute)
		expectGaps(t, s.expect(admin, t, configMaps, "CREATE ConfigMap after"), historyv1.GapReason_GAP_REASON_NOT_RECORDED)
	})
}

func TestDisabled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newCluster(t).add()
		s.stop()
		must(os.Stat(s.config.Dir))(t)
		s.config.Days = 0
		s.start(t)
		_, err := s.ListChanges(admin, configMaps)
		if _, gone := os.Stat(s.config.Dir); status.Code(err) != codes.FailedPrecondition || gone == nil {
			t.Errorf("query: %v; files: %v", err, gone)
		}
	})
}

func TestUsersShareTheQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newCluster(t).add()
		var release func()
		for i, user := range []string{"a", "a", "a", "b", "c", "d"} {
			granted, err := journal.AwaitTurn(s.Journal, objectstest.As(pki.Identity{User: user}))
			if rejected := status.Code(err) == codes.ResourceExhausted; rejected != (i == 2 || i == 5) {
				t.Fatalf("query %d: %v", i, err)
			}
			if err == nil {
				release = granted
			}
		}
		time.AfterFunc(5*time.Second-time.Millisecond, release)
		must(s.ListChanges(admin, configMaps))(t)
	})
}
