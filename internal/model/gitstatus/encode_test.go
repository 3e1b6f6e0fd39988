package gitstatus_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/gitstatus"
)

func failing(count int, message string) gitstatus.Status {
	since := time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC)
	digest := strings.Repeat("d", 16)
	status := gitstatus.Status{Targets: map[string]gitstatus.Target{}}
	for i := range count {
		status.Targets[fmt.Sprintf("%0*d", gitstatus.MaxPathLength, i)] = gitstatus.Target{
			Kind:      gitstatus.Kustomize,
			State:     gitstatus.Failed,
			Since:     since,
			Commit:    strings.Repeat("c", 40),
			Failure:   &gitstatus.Failure{Cause: gitstatus.CauseDeploy, Message: message, Since: since},
			Warnings:  []string{message},
			HeldCount: 20,
			Held:      make([]gitstatus.Held, 20),
			Inventory: gitstatus.InventoryName(strings.Repeat("n", gitstatus.MaxNameLength), "", ""),
			Digest:    digest,
			Rejected:  []string{digest, digest, digest, digest},
		}
	}
	return status
}

func roundTrip(t *testing.T, status gitstatus.Status) gitstatus.Status {
	t.Helper()
	data, err := status.Data()
	if err != nil {
		t.Fatal(err)
	}
	if len(data["status"]) > 1<<20 {
		t.Fatalf("the status has %d bytes", len(data["status"]))
	}
	return gitstatus.Of(&corev1.ConfigMap{Data: data})
}

func TestSmallStatusIsComplete(t *testing.T) {
	want := failing(3, strings.Repeat("m", 2000))
	if !reflect.DeepEqual(roundTrip(t, want), want) {
		t.Error("the status changed")
	}
}

func TestLargestStatusFits(t *testing.T) {
	// JSON needs six bytes for a "<".
	for _, letter := range []string{"m", "<", "ü"} {
		message := strings.Repeat(letter, 2000)
		status := failing(gitstatus.MaxTargets, message)
		got := roundTrip(t, status)
		for path, original := range status.Targets {
			target := got.Targets[path]
			if target.Failure.Message == "" || target.HeldCount != 20 || len(target.Rejected) != 4 {
				t.Fatalf("the target lost too much: %+v", target)
			}
			if original.Failure.Message != message {
				t.Fatal("Data changed its receiver")
			}
		}
	}
}

func TestOwnNames(t *testing.T) {
	if !gitstatus.IsOwnName("shop", gitstatus.StatusName("shop")) || gitstatus.IsOwnName("shop", gitstatus.Name("shop-status")) {
		t.Error("the names of two sources overlap")
	}
}
