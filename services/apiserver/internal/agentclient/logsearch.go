package agentclient

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"

	logsv1 "github.com/musterhq/muster/proto/muster/logs/v1"
)

// A search buffers responses of all nodes, so their flow control windows are small and fixed.
const (
	scanWindow      = 256 << 10
	maxScanResponse = 1 << 20
)

// ScanLogs streams a node's part of a log search until it ends, receive fails or ctx ends.
func (c *Client) ScanLogs(ctx context.Context, node, address string, request *logsv1.ScanRequest, receive func(*logsv1.ScanResponse) error) error {
	conn, err := c.connect(node, address, grpc.WithStaticStreamWindowSize(scanWindow), grpc.WithStaticConnWindowSize(scanWindow))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	stream, err := logsv1.NewNodeLogServiceClient(conn).Scan(ctx, request, grpc.MaxCallRecvMsgSize(maxScanResponse))
	for err == nil {
		var response *logsv1.ScanResponse
		if response, err = stream.Recv(); err == nil {
			err = receive(response)
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}
