package dockercompat

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/restart"
)

// maxGroups limits Options.Groups, because the agent looks up each group in the image.
const maxGroups = 64

// ParseOptions returns the options of a pod's containers by name, or the errors in ContainerOptions. at is the path of
// the annotations.
func ParseOptions(annotations map[string]string, spec *corev1.PodSpec, at *field.Path) (map[string]Options, field.ErrorList) {
	all, err := DecodeOptions(annotations)
	if err == nil && len(all) == 0 {
		return nil, nil
	}
	if err != nil {
		detail := `must be a JSON object such as {"web":{"user":"nginx"}}: ` + short(err.Error())
		return nil, field.ErrorList{field.Invalid(at.Key(ContainerOptions), short(annotations[ContainerOptions]), detail)}
	}
	_, errs := fileOwners(all, spec, at.Key(ContainerOptions))
	for _, name := range slices.Sorted(maps.Keys(all)) {
		errs = append(errs, all[name].validate(name, spec, at.Key(ContainerOptions))...)
	}
	if len(errs) > 0 {
		return nil, errs[:min(len(errs), maxErrors)]
	}
	return all, nil
}

func (o Options) validate(name string, spec *corev1.PodSpec, at *field.Path) field.ErrorList {
	containers := slices.Concat(spec.InitContainers, spec.Containers)
	i := slices.IndexFunc(containers, func(c corev1.Container) bool { return c.Name == name })
	if i < 0 {
		return field.ErrorList{field.Invalid(at, short(name), "the pod has no container with this name")}
	}
	c, at := &containers[i], at.Key(name)
	errs := o.validateUser(spec, c, at.Child("user"))
	errs = append(errs, o.validateGroups(spec, at.Child("groups"))...)
	errs = append(errs, o.validateUlimits(at.Child("ulimits"))...)
	for i, mountPath := range o.FillVolumes {
		if problem := fillProblem(spec, c, mountPath); problem != "" {
			errs = append(errs, field.Invalid(at.Child("fillVolumes").Index(i), short(mountPath), problem))
		}
	}
	if o.Healthcheck != nil && i < len(spec.InitContainers) && !restart.Sidecar(c) {
		errs = append(errs, field.Forbidden(at.Child("healthcheck"), "may not be set for init containers without restartPolicy Always"))
	}
	if o.Restart != nil && i < len(spec.InitContainers) {
		errs = append(errs, field.Forbidden(at.Child("restart"), "may not be set for init containers"))
	}
	errs = append(errs, o.Restart.validate(spec, c, at.Child("restart"))...)
	errs = append(errs, validateTimeout(o.StopTimeoutSeconds, at.Child("stopTimeoutSeconds"))...)
	errs = append(errs, o.validateDevices(at)...)
	errs = append(errs, o.validateTmpfs(c, at.Child("tmpfs"))...)
	errs = append(errs, o.validateSeededFiles(spec, c, at.Child("seededFiles"))...)
	return append(errs, o.Healthcheck.validate(at.Child("healthcheck"))...)
}

func (r *RestartOptions) validate(spec *corev1.PodSpec, c *corev1.Container, at *field.Path) field.ErrorList {
	switch {
	case r == nil || r.Limit == nil:
	case *r.Limit < 0:
		return field.ErrorList{field.Invalid(at.Child("limit"), *r.Limit, "must not be negative")}
	case restart.Policy(spec, c) != corev1.RestartPolicyOnFailure:
		return field.ErrorList{field.Forbidden(at.Child("limit"), "requires a container with restartPolicy OnFailure")}
	}
	return nil
}

func validateTimeout(seconds *int64, at *field.Path) field.ErrorList {
	if seconds != nil && (*seconds < 0 || *seconds > math.MaxInt32) {
		return field.ErrorList{field.Invalid(at, *seconds, "must be from 0 to 2147483647")}
	}
	return nil
}

var (
	accountName = regexp.MustCompile(`^[^\x00-\x20:,]+$`)
	number      = regexp.MustCompile(`^[+-]?[0-9]+$`)
)

// maxAccount is not in accountName, where the repetition would allocate 200 KB in every process.
const maxAccount = 256

const accountFormat = "a name without spaces, commas and colons, or a number from 0 to 2147483647"

func validAccount(nameOrID string) bool {
	if !number.MatchString(nameOrID) {
		return len(nameOrID) <= maxAccount && accountName.MatchString(nameOrID)
	}
	id, err := strconv.ParseInt(nameOrID, 10, 64)
	return err == nil && id >= 0 && id <= math.MaxInt32
}

func isID(nameOrID string, id int64) bool {
	n, err := strconv.ParseInt(nameOrID, 10, 64)
	return err == nil && n == id
}

// validateUser keeps the user from contradicting the securityContext, which admission policies read.
func (o Options) validateUser(spec *corev1.PodSpec, c *corev1.Container, at *field.Path) field.ErrorList {
	if o.User == "" {
		return nil
	}
	ofPod, own := cmp.Or(spec.SecurityContext, &corev1.PodSecurityContext{}), cmp.Or(c.SecurityContext, &corev1.SecurityContext{})
	uid, gid := cmp.Or(own.RunAsUser, ofPod.RunAsUser), cmp.Or(own.RunAsGroup, ofPod.RunAsGroup)
	user, group, _ := strings.Cut(o.User, ":")
	var problem string
	switch {
	case user != "" && !validAccount(user), group != "" && !validAccount(group):
		problem = "must be USER or USER:GROUP, where each is " + accountFormat
	case uid != nil && !isID(user, *uid):
		problem = fmt.Sprintf("conflicts with runAsUser %d in the securityContext: remove one of them", *uid)
	case gid != nil && group != "" && !isID(group, *gid):
		problem = fmt.Sprintf("conflicts with runAsGroup %d in the securityContext: remove one of them", *gid)
	case ptr.Deref(cmp.Or(own.RunAsNonRoot, ofPod.RunAsNonRoot), false) && (user == "" || isID(user, 0)):
		problem = "conflicts with runAsNonRoot in the securityContext: use a user other than root"
	default:
		return nil
	}
	return field.ErrorList{field.Invalid(at, short(o.User), problem)}
}

func (o Options) validateGroups(spec *corev1.PodSpec, at *field.Path) (errs field.ErrorList) {
	if len(o.Groups) > maxGroups {
		return field.ErrorList{field.TooMany(at, len(o.Groups), maxGroups)}
	}
	sc := cmp.Or(spec.SecurityContext, &corev1.PodSecurityContext{})
	if len(o.Groups) > 0 && ptr.Deref(sc.SupplementalGroupsPolicy, "") == corev1.SupplementalGroupsPolicyStrict {
		return field.ErrorList{field.Forbidden(at, "conflicts with supplementalGroupsPolicy Strict: use supplementalGroups instead")}
	}
	for i, group := range o.Groups {
		if !validAccount(group) {
			errs = append(errs, field.Invalid(at.Index(i), short(group), "must be "+accountFormat))
		}
	}
	return errs
}

func (h *Healthcheck) validate(at *field.Path) (errs field.ErrorList) {
	if h == nil {
		return nil
	}
	check := func(name string, d time.Duration) {
		if d != 0 && d < time.Millisecond {
			errs = append(errs, field.Invalid(at.Child(name), d.String(), "must be at least 1ms"))
		}
	}
	check("interval", h.Interval.Duration)
	check("timeout", h.Timeout.Duration)
	check("startPeriod", h.StartPeriod.Duration)
	check("startInterval", h.StartInterval.Duration)
	if h.Retries < 0 {
		errs = append(errs, field.Invalid(at.Child("retries"), h.Retries, "must not be negative"))
	}
	return errs
}
