package points

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	undov1 "github.com/musterhq/muster/proto/muster/undo/v1"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

func second(s int) *timestamppb.Timestamp {
	return timestamppb.New(time.Unix(1_700_000_000+int64(s), 0))
}

// deleted returns the point of a PVC. Its ID is the PVC's name and a generation, such as db1.
func deleted(id string, s int) point {
	return point{Point: &recoveryv1.Point{Id: id, Claim: id[:len(id)-1], Time: second(s)}, occasion: deletionOccasion}
}

func TestDeletedPointsFormOneMomentForEachCommand(t *testing.T) {
	command := func(id uint64, s int, claims ...string) *undov1.Deletion {
		return &undov1.Deletion{Id: id, Time: second(s), EndTime: second(s), Claims: claims}
	}
	replaced := deleted("db1", 0)
	replaced.occasion = replacementOccasion
	replaced.moment = &trashv1.Moment{Id: "restore"}
	for name, c := range map[string]struct {
		past past
		want []string
	}{
		"two generations without the history": {
			past{points: []point{deleted("files2", 41), deleted("db2", 40), deleted("files1", 30), deleted("db1", 0)}},
			[]string{"db1 files1", "db2 files2"},
		},
		"far apart":        {past{points: []point{deleted("files1", 500), deleted("db1", 0)}}, []string{"db1", "files1"}},
		"beside a restore": {past{points: []point{deleted("files1", 5), replaced}}, []string{"db1", "files1"}},
		"two commands within seconds": {
			past{points: []point{deleted("files1", 31), deleted("db1", 30)}, deletions: []*undov1.Deletion{command(2, 20, "files"), command(1, 0, "db")}},
			[]string{"db1", "files1"},
		},
	} {
		var got []string
		for _, s := range c.past.sets() {
			var ids []string
			for _, p := range s.points {
				ids = append(ids, p.GetId())
			}
			slices.Sort(ids)
			got = append(got, strings.Join(ids, " "))
		}
		slices.Sort(got)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTwoDeletionsWithinTheClockToleranceKeepTheirOwnData(t *testing.T) {
	var p past
	for generation, s := range []int{3, 0} {
		id := "db" + strconv.Itoa(generation)
		data := deleted(id, s+1)
		data.claimUID = id
		p.points = append(p.points, data)
		p.deletions = append(p.deletions, &undov1.Deletion{
			Id: uint64(s), Time: second(s), EndTime: second(s), Claims: []string{"db"}, ClaimUids: map[string]string{"db": id},
		})
	}
	for _, s := range p.sets() {
		if len(s.points) != 1 || s.points[0].claimUID != s.deletion.GetClaimUids()["db"] {
			t.Errorf("the deletion %v has the points %v", s.deletion, s.points)
		}
	}
}

func TestAPVCSurvivesADeletionInTheSecondOfItsCreation(t *testing.T) {
	pvc := corev1.PersistentVolumeClaim{CreationTimestamp: metav1.NewTime(second(0).AsTime())}
	value, err := pvc.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	replica := objectstest.NewReplica()
	put := &storev1.Operation{Key: &storev1.Key{Resource: claims, Namespace: "shop", Name: "data"}, Action: storev1.Action_ACTION_PUT, Value: value}
	if _, err := replica.Apply(t.Context(), &storev1.Transaction{Operations: []*storev1.Operation{put}}); err != nil {
		t.Fatal(err)
	}
	view := replica.Store().View()
	s := &subject{past: &past{view: view, namespace: "shop", lacksTrash: true}}
	moment := &recoveryv1.Moment{Occasion: deletionOccasion, Time: second(0)}

	later := &undov1.Deletion{Id: view.Revision() + 1, Claims: []string{"data"}}
	if lost := s.deletedAt(moment, later); len(lost) > 0 {
		t.Errorf("a deletion that has kept the PVC needs the data of %v", lost)
	}
	earlier := &undov1.Deletion{Id: view.Revision() - 1, Claims: []string{"data"}}
	if lost := s.deletedAt(moment, earlier); len(lost) != 1 {
		t.Error("a PVC that was created again counts as the deleted PVC")
	}
}
