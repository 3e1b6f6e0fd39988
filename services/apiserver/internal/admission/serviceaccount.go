package admission

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Names and paths of a pod's ServiceAccount credentials.
const (
	defaultAccount    = "default"
	tokenMountPath    = "/var/run/secrets/kubernetes.io/serviceaccount"
	tokenVolumePrefix = "kube-api-access-"
	// tokenSeconds is the token's lifetime: an hour, plus seven seconds that distinguish these tokens from
	// others.
	tokenSeconds = 3607
	rootCAMap    = "kube-root-ca.crt"
	rootCAKey    = "ca.crt"

	enforceMountable = "kubernetes.io/enforce-mountable-secrets"
)

// serviceAccounts implements the ServiceAccount plugin, which sets a pod's account, token volume and image
// pull secrets.
type serviceAccounts struct{ tokenVolume bool }

func (a serviceAccounts) admit(r *Request) error {
	if r.Operation != Create {
		return nil
	}
	pod := r.Object.(*corev1.Pod)
	if isMirror(pod) {
		return nil
	}
	pod.Spec.ServiceAccountName = cmp.Or(pod.Spec.ServiceAccountName, defaultAccount)
	pod.Spec.DeprecatedServiceAccount = pod.Spec.ServiceAccountName
	account, err := accountOf(r, pod)
	if err != nil && pod.Spec.ServiceAccountName == defaultAccount {
		return awaitAccount(r.CallCache, err)
	}
	if err != nil {
		return err
	}
	if a.tokenVolume && shouldAutomount(account, pod) {
		mountToken(&pod.Spec, r.CallCache.random())
	}
	if len(pod.Spec.ImagePullSecrets) == 0 {
		pod.Spec.ImagePullSecrets = slices.Clone(account.ImagePullSecrets)
	}
	return nil
}

// A pod waits briefly for the default ServiceAccount, as in Kubernetes: in a new namespace the controller
// may still be creating it.
const (
	accountRetries  = 10
	accountInterval = 150 * time.Millisecond
)

// awaitAccount returns an ExternalCall that replans the change after a delay, or missing after the last
// retry.
func awaitAccount(cache *CallCache, missing error) error {
	retries, _ := cache.Get(accountRetry{})
	done, _ := retries.(int)
	if done == accountRetries {
		return missing
	}
	cache.Put(accountRetry{}, done+1)
	return accountRetry{}
}

// accountRetry is the ExternalCall of awaitAccount.
type accountRetry struct{}

// Error implements error.
func (accountRetry) Error() string { return "the default ServiceAccount does not exist yet" }

// Do implements ExternalCall.
func (accountRetry) Do(ctx context.Context) {
	wait.Sleep(ctx, accountInterval)
}

func (a serviceAccounts) check(r *Request) error {
	pod := r.Object.(*corev1.Pod)
	if r.Subresource == "" && r.Operation != Create {
		return nil
	}
	if isMirror(pod) {
		return checkMirrorPod(r, &pod.Spec)
	}
	account, err := accountOf(r, pod)
	if err != nil {
		return err
	}
	if enforce, _ := strconv.ParseBool(account.Annotations[enforceMountable]); enforce {
		if err := checkMountableSecrets(account, &pod.Spec); err != nil {
			return r.Forbidden(err)
		}
	}
	return nil
}

// accountOf returns the pod's ServiceAccount. Pods that predate this plugin may have none.
func accountOf(r *Request, pod *corev1.Pod) (*corev1.ServiceAccount, error) {
	account := &corev1.ServiceAccount{}
	name := pod.Spec.ServiceAccountName
	found, ok := r.View.Get("serviceaccounts", r.Namespace, name)
	if !ok {
		missing := apierrors.NewNotFound(corev1.Resource("serviceaccounts"), name)
		missing.ErrStatus.Message = fmt.Sprintf("serviceaccount %q not found", name)
		why := finding.Finding{Code: finding.MissingServiceAccount, Subject: finding.Subject{Kind: "ServiceAccount", Name: name}}
		return nil, r.Forbidden(why.Errorf("error looking up service account %s/%s: %w", r.Namespace, name, missing))
	}
	if err := account.Unmarshal(found.Value); err != nil {
		return nil, fmt.Errorf("decode service account %s/%s: %w", r.Namespace, name, err)
	}
	return account, nil
}

// isMirror reports whether a pod mirrors a static pod. Its spec must not be changed, and may not refer to API
// objects.
func isMirror(pod *corev1.Pod) bool {
	_, ok := pod.Annotations[corev1.MirrorPodAnnotationKey]
	return ok
}

func checkMirrorPod(r *Request, spec *corev1.PodSpec) error {
	if spec.ServiceAccountName != "" {
		return r.deny("a mirror pod may not reference service accounts")
	}
	for _, v := range spec.Volumes {
		projected := func(has func(corev1.VolumeProjection) bool) bool {
			return v.Projected != nil && slices.ContainsFunc(v.Projected.Sources, has)
		}
		switch {
		case v.Secret != nil, projected(func(p corev1.VolumeProjection) bool { return p.Secret != nil }):
			return r.deny("a mirror pod may not reference secrets")
		case v.ConfigMap != nil, projected(func(p corev1.VolumeProjection) bool { return p.ConfigMap != nil }):
			return r.deny("a mirror pod may not reference configmaps")
		case projected(func(p corev1.VolumeProjection) bool { return p.ServiceAccountToken != nil }):
			return r.deny("a mirror pod may not use ServiceAccountToken volume projections")
		case v.PersistentVolumeClaim != nil:
			return r.deny("a mirror pod may not reference persistentvolumeclaims")
		}
	}
	return nil
}

// shouldAutomount reports whether the pod gets a token. The pod's setting overrides the account's.
func shouldAutomount(account *corev1.ServiceAccount, pod *corev1.Pod) bool {
	if pod.Spec.AutomountServiceAccountToken != nil {
		return *pod.Spec.AutomountServiceAccountToken
	}
	return ptr.Deref(account.AutomountServiceAccountToken, true)
}

// mountToken mounts the token volume in every container that has no mount at its path.
func mountToken(spec *corev1.PodSpec, random *rand.Rand) {
	taken := map[string]bool{}
	name := ""
	for _, v := range spec.Volumes {
		taken[v.Name] = true
		if name == "" && len(v.Name) > len(tokenVolumePrefix) && v.Name[:len(tokenVolumePrefix)] == tokenVolumePrefix {
			name = v.Name
		}
	}
	there := name != ""
	for !there && (name == "" || taken[name]) {
		name = tokenVolumePrefix + registry.Suffix(random)
	}
	needed := false
	for _, list := range [][]corev1.Container{spec.InitContainers, spec.Containers} {
		for i := range list {
			at := func(m corev1.VolumeMount) bool { return m.MountPath == tokenMountPath }
			if slices.ContainsFunc(list[i].VolumeMounts, at) {
				continue
			}
			list[i].VolumeMounts = append(list[i].VolumeMounts, corev1.VolumeMount{Name: name, ReadOnly: true, MountPath: tokenMountPath})
			needed = true
		}
	}
	if needed && !there {
		spec.Volumes = append(spec.Volumes, tokenVolume(name))
	}
}

func tokenVolume(name string) corev1.Volume {
	return corev1.Volume{Name: name, Projected: &corev1.ProjectedVolumeSource{
		DefaultMode: ptr.To(corev1.ProjectedVolumeSourceDefaultMode),
		Sources: []corev1.VolumeProjection{
			{ServiceAccountToken: &corev1.ServiceAccountTokenProjection{Path: "token", ExpirationSeconds: new(int64(tokenSeconds))}},
			{ConfigMap: &corev1.ConfigMapProjection{
				Name:  rootCAMap,
				Items: []corev1.KeyToPath{{Key: rootCAKey, Path: rootCAKey}},
			}},
			{DownwardAPI: &corev1.DownwardAPIProjection{Items: []corev1.DownwardAPIVolumeFile{{
				Path: "namespace", FieldRef: &corev1.ObjectFieldSelector{APIVersion: "v1", FieldPath: "metadata.namespace"},
			}}}},
		},
	}}
}

// checkMountableSecrets rejects Secrets that the account does not list.
func checkMountableSecrets(account *corev1.ServiceAccount, spec *corev1.PodSpec) error {
	named := map[string]bool{}
	for _, s := range account.Secrets {
		named[s.Name] = true
	}
	for _, v := range spec.Volumes {
		if v.Secret != nil && !named[v.Secret.SecretName] {
			return fmt.Errorf("volume with secret.secretName=\"%s\" is not allowed because service account %s does not reference that secret",
				v.Secret.SecretName, account.Name)
		}
	}
	for _, of := range []struct {
		kind string
		list []corev1.Container
	}{{"init container", spec.InitContainers}, {"container", spec.Containers}} {
		for i := range of.list {
			if err := containerMountable(of.kind, &of.list[i], named, account.Name); err != nil {
				return err
			}
		}
	}
	pull := map[string]bool{}
	for _, s := range account.ImagePullSecrets {
		pull[s.Name] = true
	}
	for i, s := range spec.ImagePullSecrets {
		if !pull[s.Name] {
			return fmt.Errorf(`imagePullSecrets[%d].name="%s" is not allowed because service account %s does not reference that imagePullSecret`,
				i, s.Name, account.Name)
		}
	}
	return nil
}

func containerMountable(kind string, c *corev1.Container, named map[string]bool, account string) error {
	for _, e := range c.Env {
		if e.ValueFrom != nil && e.ValueFrom.SecretKeyRef != nil && !named[e.ValueFrom.SecretKeyRef.Name] {
			return fmt.Errorf("%s %s with envVar %s referencing secret.secretName=\"%s\" is not allowed because service account %s does not reference that secret",
				kind, c.Name, e.Name, e.ValueFrom.SecretKeyRef.Name, account)
		}
	}
	for _, from := range c.EnvFrom {
		if from.SecretRef != nil && !named[from.SecretRef.Name] {
			return fmt.Errorf("%s %s with envFrom referencing secret.secretName=\"%s\" is not allowed because service account %s does not reference that secret",
				kind, c.Name, from.SecretRef.Name, account)
		}
	}
	return nil
}
