package harness

import (
	"context"
	"os"
	"path/filepath"
)

// LoadProgram puts an image of one static program into the cluster's registry. It starts the
// program with the arguments, and not as root.
func (c *Cluster) LoadProgram(ctx context.Context, image, program string, args ...string) error {
	archive, err := os.CreateTemp("", "image-*.tar")
	if err != nil {
		return err
	}
	_ = archive.Close() // only its name is needed
	defer os.Remove(archive.Name())
	target := "/bin/" + filepath.Base(program)
	pack := []string{"image", "pack", "--output", archive.Name(), "--image", image, "--user", "65532:65532", "--file", program + ":" + target, "--entrypoint", target}
	for _, arg := range args {
		pack = append(pack, "--entrypoint", arg)
	}
	if _, err := Run(ctx, "", Muster(), pack...); err != nil {
		return err
	}
	_, err = Run(ctx, "", Muster(), "image", "load", archive.Name(), "--kubeconfig", c.Kubeconfig())
	return err
}
