package volumebinding

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/musterhq/muster/internal/model/localvolume"
)

// LocalAnnotations returns the policy annotations that a local StorageClass's parameters give its volumes.
func LocalAnnotations(parameters map[string]string) (map[string]string, error) {
	annotations := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		value := parameters[name]
		annotation, err := annotationFor(name, value)
		if err != nil {
			return nil, fmt.Errorf("parameter %q: %w", name, err)
		}
		annotations[annotation] = value
	}
	switch {
	case parameters["standby"] != "true" && parameters["failover"] == "automatic":
		return nil, errors.New(`the parameter failover requires the parameter standby: "true"`)
	case parameters["standby"] == "false" && parameters["standbyInterval"] != "":
		return nil, errors.New(`the parameter standbyInterval contradicts the parameter standby: "false"`)
	}
	return annotations, nil
}

func annotationFor(parameter, value string) (string, error) {
	annotation, known := map[string]string{
		"standby": localvolume.AnnotationStandby, "standbyInterval": localvolume.AnnotationInterval, "failover": localvolume.AnnotationFailover,
		"moveOnDrain": localvolume.AnnotationMoveOnDrain, "backup": localvolume.AnnotationBackup, "trashDays": localvolume.AnnotationTrashDays,
	}[parameter]
	if !known {
		return "", errors.New("not supported; the parameters are standby, standbyInterval, failover, moveOnDrain, backup and trashDays")
	}
	if problem := localvolume.PolicyProblem(annotation, value); problem != "" {
		return "", fmt.Errorf("%s, not %q", problem, value)
	}
	return annotation, nil
}
