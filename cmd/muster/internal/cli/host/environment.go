package host

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/musterhq/muster/internal/userfile"
)

// serviceEnvironment is the EnvironmentFile of the packaged systemd services.
const serviceEnvironment = "/etc/muster/environment"

// completeEnvironment sets the variables that systemd dropped or misread. If there are any, the process executes
// itself again, because the Go runtime and some libraries read their variables before main.
func (r *review) completeEnvironment(path string) {
	file, err := userfile.ReadEnvironment(path)
	if err != nil {
		// systemd can read the file for a service that runs as another user.
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
			r.mistakes = append(r.mistakes, err)
		}
		return
	}
	r.mistakes = append(r.mistakes, file.Mistakes...)
	r.warnings = append(r.warnings, file.Warnings...)
	if missing := file.Missing(os.LookupEnv); len(missing) > 0 {
		r.warnings = append(r.warnings, fmt.Errorf("apply %s: %w", path, restartWith(missing)))
	}
}

// restartWith returns only if it fails.
func restartWith(variables map[string]string) error {
	for name, value := range variables {
		if err := os.Setenv(name, value); err != nil {
			return fmt.Errorf("set %s: %w", name, err)
		}
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return syscall.Exec(self, os.Args, os.Environ())
}
