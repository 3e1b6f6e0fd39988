package probe

import (
	"errors"
	"net"
	"net/url"
	"strings"
	"syscall"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/text/clip"
)

// maxDetail limits the error in a finding, in bytes.
const maxDetail = 400

// Finding describes the error of a container's probe. kind is Startup, Readiness or Liveness.
func Finding(container, kind string, err error) finding.Finding {
	args := fault(err)
	args.Container = container
	args.Probe = kind
	args.Detail = clip.Ellipsis(strings.TrimSpace(err.Error()), maxDetail)
	return finding.Finding{Code: finding.ProbeFailed, Args: args}
}

func fault(err error) finding.Args {
	if status, ok := errors.AsType[statusError](err); ok {
		return finding.Args{Fault: finding.BadStatus, Status: int(status)}
	}
	if request, ok := errors.AsType[*url.Error](err); ok && request.Timeout() {
		return finding.Args{Fault: finding.NoResponse}
	}
	if dial, ok := errors.AsType[*net.OpError](err); ok && errors.Is(dial, syscall.ECONNREFUSED) {
		if address, ok := dial.Addr.(*net.TCPAddr); ok {
			return finding.Args{Fault: finding.ConnectionRefused, Host: address.IP.String(), Port: uint16(address.Port)}
		}
	}
	return finding.Args{}
}
