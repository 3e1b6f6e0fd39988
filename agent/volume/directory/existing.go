package directory

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/musterhq/muster/agent/volume/bind"
	"github.com/musterhq/muster/agent/volume/driver"
)

// Existing is the driver for directories that an administrator created. The handle is the path.
type Existing struct{}

// Stage implements driver.Driver.
func (Existing) Stage(_ context.Context, v driver.Volume, _ string) error {
	info, err := os.Stat(v.Handle)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("path %q does not exist", v.Handle)
	}
	if err == nil && !info.IsDir() {
		err = fmt.Errorf("path %q is not a directory", v.Handle)
	}
	return err
}

// Publish implements driver.Driver.
func (Existing) Publish(_ context.Context, v driver.Volume, _, target string) error {
	return place(v.Handle, v, target)
}

// Unpublish implements driver.Driver.
func (Existing) Unpublish(_ context.Context, _ driver.Volume, target string) error {
	return bind.Remove(target)
}

// Unstage implements driver.Driver.
func (Existing) Unstage(context.Context, driver.Volume, string) error { return nil }

// Measure implements driver.Driver.
func (Existing) Measure(ctx context.Context, v driver.Volume, _ string) (driver.Usage, error) {
	return measure(ctx, v.Handle)
}

// Grow implements driver.Driver. The administrator manages the directory's size.
func (Existing) Grow(context.Context, driver.Volume) error { return nil }
