package harness

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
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

// Programs are third-party commands that Main builds from their Go modules.
type Programs struct {
	// Name is that of their directory below build.
	Name string
	// Module is the directory whose go.mod has their versions. It is empty if Install names them.
	Module string
	// Install has the flags and packages for go install.
	Install []string
}

// Helm is Helm's command.
var Helm = Programs{Name: "helm", Install: []string{"helm.sh/helm/v4/cmd/helm@v4.3.3"}}

// Path is the path of one of the commands.
func (p Programs) Path(command string) string {
	return filepath.Join(Root(), "build", p.Name, command)
}

func (p Programs) install() error {
	cmd := exec.Command("go", append([]string{"install", "-trimpath", "-ldflags=-s -w"}, p.Install...)...)
	cmd.Dir, cmd.Env = p.Module, append(os.Environ(), "GOWORK=off", "CGO_ENABLED=0", "GOBIN="+p.Path(""))
	_, err := run(cmd, "")
	return err
}

// ModuleDir returns the source directory of a module that Main has downloaded. Give the module as
// PATH@VERSION unless p.Module has its version.
func (p Programs) ModuleDir(t testing.TB, module string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "mod", "download", "-json", module)
	cmd.Dir, cmd.Env = p.Module, append(os.Environ(), "GOWORK=off")
	var found struct{ Dir string }
	out, err := output(cmd)
	if err == nil {
		err = json.Unmarshal([]byte(out), &found)
	}
	if err != nil {
		t.Fatal(err)
	}
	return found.Dir
}
