package remote

import (
	"errors"
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/musterhq/muster/internal/restic"
)

func TestFailedVolumeReachesTheServer(t *testing.T) {
	group := []Volume{{Handle: "pvc-a"}, {Handle: "pvc-b"}}
	typed := &VolumeError{Handle: "pvc-b", Err: errors.New(`open "volume pvc-a: x": permission denied`)}
	for sent, want := range map[error]string{
		Status(codes.Unknown, typed):                                "pvc-b",
		Status(codes.Unknown, errors.New("the pause was too long")): "",
	} {
		var got string
		if failed, ok := errors.AsType[*VolumeError](attribute(streamError(sent), group)); ok {
			got = failed.Handle
		}
		if got != want {
			t.Errorf("%v is attributed to %q", sent, got)
		}
	}
}

func TestDamageReachesTheServer(t *testing.T) {
	file := restic.FileName("data", restic.ID{1})
	typed := restic.DamageError{Message: "any wording", File: file, NotIndexed: true}
	text := "the repository is damaged: " + file + " is truncated"
	for sent, want := range map[error]restic.DamageError{
		Status(codes.DataLoss, fmt.Errorf("restore: %w", &typed)): typed,
		Status(codes.DataLoss, errors.New(text)):                  {Message: text},
	} {
		err := streamError(sent)
		got, ok := errors.AsType[*restic.DamageError](err)
		if !ok || *got != want || !errors.Is(err, restic.ErrDamaged) {
			t.Errorf("%v arrives as %#v", sent, got)
		}
	}
}
