// Package volumetransfer is the client side of `muster volume import` and `muster volume export`.
package volumetransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/linux/filetree/archive"
	"github.com/musterhq/muster/internal/text/printable"
	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
)

// ErrHasData means that an import without Overwrite has found data in the volume.
var ErrHasData = errors.New("the volume already has data: to delete and replace it, add --overwrite")

// Result describes a complete transfer.
type Result struct {
	Namespace string `json:"namespace"`
	PVC       string `json:"pvc"`
	// Node is the node of the volume that an import has filled.
	Node string `json:"node,omitempty"`
	// Files counts the entries of all types, and Bytes is the total length of the regular files.
	Files    int64    `json:"files"`
	Bytes    int64    `json:"bytes"`
	Warnings []string `json:"warnings,omitempty"`
	// TrashID names the entry of the trash with the data that an import has replaced.
	TrashID string `json:"trashID,omitempty"`
}

func (r *Result) add(s *transferv1.Summary) {
	r.Files, r.Bytes = s.GetFiles(), s.GetBytes()
	r.TrashID = s.GetTrashId()
	r.Warnings = append(r.Warnings, s.GetWarnings()...)
}

// Import sends a source into a PVC.
func Import(ctx context.Context, client transferv1.TransferServiceClient, start *transferv1.ImportStart, source *Source,
	progress *Progress) (Result, error) {
	result := Result{Namespace: start.GetNamespace(), PVC: start.GetClaim()}
	call, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := client.Import(call)
	if err != nil {
		return result, explain(ctx, err)
	}
	_ = stream.Send(&transferv1.ImportRequest{Start: start}) // Recv reports the cause of a failed Send.
	for result.Node == "" {
		response, err := stream.Recv()
		if err != nil {
			return result, explain(ctx, err)
		}
		result.Node = response.GetNode()
		if result.Node == "" {
			progress.Note("Waiting for " + response.GetWaiting())
		}
	}
	progress.Note(fmt.Sprintf("Importing into PVC %s/%s on node %s", result.Namespace, result.PVC, result.Node))
	var sendErr error
	out := archive.NewSender(func(data []byte) error {
		sendErr = stream.Send(&transferv1.ImportRequest{Data: data})
		return sendErr
	})
	if result.Warnings, err = source.writeTo(ctx, out, progress); err == nil {
		err = out.Flush()
	}
	committed := err == nil && stream.Send(&transferv1.ImportRequest{Commit: true}) == nil
	if !committed {
		_ = stream.CloseSend() // The response then comes after the server has cleaned up.
	}
	response, failure := stream.Recv()
	switch code := status.Code(failure); {
	case err != nil && sendErr == nil:
		return result, cmp.Or(context.Cause(ctx), err)
	case committed && (code == codes.Unavailable || code == codes.Canceled):
		const advice = "The volume has either all of the new data or none of it: repeat the import to be sure"
		return result, fmt.Errorf("%w. %s", explain(ctx, failure), advice)
	case failure != nil:
		return result, explain(ctx, failure)
	}
	result.add(response.GetSummary())
	return result, nil
}

// Export writes a PVC's content to a destination.
func Export(ctx context.Context, client transferv1.TransferServiceClient, request *transferv1.ExportRequest, to Destination,
	progress *Progress) (Result, error) {
	result := Result{Namespace: request.GetNamespace(), PVC: request.GetClaim()}
	call, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := client.Export(call, request)
	if err != nil {
		return result, explain(ctx, err)
	}
	progress.Note(fmt.Sprintf("Capturing PVC %s/%s", result.Namespace, result.PVC))
	in := &archive.Receiver{Receive: func() ([]byte, error) {
		part, err := stream.Recv()
		switch {
		case err != nil:
			return nil, explain(ctx, err)
		case part.GetSummary() != nil:
			result.add(part.GetSummary())
			return part.GetData(), io.EOF
		}
		progress.add(len(part.GetData()))
		return part.GetData(), nil
	}}
	warnings, err := to(ctx, in)
	result.Warnings = append(result.Warnings, warnings...)
	return result, err
}

// explain converts the error of a call.
func explain(ctx context.Context, err error) error {
	s := status.Convert(err)
	message := printable.Escape(s.Message())
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case s.Code() == codes.AlreadyExists && len(s.Details()) == 0: // An object that exists has a Kubernetes Status as its detail.
		return ErrHasData
	case s.Code() == codes.Unavailable && strings.HasPrefix(message, "error reading from server"), errors.Is(err, io.EOF):
		return errors.New("the server closed the connection: check the servers with `muster member list`")
	}
	return errors.New(message)
}
