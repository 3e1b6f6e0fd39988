package transfer_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"google.golang.org/grpc"

	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
)

// recording is the stream of an export that is kept.
type recording struct {
	grpc.ServerStream
	data []byte
}

func (*recording) Context() context.Context { return context.Background() }

func (r *recording) Send(response *transferv1.PackResponse) error {
	r.data = append(r.data, response.GetPart().GetData()...)
	return nil
}

func (n *node) export(t *testing.T) []byte {
	t.Helper()
	r := &recording{}
	if err := n.Pack(&transferv1.PackRequest{Volume: &transferv1.Volume{ClaimUid: "uid"}}, r); err != nil {
		t.Fatal(err)
	}
	return r.data
}

func (n *node) overwrite(data []byte) error {
	u := newUpload(true, "", 0)
	u.steps[1].Data = data
	return n.Unpack(u)
}

func TestVolumeImportsItsOwnExport(t *testing.T) {
	const originSize = 1024
	for name, size := range map[string]int{"empty": 0, "full": 64 << 10, "larger than its size": 1 << 20} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			dir := n.local.Path(handle)
			err := os.Mkdir(dir, 0o700)
			if size > 0 {
				err = errors.Join(err, os.WriteFile(dir+"/file", bytes.Repeat([]byte("x"), size), 0o600))
			}
			if err != nil {
				t.Fatal(err)
			}
			export := n.export(t)
			if err := n.overwrite(export[originSize:]); err != nil {
				t.Errorf("without its origin: %v", err)
			}
			if err := errors.Join(n.Unpack(newUpload(true, "other", 1)), n.overwrite(export)); err != nil {
				t.Errorf("after the volume has changed: %v", err)
			}
			if !bytes.Equal(n.export(t), export) {
				t.Error("the volume differs from its export")
			}
			other := newNode(t)
			other.pv.Spec.ClaimRef.Name = "other"
			if err := other.overwrite(export); (size > 0) != (err != nil) || (err != nil && !strings.Contains(err.Error(), "volume's size")) {
				t.Errorf("another volume returned %v", err)
			}
		})
	}
}
