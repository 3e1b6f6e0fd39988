package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const defaultSize = 16 << 20

type controller struct {
	csi.UnimplementedControllerServer
	pool pool
}

func (controller) ControllerGetCapabilities(context.Context, *csi.ControllerGetCapabilitiesRequest) (*csi.ControllerGetCapabilitiesResponse, error) {
	var out csi.ControllerGetCapabilitiesResponse
	for _, rpc := range []csi.ControllerServiceCapability_RPC_Type{
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_VOLUME, csi.ControllerServiceCapability_RPC_PUBLISH_UNPUBLISH_VOLUME,
	} {
		out.Capabilities = append(out.Capabilities, &csi.ControllerServiceCapability{
			Type: &csi.ControllerServiceCapability_Rpc{Rpc: &csi.ControllerServiceCapability_RPC{Type: rpc}},
		})
	}
	return &out, nil
}

func multiNode(c *csi.VolumeCapability) bool {
	return c.GetAccessMode().GetMode() != csi.VolumeCapability_AccessMode_SINGLE_NODE_WRITER
}

func (c controller) CreateVolume(_ context.Context, r *csi.CreateVolumeRequest) (*csi.CreateVolumeResponse, error) {
	if err := require(r.GetName() != "", len(r.GetVolumeCapabilities()) > 0); err != nil {
		return nil, err
	}
	if slices.ContainsFunc(r.GetVolumeCapabilities(), multiNode) {
		return nil, status.Error(codes.InvalidArgument, "only ReadWriteOnce is supported")
	}
	size := cmp.Or(r.GetCapacityRange().GetRequiredBytes(), defaultSize)
	disk, err := os.OpenFile(c.pool.disk(r.GetName()), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	defer disk.Close()
	info, err := disk.Stat()
	if err != nil {
		return nil, err
	}
	if info.Size() != 0 && info.Size() != size {
		return nil, status.Errorf(codes.AlreadyExists, "volume %s has %d bytes", r.GetName(), info.Size())
	}
	return &csi.CreateVolumeResponse{Volume: &csi.Volume{VolumeId: r.GetName(), CapacityBytes: size}}, disk.Truncate(size)
}

func (c controller) DeleteVolume(_ context.Context, r *csi.DeleteVolumeRequest) (*csi.DeleteVolumeResponse, error) {
	if err := require(r.GetVolumeId() != ""); err != nil {
		return nil, err
	}
	if node := c.pool.attachedTo(r.GetVolumeId()); node != "" {
		return nil, c.pool.violation("volume %s was deleted while attached to %s", r.GetVolumeId(), node)
	}
	return &csi.DeleteVolumeResponse{}, os.RemoveAll(c.pool.disk(r.GetVolumeId()))
}

func (c controller) ValidateVolumeCapabilities(_ context.Context, r *csi.ValidateVolumeCapabilitiesRequest) (*csi.ValidateVolumeCapabilitiesResponse, error) {
	if err := require(r.GetVolumeId() != "", len(r.GetVolumeCapabilities()) > 0); err != nil {
		return nil, err
	}
	lock, err := c.pool.lock(r.GetVolumeId())
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	var out csi.ValidateVolumeCapabilitiesResponse
	if !slices.ContainsFunc(r.GetVolumeCapabilities(), multiNode) {
		out.Confirmed = &csi.ValidateVolumeCapabilitiesResponse_Confirmed{VolumeCapabilities: r.GetVolumeCapabilities()}
	}
	return &out, nil
}

func (c controller) ControllerPublishVolume(_ context.Context, r *csi.ControllerPublishVolumeRequest) (*csi.ControllerPublishVolumeResponse, error) {
	volume, node := r.GetVolumeId(), r.GetNodeId()
	if err := require(volume != "", node != "", r.GetVolumeCapability() != nil); err != nil {
		return nil, err
	}
	lock, err := c.pool.lock(volume)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	if _, err := os.Stat(c.pool.node(node)); errors.Is(err, os.ErrNotExist) {
		return nil, status.Errorf(codes.NotFound, "node %s does not exist", node)
	}
	switch other := c.pool.attachedTo(volume); other {
	case node:
	case "":
		err = os.Symlink(node, c.pool.attachment(volume))
	default:
		err = c.pool.violation("volume %s was attached to %s while attached to %s", volume, node, other)
	}
	return &csi.ControllerPublishVolumeResponse{PublishContext: map[string]string{"node": node}}, err
}

func (c controller) ControllerUnpublishVolume(_ context.Context, r *csi.ControllerUnpublishVolumeRequest) (*csi.ControllerUnpublishVolumeResponse, error) {
	volume := r.GetVolumeId()
	if err := require(volume != ""); err != nil {
		return nil, err
	}
	lock, err := c.pool.lock(volume)
	if status.Code(err) == codes.NotFound {
		return &csi.ControllerUnpublishVolumeResponse{}, nil
	} else if err != nil {
		return nil, err
	}
	defer lock.Close()
	node := c.pool.attachedTo(volume)
	if node == "" || (r.GetNodeId() != "" && r.GetNodeId() != node) {
		return &csi.ControllerUnpublishVolumeResponse{}, nil
	}
	if loop := c.pool.findLoop(volume); loop != "" {
		return nil, c.pool.violation("volume %s was detached from %s while %s was in use", volume, node, loop)
	}
	return &csi.ControllerUnpublishVolumeResponse{}, os.Remove(c.pool.attachment(volume))
}
