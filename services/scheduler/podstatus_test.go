package scheduler_test

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/sdk"
)

func TestFailedSchedulingHasFindings(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("n", "2"))
		create(f, gang(2))
		create(f, pod("large", "3"), with(pod("claims", "1"), "data"), with(member(1), "data"), member(2))
		f.start("a")
		time.Sleep(time.Second)
		missing := finding.Finding{Code: finding.MissingPVC, Subject: finding.Subject{Kind: "PersistentVolumeClaim", Name: "data"}}
		want := map[string]finding.Finding{
			"large":  {Code: finding.Unschedulable, Args: finding.Args{Fault: finding.InsufficientResource, Key: "cpu", Nodes: 1}},
			"claims": missing,
			"p1":     missing,
			"p2":     missing,
		}
		page, err := sdk.List[*corev1.Event](f.Context(), f.client, sdk.ListOptions{Namespace: "default"})
		if err != nil {
			f.Fatal(err)
		}
		for _, e := range page.Items {
			got, _ := finding.Attached(e)
			if parsed := cause.OfScheduling(e.Message); !slices.Equal(got, parsed) {
				f.Errorf("%s\nattached %+v\nparsed   %+v", e.Message, got, parsed)
			}
			if name := e.InvolvedObject.Name; finding.First(got) == want[name] {
				delete(want, name)
			}
		}
		if len(want) > 0 {
			f.Errorf("no event has %+v", want)
		}
	})
}

func TestFailedSchedulingIsRepeatedBeforeItExpires(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("n", "1"))
		f.start("a")
		create(f, pod("p", "2"))
		time.Sleep(time.Second)
		version := f.pod("p").ResourceVersion
		time.Sleep(21 * time.Minute)
		want := []string{"Warning FailedScheduling: 0/1 nodes are available: 1 Insufficient cpu. x2"}
		if got := f.events("p"); !slices.Equal(got, want) {
			f.Errorf("events %q, want %q", got, want)
		}
		if f.pod("p").ResourceVersion != version {
			f.Error("the pod was written again")
		}
	})
}
