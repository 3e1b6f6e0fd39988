package ssh

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/musterhq/muster/internal/text/shell"
)

// BecomeRoot makes later scripts run as root. It calls password only if sudo needs one.
func (s *Session) BecomeRoot(ctx context.Context, password func() (string, error)) error {
	err := s.Do(ctx, `[ "$(id -u)" = 0 ]`)
	if !HasFailed(err) {
		return err
	}
	if err := s.Do(ctx, `command -v sudo || { echo 'sudo is not installed: log in as root'; false; }`); err != nil {
		return err
	}
	secret := ""
	err = s.Do(ctx, "sudo -n sh -c true")
	if HasFailed(err) {
		refusal := err
		secret, err = password()
		if err != nil {
			return fmt.Errorf("%w\n  %w", err, refusal)
		}
		// printf is built into the shell, so the password is no process's argument.
		err = s.Do(ctx, `printf '%s\n' `+shell.Quote(secret)+` | sudo -S -p '' sh -c true`)
	}
	if err != nil {
		return fmt.Errorf("sudo: check the password, and that the user may run any command without a terminal:\n  %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, loginTimeout)
	defer cancel()
	// sudo may not read the password, so the root shell skips everything before the marker.
	done := s.report("0")
	root := fmt.Sprintf(`%s; while read -r line && [ "$line" != %s ]; do :; done; %s; exec sh`, done, s.marker, done)
	if err := s.call(ctx, block(done, "exec sudo -S -p '' sh -c "+shell.Quote(root)), nil); err != nil {
		return err
	}
	if err := s.call(ctx, strings.NewReader(secret+"\n"), nil); err != nil {
		return err
	}
	return s.call(ctx, strings.NewReader(s.marker+"\n"), nil)
}

// HasFailed reports whether a script has failed, and the session is still usable.
func HasFailed(err error) bool {
	_, failed := errors.AsType[*ScriptError](err)
	return failed
}
