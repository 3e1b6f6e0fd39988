package translate

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/distribution/reference"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/builder"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/text/shell"
)

// container builds the container of a service or of a pre_start hook.
type container struct {
	*translator
	corev1.Container
	service *service
	pod     *pod
	spec    *types.ContainerSpec
	at      project.Path

	docker    dockercompat.Options
	variables map[string]string
}

func (t *translator) newContainer(s *service, name string, spec *types.ContainerSpec, at project.Path) *container {
	c := &container{
		translator: t,
		service:    s,
		pod:        s.pod,
		spec:       spec,
		at:         at,
		variables:  spec.Environment.ToMapping(),
	}
	c.Name = name
	c.WorkingDir = spec.WorkingDir
	c.setImage()
	c.setCommand()
	c.setSecurity()
	c.setResources()
	c.setNamespaces()
	c.isolate()
	c.setSysctls()
	c.setHosts()
	c.setDNS()
	c.setPlatform()
	c.setMetadata()
	c.mountAll()
	return c
}

// finish adds the container's variables and options, which the other settings may extend.
func (c *container) finish() corev1.Container {
	c.addVariables()
	if !reflect.ValueOf(c.docker).IsZero() {
		c.pod.options[c.Name] = c.docker
	}
	return c.Container
}

func (c *container) setImage() {
	c.Image = cmp.Or(c.spec.Image, strings.ToLower(c.project.Name+"-"+c.service.object))
	c.ImagePullPolicy = corev1.PullIfNotPresent // Docker pulls an image only if it is missing, even with the tag latest.
	name := cmp.Or(c.spec.Image, builder.ImageName(c.project.Project, c.service.ServiceConfig))
	if built := c.options.Images[name]; built != "" {
		c.Image = built
		return
	}
	if _, err := reference.ParseNormalizedNamed(c.Image); err != nil && c.spec.Image != "" {
		c.reject(c.at.At("image"), "the image %q is invalid (%v); correct the name, or set its variables", c.Image, err)
	}
	switch c.spec.PullPolicy {
	case "", types.PullPolicyMissing, types.PullPolicyIfNotPresent, types.PullPolicyBuild:
	case types.PullPolicyNever:
		c.ImagePullPolicy = corev1.PullNever
	default:
		c.ImagePullPolicy = corev1.PullAlways
	}
}

// setCommand follows Docker Engine: an entrypoint also discards the image's CMD, an empty entrypoint discards only the
// image's ENTRYPOINT, and an empty command is the same as none.
func (c *container) setCommand() {
	entrypoint := c.spec.Entrypoint
	command := c.spec.Command
	isCleared := entrypoint != nil && (len(entrypoint) == 0 || slices.Equal(entrypoint, []string{""}))
	switch {
	case !isCleared:
		c.Command = c.escape(entrypoint, "entrypoint")
		c.Args = c.escape(command, "command")
	case len(command) > 0:
		c.Command = c.escape(command, "command")
	case len(entrypoint) == 0:
		c.docker.ClearEntrypoint = true
	default:
		c.reject(c.at.At("entrypoint"), `entrypoint: [""] leaves nothing to run; set command`)
	}
}

func (c *container) setHealthcheck() {
	check := cmp.Or(c.service.HealthCheck, &types.HealthCheckConfig{})
	test := []string(check.Test)
	isNone := len(test) > 0 && test[0] == "NONE"
	if check.Disable || isNone {
		return
	}
	duration := func(d *types.Duration) metav1.Duration {
		return metav1.Duration{Duration: time.Duration(ptr.Deref(d, 0))}
	}
	c.docker.Healthcheck = &dockercompat.Healthcheck{
		Interval:      duration(check.Interval),
		Timeout:       duration(check.Timeout),
		Retries:       count(ptr.Deref(check.Retries, 0)),
		StartPeriod:   duration(check.StartPeriod),
		StartInterval: duration(check.StartInterval),
	}
	if len(test) == 0 {
		return
	}
	command := test[1:]
	if len(command) == 0 {
		c.reject(c.at.At("healthcheck", "test"), "healthcheck.test has no command; add one after %s", test[0])
	}
	if test[0] == "CMD-SHELL" {
		command = slices.Concat([]string{"/bin/sh", "-c"}, command)
	}
	command = c.escape(command, "healthcheck", "test")
	c.ReadinessProbe = &corev1.Probe{Exec: &corev1.ExecAction{Command: command}}
}

func (c *container) setLifecycle() {
	grace := int64(seconds(ptr.Deref(c.spec.StopGracePeriod, types.Duration(10*time.Second))))
	longestSoFar := ptr.Deref(c.pod.Spec.TerminationGracePeriodSeconds, 0)
	c.pod.Spec.TerminationGracePeriodSeconds = new(max(grace, longestSoFar))
	c.docker.StopTimeoutSeconds = &grace
	var lifecycle corev1.Lifecycle
	lifecycle.PostStart = c.hook("post_start", c.service.PostStart)
	lifecycle.PreStop = c.hook("pre_stop", c.service.PreStop)
	if c.spec.StopSignal != "" {
		name, known := dockercompat.ParseSignal(c.spec.StopSignal)
		if !known {
			c.reject(c.at.At("stop_signal"), "unknown stop_signal %q; use a name such as SIGINT", c.spec.StopSignal)
		}
		lifecycle.StopSignal = new(corev1.Signal(name))
		c.pod.Spec.OS = &corev1.PodOS{Name: corev1.Linux}
	}
	if lifecycle != (corev1.Lifecycle{}) {
		c.Lifecycle = &lifecycle
	}
}

// hook returns the handler that runs a list of hooks. A handler has only a command, so anything more needs a shell.
// The script is in a variable, because it may have secrets. Any change of its text replaces the deployed pods.
func (c *container) hook(key string, hooks []types.ServiceHook) *corev1.LifecycleHandler {
	if len(hooks) == 0 {
		return nil
	}
	var steps []string
	for i, hook := range hooks {
		c.checkHookUser(c.at.At(key, index(i), "user"), hook.User)
		step := "exec " + shell.JoinQuoted(hook.Command...)
		variables := hook.Environment.ToMapping()
		for _, name := range sortedKeys(variables) {
			step = "export " + shell.JoinQuoted(name+"="+variables[name]) + " && " + step
		}
		if hook.WorkingDir != "" {
			step = "cd " + shell.JoinQuoted(hook.WorkingDir) + " && " + step
		}
		steps = append(steps, "("+step+")")
	}
	command := []string(hooks[0].Command)
	needsShell := len(hooks) > 1 || hooks[0].WorkingDir != "" || len(hooks[0].Environment.ToMapping()) > 0
	if needsShell || c.hasSecret(c.at.At(key), strings.Join(command, " ")) {
		name := "COMPOSE_" + strings.ToUpper(key)
		c.variables[name] = strings.Join(steps, " && ")
		command = []string{"/bin/sh", "-c", `eval "$` + name + `"`}
	}
	return &corev1.LifecycleHandler{Exec: &corev1.ExecAction{Command: command}}
}

func (c *container) checkHookUser(at project.Path, user string) {
	switch {
	case user == "" || user == c.spec.User:
	case c.spec.User == "":
		c.warn(at, "the hook runs as the image's user, which may not be %s", user)
	default:
		c.reject(at, "a hook cannot run as another user than its service; use pre_start with user: %s", user)
	}
}

func (c *container) setMetadata() {
	c.copyLabels(c.at.At("labels"), c.spec.Labels, &c.pod.ObjectMeta)
	maps.Copy(c.pod.Annotations, c.spec.Annotations)
	if c.spec.Logging == nil {
		return
	}
	at := c.at.At("logging", "driver")
	switch c.spec.Logging.Driver {
	case "", "json-file", "local":
	case "none", "journald":
		c.warn(at, "the log driver %s has no effect; the logs are on the node, for muster compose logs", c.spec.Logging.Driver)
	default:
		c.reject(at,
			"the log driver %s is not supported by this version of Muster; remove it, and run a log collector", c.spec.Logging.Driver)
	}
}
