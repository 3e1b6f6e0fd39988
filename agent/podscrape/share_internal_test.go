package podscrape

import (
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

func TestNamespacesShareRecordedSeries(t *testing.T) {
	s := New(Config{Logger: slog.New(slog.DiscardHandler)})
	s.recorder.reset(time.Now())
	for i, want := range []int{5000, 2500, 1250} {
		admitted := 0
		for series := range 5001 {
			uid := strconv.Itoa(i*100 + series/maxRecordedPerPod)
			pod := &corev1.Pod{Namespace: strconv.Itoa(i), UID: types.UID(uid)}
			if s.admit(pod, labels.FromStrings("pod", uid, "series", strconv.Itoa(series))) {
				admitted++
			}
		}
		if admitted != want {
			t.Errorf("namespace %d records %d series, want %d", i, admitted, want)
		}
	}
}

func TestNamespacesShareTheReadRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{})
		body := strings.Repeat(strings.Repeat("#", 1023)+"\n", 1024)
		scrape := func(namespace string) error {
			_, err := parse(chargedReader{strings.NewReader(body), &s.bytes, namespace}, nil)
			return err
		}
		for _, allowed := range []int{64, 16} { // MiB at first, and after a second
			for i := range allowed + 1 {
				if err := scrape("huge"); errors.Is(err, errShare) != (i == allowed) {
					t.Fatalf("MiB %d of %d: %v", i+1, allowed, err)
				}
			}
			s.bytes.Charge("huge", -4096) // The failed scrape's first read.
			time.Sleep(time.Second)
		}
		s.bytes.Charge("huge", 1<<30)
		if scrape("other") != nil {
			t.Error("another namespace is affected")
		}
	})
}
