package archive_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/logs/archive"
	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

func TestQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, archive.DefaultMaxBytes)
		n.run()
		old, other := n.pod("shop", "web-1"), n.pod("bank", "web-1")
		time.Sleep(time.Minute)
		created := timestamppb.Now()
		web, db := n.pod("shop", "web-2"), n.pod("shop", "db-1")
		n.log(old, "a")
		n.log(web, "b")
		n.log(other, "secret")
		middle := timestamppb.Now()
		n.log(db, "c")
		n.log(old, "d")
		n.write(web, 1, "stdout P e", "stderr F f", "stdout F 2", "torn", "stdout P g")
		n.delete(old)
		n.Keep(key(web), "main", 0)
		n.check(os.Remove(n.live.Path(key(web), "main", 0)))
		time.Sleep(time.Minute)
		for want, q := range map[string]*logsv1.Query{
			"a b c d f e2 g": {},
			"a b d f e2 g":   {WorkloadKind: "deployment", Workload: "web"},
			"c":              {WorkloadKind: "ReplicaSet", Workload: "db-h"},
			"a d":            {Pod: "web-1"},
			"d f e2 g":       {LabelSelector: "app=web", Since: middle, Container: "main"},
			"a b":            {Until: middle},
			"b e2":           {Pattern: "b|e2"},
			"e2 g":           {Tail: proto.Int32(2)},
			"b":              {Tail: proto.Int32(1), Until: middle},
			"c d":            {Tail: proto.Int32(2), Pattern: "[a-d]"},
			"":               {Container: "sidecar"},
		} {
			q.Namespace = "shop"
			n.expect(q, want)
		}
		if got := n.scan(&logsv1.ScanRequest{Query: all("shop"), CreatedSince: created}).lines; strings.Join(got, " ") != "b c f e2 g" {
			t.Errorf("the users of a re-created namespace see %q", got)
		}
	})
}

func TestCorruptFileIsAWarning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, archive.DefaultMaxBytes)
		n.run()
		for _, name := range []string{"web-1", "web-2"} {
			p := n.pod("shop", name)
			n.log(p, name)
			n.delete(p)
		}
		time.Sleep(time.Second)
		n.check(os.Truncate(n.archived("*/*web-1/*.zst")[0], 30))
		r := n.scan(&logsv1.ScanRequest{Query: all("shop")})
		if !slices.Equal(r.lines, []string{"web-2"}) || len(r.warnings) != 1 || !strings.Contains(r.warnings[0], "web-1") {
			t.Errorf("lines %q, warnings %q", r.lines, r.warnings)
		}
	})
}

// TestFollow writes, rotates, starts and deletes at random, also between two rounds of the search.
func TestFollow(t *testing.T) {
	for seed := range uint64(3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { follow(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func follow(t *testing.T, random *rand.Rand) {
	n := newNode(t, archive.DefaultMaxBytes)
	n.run()
	pods := []*corev1.Pod{n.pod("shop", "web-a"), n.pod("shop", "web-b")}
	n.log(pods[0], "too old")
	time.Sleep(time.Minute)
	n.log(pods[1], "too old", "last")
	want := []string{"last"}
	ctx, cancel := context.WithCancel(t.Context())
	r := &result{ctx: ctx}
	var following sync.WaitGroup
	following.Go(func() {
		_ = n.Scan(&logsv1.ScanRequest{Query: &logsv1.Query{Namespace: "shop", Follow: true, Tail: proto.Int32(1)}}, r)
	})
	synctest.Wait()
	for step := range 300 {
		switch i := random.IntN(len(pods)); random.IntN(8) {
		case 0:
			n.rotate(pods[i])
		case 1:
			n.delete(pods[i])
			pods[i] = n.pod("shop", "web-"+strconv.Itoa(step))
		case 2:
			time.Sleep(time.Duration(random.IntN(400)) * time.Millisecond)
		case 3:
			n.write(pods[i], 0, "stdout P slow")
			time.Sleep(250 * time.Millisecond)
			n.log(pods[i], "line")
			want = append(want, "slowline")
		default:
			logged := len(want)
			for range 1 + random.IntN(2)*200 { // more than a block
				want = append(want, fmt.Sprintf("%-400d", len(want)))
			}
			n.log(pods[i], want[logged:]...)
		}
	}
	time.Sleep(5 * time.Second)
	cancel()
	following.Wait()
	if !slices.Equal(r.lines, want) || len(r.warnings) > 0 {
		t.Errorf("got %d lines, want %d in order; warnings %q", len(r.lines), len(want), r.warnings)
	}
}

// BenchmarkSearch searches a workload with 64 MiB of compressed logs, among other deleted pods.
func BenchmarkSearch(b *testing.B) {
	for _, others := range []int{110, 1100} {
		n := newNode(b, archive.DefaultMaxBytes)
		lines := make([]string, 64<<10)
		for i := range lines {
			lines[i] = fmt.Sprintf("level=info method=GET path=/api/items/%d status=200 bytes=%d duration=%dus", i, i*7919%9999, i*i%99991)
		}
		for i := range 8 + others {
			p, text := n.pod("shop", fmt.Sprint("job-", i)), lines[:10]
			if i < 8 {
				p, text = n.pod("shop", fmt.Sprint("web-", i)), lines
			}
			n.log(p, text...)
			n.delete(p)
		}
		n.CompressAll()
		for name, q := range map[string]*logsv1.Query{"grep": {Pattern: "timeout"}, "tail": {Tail: proto.Int32(100)}} {
			q.Namespace, q.WorkloadKind, q.Workload = "shop", "Deployment", "web"
			b.Run(fmt.Sprintf("%s/others=%d", name, others), func(b *testing.B) {
				for b.Loop() {
					n.scan(&logsv1.ScanRequest{Query: q})
				}
			})
		}
	}
}

// BenchmarkIdleSweep is what an idle node does every 30 seconds.
func BenchmarkIdleSweep(b *testing.B) {
	for _, pods := range []int{110, 1100} {
		n := newNode(b, archive.DefaultMaxBytes)
		for i := range pods {
			n.log(n.pod("shop", fmt.Sprint("web-", i)), "started")
		}
		b.Run(fmt.Sprint("pods=", pods), func(b *testing.B) {
			for b.Loop() {
				n.Sweep()
			}
		})
	}
}

func TestLongLineIsSplitBetweenCharacters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, archive.DefaultMaxBytes)
		part := strings.Repeat("x", 16<<10)
		entries := []string{"stdout P " + part, "stdout P " + part, "stdout P " + part, "stdout P " + part + "€"[:2]}
		n.write(n.pod("shop", "web-1"), 0, append(entries, "stdout F "+"€"[2:]+"5")...)
		n.expect(all("shop"), strings.Repeat(part, 4)+" €5")
	})
}
