package host

import (
	"errors"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/agent/cri"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
	"github.com/musterhq/muster/internal/process/badflag"
)

// addRuntimeFlags adds the flags for images, the CRI socket and kubelet's image credential providers.
func addRuntimeFlags(c *cobra.Command, config *node.Config) {
	f := c.Flags()
	f.StringVar(&config.Snapshotter, "snapshotter", "", "`NAME` of the containerd snapshotter that holds images and containers, such as overlayfs, native or btrfs (default: overlayfs)")
	f.StringVar(&config.ImagesDir, "images-dir", "/var/lib/muster/images", "`DIR` with image archives that the node loads at startup and when they change; an empty path disables loading")
	f.StringVar(&config.CRISocket, "cri-socket", cri.DefaultSocket, "`PATH` of the read-only CRI socket for crictl and node add-ons; an empty path disables the socket")
	f.StringVar(&config.ProviderConfig, "image-credential-provider-config", "",
		"`PATH` of a kubelet CredentialProviderConfig file, or of a directory of such files; requires --image-credential-provider-bin-dir")
	f.StringVar(&config.ProviderBinDir, "image-credential-provider-bin-dir", "", "`DIR` with the binaries of the image credential providers")
}

func checkRuntime(config *node.Config) error {
	switch {
	case config.CRISocket != "" && !filepath.IsAbs(config.CRISocket):
		return cmdline.UsageError(badflag.Errorf("cri-socket", "--cri-socket: %q is not an absolute path", config.CRISocket))
	case config.CRISocket != "" && filepath.Clean(config.CRISocket) == filepath.Clean(config.Containerd):
		return cmdline.UsageError(badflag.Errorf("cri-socket", "--cri-socket is a socket that the agent creates; use --containerd for containerd's socket"))
	case config.ImagesDir != "" && !filepath.IsAbs(config.ImagesDir):
		return cmdline.UsageError(badflag.Errorf("images-dir", "--images-dir: %q is not an absolute path", config.ImagesDir))
	case (config.ProviderConfig == "") != (config.ProviderBinDir == ""):
		err := errors.New("--image-credential-provider-config and --image-credential-provider-bin-dir must be set together")
		return cmdline.UsageError(badflag.MarkAll(err, "image-credential-provider-config", "image-credential-provider-bin-dir"))
	}
	if _, err := config.CredentialProviders(); err != nil {
		return cmdline.UsageError(err)
	}
	return nil
}
