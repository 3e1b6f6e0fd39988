// Package volume defaults and validates the volume sources of pods and PersistentVolumes.
package volume

import (
	"reflect"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry/supportedfields"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

const fileModeError = "must be a number between 0 and 0777 (octal), both inclusive"

// Validate checks a pod's volumes, and returns their names for validating mounts.
func Validate(list []corev1.Volume, path *field.Path) (map[string]bool, field.ErrorList) {
	var errs field.ErrorList
	names := map[string]bool{}
	for i := range list {
		v, p := &list[i], path.Index(i)
		errs = append(errs, validators.UniqueLabel(v.Name, names, p.Child("name"))...)
		errs = append(errs, validateOne(v, p)...)
	}
	return names, errs
}

func validateOne(v *corev1.Volume, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	sources := reflect.ValueOf(v.VolumeSource)
	given := 0
	for i := range sources.NumField() {
		if sources.Field(i).IsNil() {
			continue
		}
		given++
		if given == 2 {
			name, _, _ := strings.Cut(sources.Type().Field(i).Tag.Get("json"), ",")
			errs = append(errs, field.Forbidden(path.Child(name), "may not specify more than 1 volume type"))
		}
	}
	if given == 0 {
		errs = append(errs, field.Required(path, "must specify a volume type"))
	}
	if given == 1 && legacyType(v) != "" {
		errs = append(errs, validateLegacy(v, path)...)
	}
	if v.EmptyDir != nil {
		errs = append(errs, validateEmptyDir(v.EmptyDir, path.Child("emptyDir"))...)
	}
	if v.HostPath != nil {
		errs = append(errs, validateHostPath(v.HostPath, path.Child("hostPath"))...)
	}
	if c := v.PersistentVolumeClaim; c != nil && c.ClaimName == "" {
		errs = append(errs, field.Required(path.Child("persistentVolumeClaim", "claimName"), ""))
	}
	if v.ConfigMap != nil {
		errs = append(errs, validateProjection(v.ConfigMap.Name, "name", v.ConfigMap.DefaultMode, v.ConfigMap.Items, path.Child("configMap"))...)
	}
	if v.DownwardAPI != nil {
		p := path.Child("downwardAPI")
		errs = append(errs, validateMode(v.DownwardAPI.DefaultMode, p.Child("defaultMode"))...)
		errs = append(errs, validateDownward(v.DownwardAPI.Items, p.Child("items"))...)
	}
	if v.Projected != nil {
		errs = append(errs, validateProjected(v.Projected, path.Child("projected"))...)
	}
	if v.NFS != nil {
		errs = append(errs, validateNFS(v.NFS, path.Child("nfs"))...)
	}
	if v.CSI != nil {
		errs = append(errs, validateInlineCSI(v.CSI, path.Child("csi"))...)
	}
	if v.Image != nil {
		errs = append(errs, validators.OneOf(path.Child("image", "pullPolicy"), v.Image.PullPolicy, corev1.PullAlways, corev1.PullIfNotPresent, corev1.PullNever)...)
	}
	if v.Ephemeral != nil {
		errs = append(errs, validateEphemeral(v.Ephemeral, path.Child("ephemeral"))...)
	}
	if v.Secret != nil {
		errs = append(errs, validateProjection(v.Secret.SecretName, "secretName", v.Secret.DefaultMode, v.Secret.Items, path.Child("secret"))...)
	}
	return errs
}

func validateEmptyDir(e *corev1.EmptyDirVolumeSource, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if e.Medium != corev1.StorageMediumDefault && e.Medium != corev1.StorageMediumMemory && !HugePages(e.Medium) {
		errs = append(errs, field.Forbidden(path.Child("medium"), supportedfields.NotSupported))
	}
	if e.SizeLimit != nil && e.SizeLimit.Sign() < 0 {
		errs = append(errs, field.Forbidden(path.Child("sizeLimit"), "SizeLimit field must be a valid resource quantity"))
	}
	return errs
}

// HugePages reports whether a volume consists of huge pages: HugePages, HugePages-2Mi.
func HugePages(medium corev1.StorageMedium) bool {
	return medium == corev1.StorageMediumHugePages || strings.HasPrefix(string(medium), string(corev1.StorageMediumHugePagesPrefix))
}

func validateHostPath(h *corev1.HostPathVolumeSource, path *field.Path) field.ErrorList {
	if h.Path == "" {
		return field.ErrorList{field.Required(path.Child("path"), "")}
	}
	errs := validators.NoBacksteps(h.Path, path.Child("path"))
	if h.Type == nil || *h.Type == corev1.HostPathUnset {
		return errs
	}
	return append(errs, validators.OneOf(path.Child("type"), *h.Type,
		corev1.HostPathBlockDev, corev1.HostPathCharDev, corev1.HostPathDirectory, corev1.HostPathDirectoryOrCreate,
		corev1.HostPathFile, corev1.HostPathFileOrCreate, corev1.HostPathSocket)...)
}

// validateProjection checks a ConfigMap or Secret volume.
func validateProjection(name, nameField string, mode *int32, items []corev1.KeyToPath, path *field.Path) field.ErrorList {
	var errs field.ErrorList
	if name == "" {
		errs = append(errs, field.Required(path.Child(nameField), ""))
	}
	errs = append(errs, validateMode(mode, path.Child("defaultMode"))...)
	for i, item := range items {
		p := path.Child("items").Index(i)
		if item.Key == "" {
			errs = append(errs, field.Required(p.Child("key"), ""))
		}
		errs = append(errs, validateMode(item.Mode, p.Child("mode"))...)
		errs = append(errs, validateFilePath(item.Path, p.Child("path"))...)
	}
	return errs
}

// validateFilePath checks the path of a file in a volume.
func validateFilePath(name string, path *field.Path) field.ErrorList {
	switch {
	case name == "":
		return field.ErrorList{field.Required(path, "")}
	case strings.HasPrefix(name, "/"):
		return field.ErrorList{field.Invalid(path, name, "must be a relative path")}
	}
	errs := validators.NoBacksteps(name, path)
	if strings.HasPrefix(name, "..") && !strings.HasPrefix(name, "../") {
		errs = append(errs, field.Invalid(path, name, "must not start with '..'"))
	}
	return errs
}

func validateMode(mode *int32, path *field.Path) field.ErrorList {
	if mode != nil && (*mode < 0 || *mode > 0o777) {
		return field.ErrorList{field.Invalid(path, *mode, fileModeError)}
	}
	return nil
}
