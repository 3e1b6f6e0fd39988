package csi

import (
	"context"
	"fmt"
	"path"
	"strconv"
	"time"

	csipb "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
)

const (
	// callTimeout bounds each call to a driver, as in kubelet.
	callTimeout = 2 * time.Minute
	// maxResponseBytes bounds a driver's response. The CSI specification limits its fields to a few KiB.
	maxResponseBytes = 1 << 20

	checkDriver = "check that the driver's pod on this node is running, and read its logs"
)

// client is a connection to a driver for one operation. As in kubelet, connections are not kept, so a driver
// that was restarted or upgraded is never mistaken for its predecessor.
type client struct {
	csipb.NodeClient
	conn *grpc.ClientConn
	// can has the driver's capabilities. Only connect sets it.
	can map[csipb.NodeServiceCapability_RPC_Type]bool
}

func (c *client) close() { _ = c.conn.Close() }

// notRegistered uses kubelet's wording.
func notRegistered(name string) error {
	return fmt.Errorf("driver name %s not found in the list of registered CSI drivers; install the driver, or %s", name, checkDriver)
}

// open returns a client of the driver's newest instance.
func (m *Manager) open(name string) (*client, error) {
	in := m.newest(name)
	if in == nil {
		return nil, notRegistered(name)
	}
	return m.openEndpoint(name, in.Endpoint)
}

func (m *Manager) openEndpoint(name, endpoint string) (*client, error) {
	conn, err := m.dial(endpoint, grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxResponseBytes)), grpc.WithUnaryInterceptor(
		func(ctx context.Context, method string, request, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
			ctx, cancel := context.WithTimeout(ctx, callTimeout)
			defer cancel()
			if err := invoke(ctx, method, request, reply, cc, opts...); err != nil {
				return &callError{name, path.Base(method), withoutSecrets(status.Convert(err), request)}
			}
			return nil
		}))
	if err != nil {
		return nil, fmt.Errorf("connect to CSI driver %s: %w", name, err)
	}
	return &client{NodeClient: csipb.NewNodeClient(conn), conn: conn}, nil
}

// connect is like open, and also gets the driver's capabilities.
func (m *Manager) connect(ctx context.Context, name string) (*client, error) {
	c, err := m.open(name)
	if err != nil {
		return nil, err
	}
	response, err := c.NodeGetCapabilities(ctx, &csipb.NodeGetCapabilitiesRequest{})
	if err != nil {
		c.close()
		return nil, err
	}
	c.can = map[csipb.NodeServiceCapability_RPC_Type]bool{}
	for _, capability := range response.GetCapabilities() {
		c.can[capability.GetRpc().GetType()] = true
	}
	return c, nil
}

// callError is a failed call to a driver.
type callError struct {
	driver, method string
	status         *status.Status
}

func (e *callError) Error() string {
	text := fmt.Sprintf("CSI driver %s: %s: rpc error: code = %s desc = %.800s", e.driver, e.method, e.status.Code(), e.status.Message())
	if code := e.status.Code(); code == codes.Unavailable || code == codes.DeadlineExceeded {
		text += "; " + checkDriver
	}
	return text
}

// GRPCStatus lets status.Code read the error.
func (e *callError) GRPCStatus() *status.Status { return e.status }

// isFinal reports whether a call's error proves that the operation is not in progress.
func isFinal(err error) bool {
	switch status.Code(err) {
	case codes.Canceled, codes.DeadlineExceeded, codes.Unavailable, codes.ResourceExhausted, codes.Aborted:
		return false
	default:
		return true
	}
}

// capability describes how a pod uses a volume. fsGroup may be nil.
func (c *client) capability(s *Spec, fsGroup *int64) *csipb.VolumeCapability {
	out := &csipb.VolumeCapability{AccessMode: &csipb.VolumeCapability_AccessMode{
		Mode: accessMode(s.Modes, c.can[csipb.NodeServiceCapability_RPC_SINGLE_NODE_MULTI_WRITER]),
	}}
	if s.Block {
		out.AccessType = &csipb.VolumeCapability_Block{Block: &csipb.VolumeCapability_BlockVolume{}}
		return out
	}
	mount := &csipb.VolumeCapability_MountVolume{FsType: s.Source.FSType, MountFlags: s.Options}
	if fsGroup != nil && c.can[csipb.NodeServiceCapability_RPC_VOLUME_MOUNT_GROUP] {
		mount.VolumeMountGroup = strconv.FormatInt(*fsGroup, 10)
	}
	out.AccessType = &csipb.VolumeCapability_Mount{Mount: mount}
	return out
}

// accessMode translates the first mode, as kubelet does. countsWriters is true if the driver distinguishes
// one writer on a node from several.
func accessMode(modes []corev1.PersistentVolumeAccessMode, countsWriters bool) csipb.VolumeCapability_AccessMode_Mode {
	mode := corev1.ReadWriteOnce
	if len(modes) > 0 {
		mode = modes[0]
	}
	switch {
	case mode == corev1.ReadOnlyMany:
		return csipb.VolumeCapability_AccessMode_MULTI_NODE_READER_ONLY
	case mode == corev1.ReadWriteMany:
		return csipb.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER
	case !countsWriters:
		return csipb.VolumeCapability_AccessMode_SINGLE_NODE_WRITER
	case mode == corev1.ReadWriteOncePod:
		return csipb.VolumeCapability_AccessMode_SINGLE_NODE_SINGLE_WRITER
	}
	return csipb.VolumeCapability_AccessMode_SINGLE_NODE_MULTI_WRITER
}
