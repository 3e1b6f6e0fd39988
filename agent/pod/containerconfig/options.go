package containerconfig

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/agent/pod/env"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// optionsOf repeats the API server's validation, which skips the pods of workloads. A webhook may have changed their spec.
func optionsOf(pod *corev1.Pod, c *corev1.Container) (dockercompat.Options, error) {
	all, errs := dockercompat.ParseOptions(pod.Annotations, &pod.Spec, field.NewPath("metadata", "annotations"))
	if len(errs) > 0 {
		return dockercompat.Options{}, errs.ToAggregate()
	}
	return all[c.Name], nil
}

// maxHealthCommand limits what the runtime stores with a container, in bytes.
const maxHealthCommand = 64 << 10

// healthcheck merges the options with the image's HEALTHCHECK and Docker's defaults. It returns nil if there is no check.
func healthcheck(in Instance, options *dockercompat.Healthcheck, vars *env.Variables) (check *runtime.Healthcheck, err error) {
	probe, image := in.Container.ReadinessProbe, in.Image.Healthcheck
	if options == nil || (probe == nil && len(image.Command) == 0) {
		return nil, nil
	}
	check = &runtime.Healthcheck{
		Interval:      cmp.Or(options.Interval.Duration, image.Interval, 30*time.Second),
		Timeout:       cmp.Or(options.Timeout.Duration, image.Timeout, 30*time.Second),
		StartPeriod:   cmp.Or(options.StartPeriod.Duration, image.StartPeriod),
		StartInterval: cmp.Or(options.StartInterval.Duration, image.StartInterval, 5*time.Second),
		Retries:       cmp.Or(int(options.Retries), image.Retries, 3),
		ExposesTCP:    image.ExposesTCP,
	}
	if probe == nil {
		check.Command = image.Command
	} else if probe.Exec != nil {
		if check.Command, err = env.ExpandAll(probe.Exec.Command, vars.Lookup); err != nil {
			return nil, err
		}
	}
	if len(strings.Join(check.Command, " ")) > maxHealthCommand {
		return nil, fmt.Errorf("the health check's command exceeds %d KiB: move it into a script", maxHealthCommand>>10)
	}
	return check, nil
}
