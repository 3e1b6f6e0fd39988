package transfer_test

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

func newPod(uid types.UID) *corev1.Pod { return &corev1.Pod{UID: uid} }

func TestAPodThatWaitedStartsOnlyWithImportedData(t *testing.T) {
	n, u := newNode(t), newUpload(false, "new", 1)
	u.steps[1].Data = u.steps[1].Data[:1024]
	u.midway = func() { _ = n.Gate(t.Context(), newPod("early"), n.pv) }
	if n.Unpack(u) == nil {
		t.Fatal("a truncated archive was imported")
	}
	for range 2 {
		if err := n.Gate(t.Context(), newPod("early"), n.pv); err == nil || !strings.Contains(err.Error(), "which failed") {
			t.Errorf("the pod that waited got %v", err)
		}
		if err := n.Gate(t.Context(), newPod("recreated"), n.pv); err != nil {
			t.Errorf("a new pod got %v", err)
		}
		n.restart()
	}
	if err := errors.Join(n.Unpack(newUpload(false, "new", 1)), n.Gate(t.Context(), newPod("early"), n.pv)); err != nil {
		t.Error(err)
	}
}
