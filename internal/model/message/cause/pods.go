package cause

import (
	"net/netip"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/imagepull"
)

func ofPodEvent(e *corev1.Event) finding.Finding {
	switch e.Reason {
	case "Killing":
		return ofStop(e.Message)
	case "Unhealthy":
		return ofProbe(e.Message)
	case "FailedMount", "FailedAttachVolume":
		return ofMissingConfig(e.Message)
	case "FailedCreatePodSandBox", "FailedPrepareDynamicResources":
		if strings.Contains(e.Message, "network") {
			return finding.Finding{Code: finding.SandboxFailed, Args: finding.Args{Fault: finding.PodNetwork}}
		}
	}
	return finding.Finding{}
}

func ofStop(message string) finding.Finding {
	for _, probe := range []string{"Liveness", "Startup"} {
		container := between(message, "ontainer ", " failed "+strings.ToLower(probe)+" probe")
		if container != "" {
			args := finding.Args{Fault: finding.ContainerStopped, Container: container, Probe: probe}
			return finding.Finding{Code: finding.ProbeFailed, Args: args}
		}
	}
	return finding.Finding{}
}

// ofProbe returns a finding without a Container, because the message names none.
func ofProbe(message string) finding.Finding {
	probe, _, _ := strings.Cut(message, " ")
	_, why, _ := strings.Cut(message, ":")
	args := finding.Args{Probe: probe, Detail: strings.TrimSpace(why)}
	refused, addressErr := netip.ParseAddrPort(between(why, "dial tcp ", ": connect: connection refused"))
	code, isHTTP := strings.CutPrefix(args.Detail, "HTTP probe failed with statuscode: ")
	status, statusErr := strconv.Atoi(code)
	switch {
	case addressErr == nil:
		args.Fault = finding.ConnectionRefused
		args.Host = refused.Addr().String()
		args.Port = refused.Port()
	case strings.HasPrefix(args.Detail, `Get "`) && strings.Contains(why, "context deadline exceeded"):
		args.Fault = finding.NoResponse
	case isHTTP && statusErr == nil:
		args.Fault = finding.BadStatus
		args.Status = status
	}
	return finding.Finding{Code: finding.ProbeFailed, Args: args}
}

// OfImagePull parses the message of a container that waits for its image.
func OfImagePull(image, message string) finding.Finding {
	if _, why, ok := strings.Cut(message, "ErrImagePull: "); ok { // The same text during the backoff.
		message = why
	}
	args := imagepull.Classify(image, message)
	_, hidden, _ := strings.Cut(message, "not found; ") // The agent appends the errors that a mirror's "not found" would hide.
	if args.Fault == finding.ImageNotFound && strings.Contains(hidden, ": ") {
		args = finding.Args{Fault: finding.RegistryFailed, Detail: hidden}
	}
	return finding.Finding{Code: finding.ImagePull, Args: args}
}

// OfContainerConfig parses the message of a container that cannot be created.
func OfContainerConfig(message string) finding.Finding {
	message, _, _ = strings.Cut(message, ` (pod: "`) // The suffix repeats the names.
	if missing := ofMissingConfig(message); missing.Code != "" {
		return missing
	}
	args := finding.Args{Detail: message}
	if strings.Contains(message, "runAsNonRoot") {
		args.Fault = finding.RunsAsRoot
	}
	return finding.Finding{Code: finding.InvalidConfig, Args: args}
}

// ofMissingConfig recognizes a missing ConfigMap, Secret or key. For the key of a volume, the Subject has no name.
func ofMissingConfig(message string) finding.Finding {
	for _, source := range []struct {
		kind string
		code finding.Code
	}{{"ConfigMap", finding.MissingConfigMap}, {"Secret", finding.MissingSecret}} {
		word := strings.ToLower(source.kind)
		name := between(message, word+` "`, `" not found`)
		if name != "" && !strings.Contains(name, `"`) {
			return about(source.code, source.kind, name)
		}
		missingKey := about(finding.MissingKey, source.kind, "")
		missingKey.Args.Key = between(message, "couldn't find key ", " in "+source.kind+" ")
		if missingKey.Args.Key != "" {
			missingKey.Subject.Name = message[strings.LastIndexByte(message, '/')+1:]
			return missingKey
		}
		_, rest, _ := strings.Cut(message, word+" references non-existent ")
		_, missingKey.Args.Key, _ = strings.Cut(rest, "key: ")
		if missingKey.Args.Key != "" {
			return missingKey
		}
	}
	return finding.Finding{}
}
