package image

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

// ErrDenied means that the user has no permission for a repository of the built-in registry.
var ErrDenied = errors.New("the built-in registry denies access")

// UserTargets is Targets for any user. Those who may not list the servers get the kubeconfig's address.
func UserTargets(ctx context.Context, cluster clusterv1.ClusterServiceClient, access kubeconfig.Access) ([]Target, error) {
	if access.ByToken == nil {
		_, err := cluster.ListMembers(ctx, &clusterv1.ListMembersRequest{})
		if status.Code(err) != codes.PermissionDenied {
			if targets, err := Targets(ctx, cluster, access); err != nil || len(targets) > 0 {
				return targets, err
			}
		}
	}
	target, err := AnyTarget(ctx, access)
	return []Target{target}, err
}

// Digest returns the digest of a tag in the built-in registry, or "" if the tag does not exist. The servers then keep
// a build as if it had just been uploaded.
func Digest(ctx context.Context, targets []Target, image string) (string, error) {
	tag, err := parseTag(image)
	if err != nil {
		return "", err
	}
	for _, target := range targets {
		var response *shortResponse
		path := "/v2/" + repository(tag) + "/manifests/" + tag.TagStr()
		if response, err = target.do(ctx, http.MethodGet, path, nil, 0, map[string]string{"Muster-Reuse": "1"}); err != nil {
			continue
		}
		switch response.status {
		case http.StatusNotFound:
			return "", nil
		case http.StatusForbidden:
			return "", ErrDenied
		}
		if err = response.expect(http.StatusOK); err == nil {
			digest, _, err := v1.SHA256(strings.NewReader(response.body))
			return digest.String(), err
		}
	}
	return "", fmt.Errorf("look up %s: %w", image, err)
}

// LoadAs is Load for the one image of an archive that save writes. The image gets a new name.
func LoadAs(ctx context.Context, name string, save func(archive io.Writer) error, targets []Target, progress *Progress) error {
	tag, err := parseTag(name)
	if err != nil {
		return err
	}
	from, to, err := os.Pipe()
	if err != nil {
		return err
	}
	saved := make(chan error, 1)
	go func() { saved <- errors.Join(save(to), to.Close()) }()
	defer progress.start()()
	progress.begin(reading, "reading the image", 0)
	images, archive, err := openArchive(from, "the saved image", func(n int) error {
		progress.add(reading, int64(n))
		return ctx.Err()
	})
	if err == nil {
		defer archive.Close()
	}
	if err := errors.Join(<-saved, err); err != nil || len(images) == 0 {
		return cmp.Or(err, errors.New("the saved archive has no image"))
	}
	images[0].Tag = tag
	return loader{targets: targets, out: io.Discard, progress: progress, stalled: map[string]error{}}.image(ctx, images[0])
}
