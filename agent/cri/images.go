package cri

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distribution/reference"
	criv1 "k8s.io/cri-api/pkg/apis/runtime/v1"
)

func (s *server) ListImages(ctx context.Context, req *criv1.ListImagesRequest) (*criv1.ListImagesResponse, error) {
	images, err := s.images(ctx)
	if name := req.GetFilter().GetImage().GetImage(); name != "" {
		images = matching(images, name)
	}
	return &criv1.ListImagesResponse{Images: images}, err
}

// ImageStatus returns no image and no error for a missing image, as the CRI requires.
func (s *server) ImageStatus(ctx context.Context, req *criv1.ImageStatusRequest) (*criv1.ImageStatusResponse, error) {
	images, err := s.images(ctx)
	resp := &criv1.ImageStatusResponse{}
	images = matching(images, req.GetImage().GetImage())
	if len(images) == 1 {
		resp.Image = images[0]
	}
	return resp, err
}

// ImageFsInfo reports the usage of the whole filesystem. Clients call it whenever they connect.
func (s *server) ImageFsInfo(ctx context.Context, _ *criv1.ImageFsInfoRequest) (*criv1.ImageFsInfoResponse, error) {
	disk, err := s.Runtime.ImageDisk(ctx)
	used := []*criv1.FilesystemUsage{{
		Timestamp: time.Now().UnixNano(), FsId: &criv1.FilesystemIdentifier{Mountpoint: disk.Path},
		UsedBytes: value(disk.Capacity - disk.Available), InodesUsed: value(disk.Inodes - disk.InodesFree),
	}}
	return &criv1.ImageFsInfoResponse{ImageFilesystems: used, ContainerFilesystems: used}, err
}

// images groups the runtime's names by image ID.
func (s *server) images(ctx context.Context) (out []*criv1.Image, err error) {
	names, err := s.Runtime.ImageDetails(ctx)
	byID := map[string]*criv1.Image{}
	for _, name := range names {
		image := byID[name.ID]
		if image == nil {
			image = &criv1.Image{Id: name.ID, Size: uint64(name.Size)}
			image.Username, _, _ = strings.Cut(name.User, ":")
			if uid, err := strconv.ParseInt(image.Username, 10, 64); err == nil {
				image.Uid, image.Username = &criv1.Int64Value{Value: uid}, ""
			}
			byID[name.ID], out = image, append(out, image)
		}
		if !strings.Contains(name.Ref, "@") {
			image.RepoTags = append(image.RepoTags, name.Ref)
		}
		if !slices.Contains(image.RepoDigests, name.RepoDigest) {
			image.RepoDigests = append(image.RepoDigests, name.RepoDigest)
		}
	}
	return out, err
}

// matching returns the image with a name, or else the images whose ID begins with that text.
func matching(images []*criv1.Image, name string) []*criv1.Image {
	if named, err := reference.ParseDockerRef(name); err == nil {
		for _, image := range images {
			if slices.Contains(image.RepoTags, named.String()) || slices.Contains(image.RepoDigests, named.String()) {
				return []*criv1.Image{image}
			}
		}
	}
	prefix := strings.TrimPrefix(name, "sha256:")
	return slices.DeleteFunc(images, func(image *criv1.Image) bool {
		return prefix == "" || !strings.HasPrefix(image.Id, "sha256:"+prefix)
	})
}
