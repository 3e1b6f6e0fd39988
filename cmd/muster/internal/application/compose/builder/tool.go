// Package builder runs the user's docker, podman or buildah, to build and save images and to read volumes.
package builder

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"
)

// Tool is the name of a program in the PATH.
type Tool string

// The tools, in order of preference.
const (
	Docker  Tool = "docker"
	Podman  Tool = "podman"
	Buildah Tool = "buildah"
)

const (
	// queryTimeout limits a command that only reads metadata, in case the daemon hangs.
	queryTimeout = 30 * time.Second
	// stopDelay is how long an interrupted tool may clean up.
	stopDelay = 5 * time.Second
)

// Find returns the chosen tool, or else the first that is installed.
func Find(chosen Tool) (Tool, error) {
	if chosen != "" {
		_, err := exec.LookPath(string(chosen))
		return chosen, err
	}
	for _, t := range []Tool{Docker, Podman, Buildah} {
		if _, err := exec.LookPath(string(t)); err == nil {
			return t, nil
		}
	}
	return "", errors.New("no docker, podman or buildah was found")
}

func (t Tool) command(ctx context.Context, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, string(t), args...)
	c.Cancel = func() error { return c.Process.Signal(os.Interrupt) }
	c.WaitDelay = stopDelay
	return c
}

// run returns an error with the tool's standard error.
func (t Tool) run(ctx context.Context, in io.Reader, out io.Writer, args ...string) error {
	var messages bytes.Buffer
	c := t.command(ctx, args...)
	c.Stdin = in
	c.Stdout = out
	c.Stderr = &messages
	if err := c.Run(); err != nil {
		return fmt.Errorf("`%s %s` failed: %s", t, args[0], cmp.Or(strings.TrimSpace(messages.String()), err.Error()))
	}
	return nil
}

func (t Tool) query(ctx context.Context, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var out strings.Builder
	err := t.run(ctx, nil, &out, args...)
	return strings.TrimSpace(out.String()), err
}

// Image is a local image.
type Image struct {
	// ID is hexadecimal.
	ID           string
	Architecture string
	Created      time.Time
}

var noSuchImage = regexp.MustCompile(`(?i)no such (image|object)|image not known`)

// Inspect returns a local image, or nil if it does not exist.
func (t Tool) Inspect(ctx context.Context, name string) (*Image, error) {
	args := []string{"image", "inspect", "--", name}
	if t == Buildah {
		args = []string{"inspect", "--type", "image", name}
	}
	text, err := t.query(ctx, args...)
	if err != nil && noSuchImage.MatchString(err.Error()) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var found struct {
		Image
		// These fields are Buildah's.
		FromImageID string
		OCIv1       Image
	}
	// Docker and Podman print a list with one image.
	if err := json.Unmarshal([]byte(strings.Trim(text, "[]")), &found); err != nil {
		return nil, fmt.Errorf("read the output of %s inspect: %w", t, err)
	}
	if t == Buildah {
		found.Image = found.OCIv1
		found.ID = found.FromImageID
	}
	found.ID = strings.TrimPrefix(found.ID, "sha256:")
	return &found.Image, nil
}

// SaveCommand returns the arguments that write an image to standard output, as a Docker archive.
func (t Tool) SaveCommand(name string) []string {
	if t == Buildah {
		return []string{"push", "--quiet", name, "docker-archive:/dev/stdout:" + name}
	}
	return []string{"save", name}
}

// Push uploads an image to the registry in its name.
func (t Tool) Push(ctx context.Context, name string, log io.Writer) error {
	return t.run(ctx, nil, log, "push", name)
}

// Save writes an image as a Docker archive.
func (t Tool) Save(ctx context.Context, name string, to io.Writer) error {
	return t.run(ctx, nil, to, t.SaveCommand(name)...)
}
