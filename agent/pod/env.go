package pod

import (
	"context"
	"fmt"
	"sort"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/validation"
)

// variables are a container's environment, in order.
type variables struct {
	values map[string]string
	names  []string
	size   int // in bytes, as the kernel counts it
	read   int // bytes of env files that were read
}

// put sets a variable. The size limit is Linux's, and also keeps large ConfigMaps and recursive expansion
// from exhausting the agent's memory.
func (v *variables) put(name, value string) error {
	old, ok := v.values[name]
	if !ok {
		v.names = append(v.names, name)
		v.size += len(name) + len("=\x00")
	}
	v.values[name] = value
	if v.size += len(value) - len(old); v.size > maxArgBytes {
		return fmt.Errorf("the environment exceeds the Linux limit of %d MiB; mount large ConfigMaps and Secrets as volumes", maxArgBytes>>20)
	}
	return nil
}

func (v *variables) lookup(name string) (string, bool) {
	value, ok := v.values[name]
	return value, ok
}

func (v *variables) list() []string {
	out := make([]string, 0, len(v.names))
	for _, name := range v.names {
		out = append(out, name+"="+v.values[name])
	}
	return out
}

// environment builds a container's environment in this order: Service links, envFrom, env.
func (w *worker) environment(ctx context.Context, pod *corev1.Pod, c *corev1.Container) (*variables, error) {
	vars := &variables{values: map[string]string{}}
	links := pod.Spec.EnableServiceLinks == nil || *pod.Spec.EnableServiceLinks
	for _, e := range serviceEnv(w.cfg.Services.List(), pod.Namespace, links) {
		if err := vars.put(e.Name, e.Value); err != nil {
			return nil, err
		}
	}
	for i := range c.EnvFrom {
		if err := w.envFrom(ctx, pod, &c.EnvFrom[i], vars); err != nil {
			return nil, err
		}
	}
	for i := range c.Env {
		e := &c.Env[i]
		value, present := expand(e.Value, vars.lookup), true
		if e.ValueFrom != nil {
			var err error
			if value, present, err = w.envValue(ctx, pod, c, e.ValueFrom, vars); err != nil {
				return nil, err
			}
		}
		if present {
			if err := vars.put(e.Name, value); err != nil {
				return nil, err
			}
		}
	}
	return vars, nil
}

func (w *worker) envFrom(ctx context.Context, pod *corev1.Pod, from *corev1.EnvFromSource, vars *variables) error {
	data := map[string]string{}
	switch {
	case from.ConfigMapRef != nil:
		cm, err := w.references.ConfigMap(ctx, pod.Namespace, from.ConfigMapRef.Name)
		if apierrors.IsNotFound(err) && isTrue(from.ConfigMapRef.Optional) {
			return nil
		}
		if err != nil {
			return notFoundError(err, "configmap", from.ConfigMapRef.Name)
		}
		data = cm.Data
	case from.SecretRef != nil:
		s, err := w.references.Secret(ctx, pod.Namespace, from.SecretRef.Name)
		if apierrors.IsNotFound(err) && isTrue(from.SecretRef.Optional) {
			return nil
		}
		if err != nil {
			return notFoundError(err, "secret", from.SecretRef.Name)
		}
		for k, v := range s.Data {
			data[k] = string(v)
		}
	}
	keys := make([]string, 0, len(data))
	for k := range data {
		keys = append(keys, k)
	}
	sort.Strings(keys)
	var invalid []string
	for _, k := range keys {
		name := from.Prefix + k
		if len(validation.IsRelaxedEnvVarName(name)) > 0 {
			invalid = append(invalid, k)
			continue
		}
		if err := vars.put(name, data[k]); err != nil {
			return err
		}
	}
	if len(invalid) > 0 {
		w.Event(pod, corev1.EventTypeWarning, "InvalidEnvironmentVariableNames",
			"Keys [%s] were skipped since they are considered invalid environment variable names.", strings.Join(invalid, ", "))
	}
	return nil
}

// envValue resolves a valueFrom. present is false for a missing optional source.
func (w *worker) envValue(ctx context.Context, pod *corev1.Pod, c *corev1.Container, from *corev1.EnvVarSource, vars *variables) (value string, present bool, err error) {
	switch {
	case from.FileKeyRef != nil:
		return w.fileValue(from.FileKeyRef, vars)
	case from.FieldRef != nil:
		value, err = w.Field(pod, from.FieldRef)
		return value, true, err
	case from.ResourceFieldRef != nil:
		ref := *from.ResourceFieldRef
		if ref.ContainerName == "" {
			ref.ContainerName = c.Name
		}
		value, err = w.Resource(pod, &ref)
		return value, true, err
	case from.ConfigMapKeyRef != nil:
		ref := from.ConfigMapKeyRef
		cm, err := w.references.ConfigMap(ctx, pod.Namespace, ref.Name)
		if err != nil {
			if apierrors.IsNotFound(err) && isTrue(ref.Optional) {
				return "", false, nil
			}
			return "", false, notFoundError(err, "configmap", ref.Name)
		}
		if v, ok := cm.Data[ref.Key]; ok {
			return v, true, nil
		}
		if isTrue(ref.Optional) {
			return "", false, nil
		}
		return "", false, fmt.Errorf("couldn't find key %v in ConfigMap %v/%v", ref.Key, pod.Namespace, ref.Name)
	case from.SecretKeyRef != nil:
		ref := from.SecretKeyRef
		s, err := w.references.Secret(ctx, pod.Namespace, ref.Name)
		if err != nil {
			if apierrors.IsNotFound(err) && isTrue(ref.Optional) {
				return "", false, nil
			}
			return "", false, notFoundError(err, "secret", ref.Name)
		}
		if v, ok := s.Data[ref.Key]; ok {
			return string(v), true, nil
		}
		if isTrue(ref.Optional) {
			return "", false, nil
		}
		return "", false, fmt.Errorf("couldn't find key %v in Secret %v/%v", ref.Key, pod.Namespace, ref.Name)
	}
	return "", false, fmt.Errorf("this source of an environment variable is not supported")
}

// notFoundError formats a NotFound error as the API server does.
func notFoundError(err error, kind, name string) error {
	if apierrors.IsNotFound(err) {
		return fmt.Errorf("%s %q not found", kind, name)
	}
	return err
}

func isTrue(b *bool) bool { return b != nil && *b }
