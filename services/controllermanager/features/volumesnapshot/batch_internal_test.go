package volumesnapshot

import (
	"testing"
	"testing/synctest"
	"time"

	snapshotv1 "github.com/kubernetes-csi/external-snapshotter/client/v8/apis/volumesnapshot/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/sdk/informer"
)

func TestWrongClockDoesNotDelayASnapshot(t *testing.T) {
	const year = 365 * 24 * time.Hour
	for createdIn, want := range map[time.Duration]time.Duration{
		-year: 0, -settleTime: 0, -time.Second: time.Second, 0: settleTime, time.Second: settleTime, year: 0,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := &served{snapshots: informer.New[*snapshotv1.VolumeSnapshot](nil, informer.Options{})}
			content := &snapshotv1.VolumeSnapshotContent{}
			content.CreationTimestamp = metav1.NewTime(time.Now().Add(createdIn))
			batch, wait := s.batchOf(content)
			if taken := len(batch) == 1; wait != want || taken != (want == 0) {
				t.Errorf("a content that is dated %v from now waits %v, want %v; taken: %t", createdIn, wait, want, taken)
			}
		})
	}
}
