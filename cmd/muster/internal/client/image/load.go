package image

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/google/go-containerregistry/pkg/name"
)

// Load pushes all images of the archives to all servers, and writes the results to out. A server
// that misses an image fetches it from the others later, so Load fails only if no server accepts
// an image. progress may be nil.
func Load(ctx context.Context, paths []string, targets []Target, out io.Writer, progress *Progress) error {
	if progress == nil {
		progress = &Progress{Out: io.Discard}
	}
	defer progress.start()()
	l := loader{targets: targets, out: out, progress: progress, stalled: map[string]error{}}
	for _, path := range paths {
		if err := l.archive(ctx, path); err != nil {
			return err
		}
	}
	return nil
}

type loader struct {
	targets  []Target
	out      io.Writer
	progress *Progress
	// stalled records the servers that timed out, which are skipped for later images.
	stalled map[string]error
}

func (l loader) archive(ctx context.Context, path string) error {
	l.progress.begin(reading, "reading the archive "+path, 0)
	images, archive, err := OpenArchive(path, func(n int) error {
		l.progress.add(reading, int64(n))
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	defer archive.Close()
	if len(images) == 0 || images[0].Tag == nil {
		return fmt.Errorf("%s: the images have no name; save them by name, not by ID", path)
	}
	for _, image := range images {
		if err := l.image(ctx, image); err != nil {
			return err
		}
	}
	return nil
}

func (l loader) image(ctx context.Context, image Image) error {
	display := repository(image.Tag) + ":" + image.Tag.TagStr()
	l.progress.begin(reading, display+": computing digests", 0)
	size, err := sizeOf(image)
	if err != nil {
		return fmt.Errorf("read image %s: %w", display, err)
	}
	var failures []error
	for _, target := range l.targets {
		err := l.stalled[target.Name]
		if err == nil {
			l.progress.begin(sending, display+": uploading to "+target.Name, size)
			target.sent = func(n int64) { l.progress.add(sending, n) }
			err = target.push(ctx, image)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if errors.Is(err, errStalled) {
			l.stalled[target.Name] = err
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("push to %s: %w", target.Name, err))
			l.progress.println(l.out, fmt.Sprintf("%s: upload to %s failed: %v", display, target.Name, err))
		}
	}
	if len(failures) == len(l.targets) {
		return fmt.Errorf("load %s: no server accepted the image: %w", display, errors.Join(failures...))
	}
	l.progress.println(l.out, fmt.Sprintf("%s is on %d of %d servers", display, len(l.targets)-len(failures), len(l.targets)))
	return nil
}

// sizeOf returns the bytes to upload. For a docker archive it has to read, and perhaps compress,
// every layer.
func sizeOf(image Image) (size int64, err error) {
	for _, variant := range image.Variants {
		manifest, err := variant.Manifest()
		if err != nil {
			return 0, err
		}
		size += manifest.Config.Size
		for _, layer := range manifest.Layers {
			size += layer.Size
		}
	}
	return size, nil
}

// repository returns an image's repository in the built-in registry, which includes its original registry host.
func repository(tag *name.Tag) string {
	registry := tag.RegistryStr()
	if registry == name.DefaultRegistry {
		registry = "docker.io"
	}
	return registry + "/" + tag.RepositoryStr()
}
