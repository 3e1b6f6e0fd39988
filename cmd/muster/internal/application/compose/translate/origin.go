package translate

import (
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

// Origin identifies a warning, whichever file and line have its setting.
type Origin struct {
	// Service is "" unless the setting belongs to a service or a job.
	Service, Text string
}

func originOf(at project.Path, message string) Origin {
	owner := at[:min(len(at), 2)]
	o := Origin{Text: strings.Join(owner, ".") + ": " + message}
	if len(owner) == 2 && (owner[0] == "services" || owner[0] == "jobs") {
		o.Service = owner[1]
	}
	return o
}
