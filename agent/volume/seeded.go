package volume

import (
	"context"
	"errors"
	"io/fs"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/volume/seed"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// SeedSource returns the file of a secret volume as the source of a seeded file.
func SeedSource(ctx context.Context, pod *corev1.Pod, v *corev1.Volume, src Secrets) (seed.Source, error) {
	files, index, err := secretFiles(ctx, pod, v, src)
	if err != nil {
		return seed.Source{}, err
	}
	if len(files) != 1 {
		return seed.Source{}, errors.New("the Secret must have exactly one file")
	}
	f := files[0]
	return seed.Source{
		Data:        f.data,
		Mode:        fs.FileMode(f.mode),
		UID:         int(ptr.Deref(f.owner, -1)),
		GID:         int(ptr.Deref(f.group, -1)),
		KeepChanged: ptr.Deref(index, dockercompat.FileIndex{}).KeepChanged,
	}, nil
}
