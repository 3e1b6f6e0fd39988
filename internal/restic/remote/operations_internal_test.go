package remote

import (
	"errors"
	"testing"

	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

func TestNodeCannotFloodARepository(t *testing.T) {
	const save = volumev1.TransferVerb_TRANSFER_VERB_SAVE
	for _, test := range []struct {
		op       *volumev1.TransferOperation
		admitted int
		then     error
	}{
		{&volumev1.TransferOperation{Verb: save, Name: "data/00/x", Length: 1}, spareFiles, errManyFiles},
		{&volumev1.TransferOperation{Verb: volumev1.TransferVerb_TRANSFER_VERB_LIST, Name: "data"}, spareFiles, errManyFiles},
		{&volumev1.TransferOperation{Verb: save, Name: "data/00/x", Length: minAverageFile}, 1000, nil},
		{&volumev1.TransferOperation{Verb: save, Name: "index/x", Length: minWeight}, 1000, nil},
		{&volumev1.TransferOperation{Verb: save, Name: "index/x", Length: minWeight + 1}, 0, errProtocol},
	} {
		var volume transfer
		for i := range test.admitted {
			if _, err := volume.admit(test.op); err != nil {
				t.Fatalf("%v: operation %d: %v", test.op, i, err)
			}
		}
		if _, err := volume.admit(test.op); !errors.Is(err, test.then) {
			t.Errorf("%v: %v", test.op, err)
		}
	}
}
