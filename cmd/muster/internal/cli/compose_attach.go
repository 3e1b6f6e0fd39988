package cli

import (
	"errors"

	"github.com/spf13/pflag"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
)

// attachFlags are the flags with which `muster compose up` stays attached.
type attachFlags struct{ compose.AttachOptions }

func (f *attachFlags) add(flags *pflag.FlagSet) {
	flags.BoolVar(&f.AbortOnExit, "abort-on-container-exit", false,
		"stay attached, stop the services when a container exits, and return its exit code")
	flags.BoolVar(&f.AbortOnFailure, "abort-on-container-failure", false,
		"stay attached, stop the services when a container fails, and return its exit code")
	flags.StringVar(&f.ExitCodeFrom, "exit-code-from", "", "return the exit code of this `SERVICE`; implies --abort-on-container-exit")
	flags.StringArrayVar(&f.Only, "attach", nil, "stay attached, and print only the logs of this `SERVICE` (repeatable)")
	flags.BoolVar(&f.Dependencies, "attach-dependencies", false, "stay attached, and also print the logs of dependencies")
	flags.StringArrayVar(&f.Except, "no-attach", nil, "stay attached, and omit the logs of this `SERVICE` (repeatable)")
	flags.BoolVar(&f.Timestamps, "timestamps", false, "stay attached, and print the local time of each log line")
	flags.BoolVar(&f.NoPrefix, "no-log-prefix", false, "stay attached, and do not print the service of each log line")
}

// options returns nil if the command does not attach. As in Docker, a detached command accepts the flags that only format logs.
func (f *attachFlags) options(detached bool) (*compose.AttachOptions, error) {
	if f.ExitCodeFrom != "" && !f.AbortOnFailure {
		f.AbortOnExit = true
	}
	attaches := f.AbortOnExit || f.AbortOnFailure || f.Dependencies || len(f.Only) > 0
	formats := f.Timestamps || f.NoPrefix || len(f.Except) > 0
	switch {
	case f.AbortOnExit && f.AbortOnFailure:
		return nil, errors.New("choose either --abort-on-container-exit or --abort-on-container-failure")
	case f.Dependencies && len(f.Only) > 0:
		return nil, errors.New("choose either --attach or --attach-dependencies")
	case attaches && detached:
		return nil, errors.New("--exit-code-from and the --abort-on and --attach flags keep up attached: omit --detach and --wait")
	case (attaches || formats) && !detached:
		return &f.AttachOptions, nil
	}
	return nil, nil
}
