package builder

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
)

// ImageName returns the name that Docker Compose gives a service's image.
func ImageName(p *types.Project, s types.ServiceConfig) string {
	return cmp.Or(s.Image, strings.ToLower(p.Name+"-"+s.Name))
}

// Bases returns the services whose images a build uses as additional contexts.
func Bases(b *types.BuildConfig) (services []string) {
	for _, name := range slices.Sorted(maps.Keys(b.AdditionalContexts)) {
		if service, ok := strings.CutPrefix(b.AdditionalContexts[name], types.ServicePrefix); ok {
			services = append(services, service)
		}
	}
	return services
}

// buildKitSyntax matches what Docker's classic builder rejects.
var buildKitSyntax = regexp.MustCompile(`(?m)--(mount|chmod|link)\b|<<-?["']?\w|^#\s*syntax\s*=|BUILDPLATFORM`)

// Build builds a service's image for a platform, such as linux/arm64. The tool's output goes to log.
func (t Tool) Build(ctx context.Context, p *types.Project, s types.ServiceConfig, platform string, log io.Writer) error {
	if err := t.checkInputs(p, s.Build); err != nil {
		return err
	}
	c := t.command(ctx, t.buildArguments(p, s, platform)...)
	c.Stdin = strings.NewReader(s.Build.DockerfileInline)
	c.Stdout = log
	c.Stderr = log
	// Attestations have timestamps, which would give every build a new ID. Later entries override earlier ones.
	c.Env = []string{"BUILDX_NO_DEFAULT_ATTESTATIONS=1"}
	c.Env = append(c.Env, "BUILDAH_FORMAT=docker") // The OCI format has no HEALTHCHECK, and `docker` may be Podman.
	// Before version 23, Docker defaults to the classic builder, unlike Docker Compose.
	if needsBuildKit(s.Build) {
		c.Env = append(c.Env, "DOCKER_BUILDKIT=1")
	}
	c.Env = append(c.Env, os.Environ()...)
	for _, secret := range s.Build.Secrets {
		if name := p.Secrets[secret.Source].Environment; name != "" {
			c.Env = append(c.Env, name+"="+p.Environment[name])
		}
	}
	if err := c.Run(); err != nil {
		return fmt.Errorf("%s build: %w", t, err)
	}
	return nil
}

func needsBuildKit(b *types.BuildConfig) bool {
	text, _ := os.ReadFile(dockerfile(b)) // The tool reports a missing file.
	text = append(text, b.DockerfileInline...)
	return len(b.Secrets)+len(b.SSH)+len(b.AdditionalContexts) > 0 || buildKitSyntax.Match(text)
}

// dockerfile returns the value of --file. Compose resolves the path in the context, and the tools do so only for a URL.
func dockerfile(b *types.BuildConfig) string {
	switch {
	case b.DockerfileInline != "":
		return "-"
	case filepath.IsAbs(b.Context) && !filepath.IsAbs(b.Dockerfile):
		return filepath.Join(b.Context, cmp.Or(b.Dockerfile, "Dockerfile"))
	}
	return b.Dockerfile
}

// withoutBuildKit returns the settings that give the same image with Podman or Buildah. These have no entitlements, and
// cannot use BuildKit's caches.
func withoutBuildKit(b types.BuildConfig) *types.BuildConfig {
	b.NoCache = b.NoCache || len(b.NoCacheFilter) > 0
	b.NoCacheFilter = nil
	b.CacheFrom = nil
	b.CacheTo = nil
	b.Entitlements = nil
	b.Privileged = false
	return &b
}

func (t Tool) buildArguments(p *types.Project, s types.ServiceConfig, platform string) []string {
	b := s.Build
	args := []string{"build"}
	if t != Docker {
		b = withoutBuildKit(*b)
		args = append(args, "--layers")
	}
	add := func(flag string, values ...string) {
		for _, value := range values {
			if value != "" {
				args = append(args, "--"+flag+"="+value)
			}
		}
	}
	add("tag", append([]string{ImageName(p, s)}, b.Tags...)...)
	add("file", dockerfile(b))
	add("platform", platform)
	add("target", b.Target)
	add("network", b.Network)
	add("build-arg", b.Args.ToMapping().Values()...)
	add("label", types.Mapping(b.Labels).Values()...)
	add("cache-from", b.CacheFrom...)
	add("cache-to", b.CacheTo...)
	add("no-cache-filter", b.NoCacheFilter...)
	add("add-host", slices.Sorted(slices.Values(b.ExtraHosts.AsList(":")))...)
	add("allow", b.Entitlements...)
	if b.Privileged {
		add("allow", "security.insecure")
	}
	if b.NoCache {
		add("no-cache", "true")
	}
	if b.Pull {
		add("pull", "true")
	}
	if b.ShmSize > 0 {
		add("shm-size", strconv.FormatInt(int64(b.ShmSize), 10))
	}
	for _, name := range slices.Sorted(maps.Keys(b.Ulimits)) {
		limit := b.Ulimits[name]
		add("ulimit", fmt.Sprintf("%s=%d:%d", name, cmp.Or(limit.Single, limit.Soft), cmp.Or(limit.Single, limit.Hard)))
	}
	for _, name := range slices.Sorted(maps.Keys(b.AdditionalContexts)) {
		source := b.AdditionalContexts[name]
		if service, ok := strings.CutPrefix(source, types.ServicePrefix); ok {
			source = "docker-image://" + ImageName(p, p.AllServices()[service])
		}
		add("build-context", name+"="+source)
	}
	for _, key := range b.SSH {
		add("ssh", strings.TrimSuffix(key.ID+"="+key.Path, "="))
	}
	for _, secret := range b.Secrets {
		id := "id=" + cmp.Or(secret.Target, secret.Source)
		from := p.Secrets[secret.Source]
		if from.Environment != "" {
			add("secret", id+",env="+from.Environment)
		} else {
			add("secret", id+",src="+from.File)
		}
	}
	return append(args, b.Context)
}
