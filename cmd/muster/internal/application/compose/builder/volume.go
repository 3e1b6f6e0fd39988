package builder

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
)

// readerImage is an empty image for the containers through which volumes are read. They are never started.
const readerImage = "muster-volume-reader"

// Volumes returns the volumes of Docker and Podman by name, with the tool that has each. The error names the tools that
// are installed but did not respond.
func Volumes(ctx context.Context) (map[string]Tool, error) {
	volumes := map[string]Tool{}
	var errs []error
	for _, t := range []Tool{Podman, Docker} {
		if _, err := Find(t); err != nil {
			continue
		}
		names, err := t.query(ctx, "volume", "ls", "--quiet")
		errs = append(errs, err)
		for name := range strings.FieldsSeq(names) {
			volumes[name] = t
		}
	}
	return volumes, errors.Join(errs...)
}

// ReadVolume writes a volume as a tar archive. It works without root, and with a
// daemon on another machine. It fails if a running container uses the volume.
func (t Tool) ReadVolume(ctx context.Context, name string, to io.Writer) error {
	users, err := t.query(ctx, "ps", "--filter", "volume="+name, "--format", "{{.Names}}")
	if err != nil {
		return err
	}
	if users != "" {
		return fmt.Errorf("running containers could change the volume during the copy: first run `%s stop %s`",
			t, strings.Join(strings.Fields(users), " "))
	}
	// `podman cp` would lose the owners, and `docker` may be Podman.
	version, _ := t.query(ctx, "--version")
	if t == Podman || strings.HasPrefix(version, string(Podman)) {
		return t.run(ctx, nil, to, "volume", "export", name)
	}
	const emptyArchive = 1024
	if err := t.run(ctx, bytes.NewReader(make([]byte, emptyArchive)), nil, "import", "-", readerImage); err != nil {
		return err
	}
	// What a failed cleanup leaves is empty and harmless.
	cleanup := func(args ...string) { _, _ = t.query(context.WithoutCancel(ctx), args...) }
	defer cleanup("rmi", readerImage)
	container, err := t.query(ctx, "create", "--network", "none", "--volume", name+":/volume:ro,nocopy", readerImage, "none")
	if err != nil {
		return err
	}
	defer cleanup("rm", container)
	return t.run(ctx, nil, to, "cp", container+":/volume/.", "-")
}
