package volume

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"reflect"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/finding"
)

// file is a file to write: its path within the volume, content and mode.
type file struct {
	path string
	data []byte
	mode int32
	// owner is the file's UID; nil means the agent's. group replaces the pod's fsGroup if it is set.
	owner, group *int64
}

const defaultMode = corev1.ConfigMapVolumeSourceDefaultMode

// project returns the files of a volume, and whether they come from a Secret with dockercompat.LiveFiles.
func project(ctx context.Context, pod *corev1.Pod, v *corev1.Volume, src Source) (files []file, isLive bool, err error) {
	if v.Secret != nil {
		files, index, err := secretFiles(ctx, pod, v, src)
		return files, index != nil, err
	}
	files, err = collect(ctx, pod, v, src)
	return withOwner(lastOfEachPath(files), pod, v.Name, nil), false, err
}

func lastOfEachPath(all []file) []file {
	index := make(map[string]int, len(all))
	files := all[:0]
	for _, f := range all {
		if i, ok := index[f.path]; ok {
			files[i] = f
			continue
		}
		index[f.path] = len(files)
		files = append(files, f)
	}
	return files
}

func collect(ctx context.Context, pod *corev1.Pod, v *corev1.Volume, src Source) ([]file, error) {
	switch {
	case v.ConfigMap != nil:
		c := v.ConfigMap
		return fromConfigMap(ctx, src, pod.Namespace, c.Name, c.Items, mode(c.DefaultMode), optional(c.Optional))
	case v.DownwardAPI != nil:
		return fromDownwardAPI(src, pod, v.DownwardAPI.Items, mode(v.DownwardAPI.DefaultMode))
	case v.Projected != nil:
		return fromProjection(ctx, src, pod, v.Name, v.Projected)
	}
	return nil, fmt.Errorf("volumes of type %s are not supported; use a PersistentVolumeClaim", typeOf(v))
}

// typeOf returns the name of the field that has a volume's source.
func typeOf(v *corev1.Volume) string {
	for f, value := range reflect.ValueOf(v.VolumeSource).Fields() {
		if !value.IsNil() {
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			return name
		}
	}
	return "unknown"
}

// fromProjection tries all sources even after a failure, so that all certificates are requested together and
// the user sees everything that is missing.
func fromProjection(ctx context.Context, src Source, pod *corev1.Pod, name string, p *corev1.ProjectedVolumeSource) ([]file, error) {
	var all []file
	var errs []error
	m := mode(p.DefaultMode)
	for i := range p.Sources {
		var files []file
		var err error
		switch s := &p.Sources[i]; {
		case s.ConfigMap != nil:
			files, err = fromConfigMap(ctx, src, pod.Namespace, s.ConfigMap.Name, s.ConfigMap.Items, m, optional(s.ConfigMap.Optional))
		case s.Secret != nil:
			files, err = fromSecret(ctx, src, pod.Namespace, s.Secret.Name, s.Secret.Items, m, optional(s.Secret.Optional))
		case s.DownwardAPI != nil:
			files, err = fromDownwardAPI(src, pod, s.DownwardAPI.Items, m)
		case s.ServiceAccountToken != nil:
			files, err = fromToken(ctx, src, pod, s.ServiceAccountToken, m)
		case s.ClusterTrustBundle != nil:
			files, err = fromTrust(ctx, src, pod, s.ClusterTrustBundle, m)
		case s.PodCertificate != nil:
			files, err = fromCertificate(ctx, src, pod, fmt.Sprintf("%s[%d]", name, i), s.PodCertificate, m)
		case *s == corev1.VolumeProjection{}: // An empty source adds no files.
		default:
			err = errors.New("this kind of projection is not supported")
		}
		if err != nil {
			errs = append(errs, err)
		}
		all = append(all, files...)
	}
	return all, errors.Join(errs...)
}

func fromToken(ctx context.Context, src Source, pod *corev1.Pod, p *corev1.ServiceAccountTokenProjection, mode int32) ([]file, error) {
	token, err := src.Token(ctx, pod, p)
	if err != nil {
		return nil, err
	}
	return []file{private(pod, p.Path, []byte(token), mode)}, nil
}

// onlyUser returns the runAsUser that all containers of the pod share, or nil.
func onlyUser(pod *corev1.Pod) *int64 {
	var only *int64
	of := func(own *corev1.SecurityContext) *int64 {
		if own != nil && own.RunAsUser != nil {
			return own.RunAsUser
		}
		if pod.Spec.SecurityContext != nil {
			return pod.Spec.SecurityContext.RunAsUser
		}
		return nil
	}
	for _, list := range [][]corev1.Container{pod.Spec.InitContainers, pod.Spec.Containers} {
		for i := range list {
			user := of(list[i].SecurityContext)
			if user == nil || (only != nil && *only != *user) {
				return nil
			}
			only = user
		}
	}
	return only
}

func fromConfigMap(ctx context.Context, src Source, namespace, name string, items []corev1.KeyToPath, mode int32, optional bool) ([]file, error) {
	subject := finding.Subject{Kind: "ConfigMap", Name: name}
	cm, err := src.ConfigMap(ctx, namespace, name)
	if apierrors.IsNotFound(err) && optional {
		return nil, nil
	}
	if err != nil {
		return nil, absent(err, finding.MissingConfigMap, subject)
	}
	data := make(map[string][]byte, len(cm.Data)+len(cm.BinaryData))
	for k, v := range cm.Data {
		data[k] = []byte(v)
	}
	maps.Copy(data, cm.BinaryData)
	return pick(data, items, mode, optional, subject)
}

func fromSecret(ctx context.Context, src Source, namespace, name string, items []corev1.KeyToPath, mode int32, optional bool) ([]file, error) {
	subject := finding.Subject{Kind: "Secret", Name: name}
	s, err := src.Secret(ctx, namespace, name)
	if apierrors.IsNotFound(err) && optional {
		return nil, nil
	}
	if err != nil {
		return nil, absent(err, finding.MissingSecret, subject)
	}
	return pick(s.Data, items, mode, optional, subject)
}

// absent reports a missing object in kubelet's wording; the API server says "configmaps".
func absent(err error, code finding.Code, subject finding.Subject) error {
	if apierrors.IsNotFound(err) {
		missing := finding.Finding{Code: code, Subject: subject}
		return missing.Errorf("%s %q not found", strings.ToLower(subject.Kind), subject.Name)
	}
	return err
}

// missingKey uses kubelet's wording, which omits the object's name.
func missingKey(subject finding.Subject, key string) error {
	missing := finding.Finding{Code: finding.MissingKey, Subject: subject, Args: finding.Args{Key: key}}
	if subject.Kind == "Secret" {
		return missing.Errorf("secret references non-existent secret key: %s", key)
	}
	return missing.Errorf("configmap references non-existent config key: %s", key)
}

func pick(data map[string][]byte, items []corev1.KeyToPath, mode int32, optional bool, subject finding.Subject) ([]file, error) {
	var files []file
	if len(items) == 0 {
		for k, v := range data {
			files = append(files, file{path: k, data: v, mode: mode})
		}
		return files, nil
	}
	for _, item := range items {
		v, ok := data[item.Key]
		if !ok {
			if optional {
				continue
			}
			return nil, missingKey(subject, item.Key)
		}
		m := ptr.Deref(item.Mode, mode)
		files = append(files, file{path: path.Clean(item.Path), data: v, mode: m})
	}
	return files, nil
}

func fromDownwardAPI(src Source, pod *corev1.Pod, items []corev1.DownwardAPIVolumeFile, mode int32) ([]file, error) {
	var files []file
	for i := range items {
		item := &items[i]
		var text string
		var err error
		if item.FieldRef != nil {
			text, err = src.Field(pod, item.FieldRef)
		} else if item.ResourceFieldRef != nil {
			text, err = src.Resource(pod, item.ResourceFieldRef)
		}
		if err != nil {
			return nil, err
		}
		m := ptr.Deref(item.Mode, mode)
		files = append(files, file{path: path.Clean(item.Path), data: []byte(text), mode: m})
	}
	return files, nil
}

func mode(m *int32) int32 {
	return ptr.Deref(m, defaultMode)
}

func optional(o *bool) bool { return o != nil && *o }
