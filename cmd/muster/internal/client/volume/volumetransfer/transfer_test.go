package volumetransfer_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumetransfer"
	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
)

// importer accepts an import, and ends it with a result.
type importer struct {
	transferv1.TransferServiceClient
	grpc.ClientStream
	result              error
	accepted, committed bool
}

func (i *importer) Import(context.Context, ...grpc.CallOption) (transferv1.TransferService_ImportClient, error) {
	return i, nil
}

func (i *importer) Send(r *transferv1.ImportRequest) error {
	i.committed = i.committed || r.GetCommit()
	return nil
}

func (i *importer) CloseSend() error { return nil }

func (i *importer) Recv() (*transferv1.ImportResponse, error) {
	if i.accepted {
		return nil, i.result
	}
	i.accepted = true
	return &transferv1.ImportResponse{Node: "a"}, nil
}

func TestImportCommitsOnlyACompleteSource(t *testing.T) {
	for _, c := range []struct {
		end, result error
		committed   bool
		want        string
	}{
		{io.EOF, nil, true, "<nil>"},
		{errors.New("docker has failed"), status.Error(codes.Aborted, "no commit"), false, "docker has failed"},
		{io.EOF, status.Error(codes.Unavailable, "gone"), true, "all of the new data or none"},
	} {
		progress, stop := volumetransfer.StartProgress(io.Discard, false)
		emptyArchive := io.MultiReader(bytes.NewReader(make([]byte, 1024)), iotest.ErrReader(c.end))
		source, err := volumetransfer.OpenSource(volumetransfer.Standard, emptyArchive, progress)
		if err != nil {
			t.Fatal(err)
		}
		server := &importer{result: c.result}
		_, err = volumetransfer.Import(t.Context(), server, &transferv1.ImportStart{}, source, progress)
		stop()
		if server.committed != c.committed || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("got %v and committed %t, want %q and %t", err, server.committed, c.want, c.committed)
		}
	}
}

func TestImportRecognizesAVolumeWithData(t *testing.T) {
	claimExists := status.New(codes.AlreadyExists, `persistentvolumeclaims "data" already exists`).Proto()
	claimExists.Details = []*anypb.Any{{TypeUrl: "type.googleapis.com/k8s.io.apimachinery.pkg.apis.meta.v1.Status"}}
	for _, c := range []struct {
		result  error
		hasData bool
	}{
		{status.Error(codes.AlreadyExists, "any wording"), true},
		{status.ErrorProto(claimExists), false},
	} {
		server := &importer{accepted: true, result: c.result}
		_, err := volumetransfer.Import(t.Context(), server, &transferv1.ImportStart{}, nil, nil)
		if errors.Is(err, volumetransfer.ErrHasData) != c.hasData {
			t.Errorf("%v is reported as %v", c.result, err)
		}
	}
}
