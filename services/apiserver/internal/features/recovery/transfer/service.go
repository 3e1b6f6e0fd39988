// Package transfer authorizes the imports and exports of volumes, and relays them between a client and an agent.
// It also gives clients access to the nodes' trash.
package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
	"github.com/musterhq/muster/services/apiserver/internal/audit"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/rpc"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// maxData limits the part of an archive in one message.
const maxData = 1 << 20

// Service implements TransferService.
type Service struct {
	transferv1.UnimplementedTransferServiceServer

	// Name is this server's name.
	Name    string
	Objects *objects.Service
	// Connect returns a new connection to a node's agent.
	Connect func(*corev1.Node) (*grpc.ClientConn, error)
	// Audit records a call in the audit log, and returns the function that records its result.
	Audit func(context.Context, audit.Call) func(error)
}

// serve audits and authorizes a transfer, and then performs it. The audit log shows it as a subresource of the PVC.
func (s *Service) serve(ctx context.Context, uri, subresource, namespace, claim string, transfer func() error) (err error) {
	done := s.Audit(ctx, audit.Call{URI: uri, Version: "v1",
		Verb: "create", Resource: corev1.Resource("persistentvolumeclaims"), Subresource: subresource,
		Namespace: fmt.Sprintf("%.253s", namespace), Name: fmt.Sprintf("%.253s", claim)})
	defer func() { done(err) }()
	if namespace == "" || claim == "" {
		return status.Error(codes.InvalidArgument, "namespace and claim are required")
	}
	if err := s.Objects.Authorize(ctx, "create", s.target(&corev1.Pod{}, namespace, "")); err != nil {
		return rpc.Refused(err)
	}
	return rpc.Refused(transfer())
}

// Export implements TransferService.
func (s *Service) Export(r *transferv1.ExportRequest, client transferv1.TransferService_ExportServer) error {
	ctx := client.Context()
	return s.serve(ctx, transferv1.TransferService_Export_FullMethodName, "export", r.GetNamespace(), r.GetClaim(), func() error {
		claim, err := read(ctx, s, &corev1.PersistentVolumeClaim{}, r.GetNamespace(), r.GetClaim())
		if err != nil {
			return err
		}
		return s.onNode(ctx, claim, func(agent transferv1.NodeTransferServiceClient, at location) error {
			stream, err := agent.Pack(ctx, &transferv1.PackRequest{Volume: at.volume})
			if err != nil {
				return at.explain(err)
			}
			for {
				response, err := stream.Recv()
				if err != nil {
					return at.explain(err)
				}
				if err := client.Send(response.GetPart()); err != nil || response.GetPart().GetSummary() != nil {
					return err
				}
			}
		})
	})
}

// Import implements TransferService.
func (s *Service) Import(client transferv1.TransferService_ImportServer) error {
	first, err := client.Recv()
	if err != nil {
		return err
	}
	ctx, start := client.Context(), first.GetStart()
	query := url.Values{"overwrite": {strconv.FormatBool(start.GetOverwrite())}}
	if start.GetSize() != "" {
		query.Set("size", fmt.Sprintf("%.32s", start.GetSize()))
	}
	uri := transferv1.TransferService_Import_FullMethodName + "?" + query.Encode()
	return s.serve(ctx, uri, "import", start.GetNamespace(), start.GetClaim(), func() error {
		i := &importer{Service: s, client: client, start: start}
		err := i.run(ctx)
		if err != nil {
			i.rollBack(ctx)
		}
		return err
	})
}

// relay passes the client's archive to the agent, and the agent's result to the client.
func (i *importer) relay(ctx context.Context, agent transferv1.NodeTransferServiceClient, at location) error {
	stream, err := agent.Unpack(ctx)
	if err == nil {
		// Recv reports the cause of a failed Send.
		_ = stream.Send(&transferv1.UnpackRequest{Volume: at.volume, Step: &transferv1.ImportRequest{Start: i.start}})
		_, err = stream.Recv()
	}
	if err != nil {
		return at.explain(err)
	}
	if err := i.client.Send(&transferv1.ImportResponse{Node: at.node.Name}); err != nil {
		return err
	}
	for !i.committing {
		step, err := i.client.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return status.Error(codes.Aborted, "the client did not commit the import")
		case err != nil:
			return err
		case len(step.GetData()) > maxData:
			return status.Errorf(codes.InvalidArgument, "a message has more than %d bytes of data", maxData)
		}
		if stream.Send(&transferv1.UnpackRequest{Step: step}) != nil {
			break
		}
		i.committing = step.GetCommit()
	}
	result, err := stream.Recv()
	if err != nil {
		i.committing = i.committing && (ctx.Err() != nil || status.Code(err) == codes.Unavailable)
		return at.explain(err)
	}
	return i.client.Send(&transferv1.ImportResponse{Summary: result.GetSummary()})
}
