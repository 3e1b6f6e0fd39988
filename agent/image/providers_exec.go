package image

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"time"

	providerv1 "k8s.io/kubelet/pkg/apis/credentialprovider/v1"

	"github.com/musterhq/muster/internal/transport/egress"
)

const (
	// providerTimeout is kubelet's limit for one run of a provider.
	providerTimeout = time.Minute
	// maxResponseBytes bounds a provider's response.
	maxResponseBytes = 1 << 20
)

// urlCredentials matches the user and password in a URL, such as that of the HTTP proxy.
var urlCredentials = regexp.MustCompile(`://\S+@`)

// run executes the provider. Its errors never quote the response, which contains passwords.
func (p Provider) run(ctx context.Context, request providerv1.CredentialProviderRequest) (*providerv1.CredentialProviderResponse, error) {
	request.Kind, request.APIVersion = "CredentialProviderRequest", p.APIVersion
	input, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, providerTimeout)
	defer cancel()
	stdout, stderr := &outputBuffer{full: cancel}, &outputBuffer{full: func() {}}
	command := exec.CommandContext(ctx, p.Binary, p.Args...)
	command.Stdin, command.Stdout, command.Stderr = bytes.NewReader(append(input, '\n')), stdout, stderr
	command.Env = egress.Environ()
	for _, variable := range p.Env {
		command.Env = append(command.Env, variable.Name+"="+variable.Value)
	}
	// Providers are often scripts, whose children must be killed too.
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	command.Cancel = func() error { return syscall.Kill(-command.Process.Pid, syscall.SIGKILL) }
	command.WaitDelay = time.Second
	err = command.Run()
	switch {
	case len(stdout.text) > maxResponseBytes:
		return nil, fmt.Errorf("the response is larger than %d bytes", maxResponseBytes)
	case ctx.Err() != nil:
		return nil, fmt.Errorf("no response within %v: %w", providerTimeout, ctx.Err())
	case err != nil && !errors.Is(err, exec.ErrWaitDelay):
		message := urlCredentials.ReplaceAllString(strings.TrimSpace(string(stderr.text)), "://[redacted]@")
		if token := request.ServiceAccountToken; token != "" {
			message = strings.ReplaceAll(message, token, "[token]")
		}
		return nil, fmt.Errorf("%w: %s", err, shorten(message))
	}
	response := &providerv1.CredentialProviderResponse{}
	if json.Unmarshal(stdout.text, response) != nil || response.Kind != "CredentialProviderResponse" || response.APIVersion != p.APIVersion {
		return nil, fmt.Errorf("the output is not a CredentialProviderResponse of %s", p.APIVersion)
	}
	return response, nil
}

// outputBuffer keeps at most one byte more than maxResponseBytes, and calls full when it has that many.
type outputBuffer struct {
	text []byte
	full func()
}

func (b *outputBuffer) Write(data []byte) (int, error) {
	b.text = append(b.text, data[:min(len(data), maxResponseBytes+1-len(b.text))]...)
	if len(b.text) > maxResponseBytes {
		b.full()
	}
	return len(data), nil
}
