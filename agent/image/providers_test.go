package image_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/agent/runtime/fake"
)

const providerConfig = `apiVersion: kubelet.config.k8s.io/v1
kind: CredentialProviderConfig
providers:
- name: fake
  apiVersion: credentialprovider.kubelet.k8s.io/v1
  matchImages: ["*.test"]
  defaultCacheDuration: 10m
  args: [u]
  env: [{name: PASSWORD, value: right}]
`

// respond is a provider's script. fields are added to the response.
func respond(fields string) string {
	return `cat <<E
{"kind": "CredentialProviderResponse", "apiVersion": "credentialprovider.kubelet.k8s.io/v1", ` + fields + `, "auth": {"*.test": {"username": "$1", "password": "$PASSWORD"}}}
E`
}

// provided is a node with a fake provider. A pod's service account is named by the first letter of its UID.
type provided struct {
	*testing.T
	dir    string
	puller *image.Puller
	log    bytes.Buffer
}

func readProviders(t *testing.T, config, script string) (providers []image.Provider, dir string, err error) {
	dir = t.TempDir()
	for name, text := range map[string]string{"config.yaml": config, "fake": "#!/bin/sh\ncat >>$0.requests\n" + script} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	providers, err = image.ReadProviders(dir, dir)
	return providers, dir, err
}

func withProvider(t *testing.T, config, script string) *provided {
	providers, dir, err := readProviders(t, config, script)
	if err != nil {
		t.Fatal(err)
	}
	store := private{fake.New("reg.test/a", "reg.test/b", "other.test/a"), "right"}
	p := &provided{T: t, dir: dir, puller: image.NewPuller(t.Context(), store, records(t, ""))}
	p.puller.Providers = image.NewProviders(providers, p, slog.New(slog.NewTextHandler(&p.log, nil)))
	return p
}

func (*provided) ServiceAccount(_ context.Context, podUID string) (*corev1.ServiceAccount, error) {
	account := &corev1.ServiceAccount{Name: podUID[:1], UID: types.UID(podUID[:1])}
	if account.Name != "x" {
		account.Annotations = map[string]string{"role": "puller", "private": "value"}
	}
	return account, nil
}

func (*provided) Token(_ context.Context, podUID, audience string) (authenticationv1.TokenRequestStatus, error) {
	return authenticationv1.TokenRequestStatus{Token: audience + "-" + podUID, ExpirationTimestamp: metav1.NewTime(time.Now().Add(time.Hour))}, nil
}

func (p *provided) ensure(podUID, ref string, policy corev1.PullPolicy) error {
	_, err := p.puller.Ensure(p.Context(), podUID, &corev1.Container{Image: ref, ImagePullPolicy: policy}, nil, func(_, _, _ string) {})
	return err
}

func (p *provided) requests() []string {
	text, _ := os.ReadFile(filepath.Join(p.dir, "fake.requests"))
	return strings.Fields(string(text))
}

func TestProviderCache(t *testing.T) {
	for fields, want := range map[string]string{ // the number of runs after each step
		`"cacheKeyType": "Image"`:                         "[1 1 2 3 4]",
		`"cacheKeyType": "Registry"`:                      "[1 1 1 2 3]",
		`"cacheKeyType": "Global"`:                        "[1 1 1 1 2]",
		`"cacheKeyType": "Global", "cacheDuration": "1h"`: "[1 1 1 1 1]",
		`"cacheKeyType": "Global", "cacheDuration": "0s"`: "[1 2 3 4 5]",
	} {
		synctest.Test(t, func(t *testing.T) {
			p := withProvider(t, providerConfig, respond(fields))
			var runs []int
			for i, ref := range []string{"reg.test/a", "reg.test/a", "reg.test/b", "other.test/a", "reg.test/a"} {
				if i == 4 {
					time.Sleep(11 * time.Minute)
				}
				if err := p.ensure("a", ref, corev1.PullAlways); err != nil {
					t.Fatal(err, &p.log)
				}
				runs = append(runs, len(p.requests()))
			}
			// Neither a present image nor another registry needs the provider.
			if err := p.ensure("b", "reg.test/a", corev1.PullNever); err != nil || p.ensure("b", "reg.example/a", corev1.PullAlways) == nil {
				t.Error(err)
			}
			if fmt.Sprint(runs) != want || len(p.requests()) != runs[4] {
				t.Errorf("%s: %v runs and then %d, want %s", fields, runs, len(p.requests()), want)
			}
		})
	}
}

func withToken(cacheType string) string {
	return providerConfig + "  tokenAttributes: {serviceAccountTokenAudience: registry, requireServiceAccount: true, requiredServiceAccountAnnotationKeys: [role], cacheType: " + cacheType + "}"
}

func TestProviderTokens(t *testing.T) {
	for cacheType, runs := range map[string]int{"ServiceAccount": 2, "Token": 3} {
		p := withProvider(t, withToken(cacheType), respond(`"cacheKeyType": "Global"`))
		for _, pod := range []string{"a1", "a1", "a2", "b1"} {
			if err := p.ensure(pod, "reg.test/a", corev1.PullAlways); err != nil {
				t.Fatal(err, &p.log)
			}
		}
		if got := p.requests(); len(got) != runs || !strings.HasSuffix(got[0], `"image":"reg.test/a","serviceAccountToken":"registry-a1","serviceAccountAnnotations":{"role":"puller"}}`) {
			t.Errorf("%s: requests %v, want %d", cacheType, got, runs)
		}
		for pod, allowed := range map[string]bool{"a3": true, "c1": false, "x1": false} {
			if err := p.ensure(pod, "reg.test/a", corev1.PullNever); (err == nil) != allowed {
				t.Errorf("%s: pod %s uses the present image: %v", cacheType, pod, err)
			}
		}
		if strings.Contains(fmt.Sprint(p.requests()), "x1") {
			t.Error("the provider ran for a service account without the required annotation")
		}
	}
}

func TestProviderFailures(t *testing.T) {
	for script, want := range map[string]string{
		"echo no role for registry-a1 >&2; exit 3": "exit status 3: no role for [token]",
		"echo $PASSWORD":                 "the output is not a CredentialProviderResponse",
		"yes":                            "the response is larger than",
		respond(`"cacheKeyType": "Pod"`): "cacheKeyType is not",
		"PASSWORD=registry-a1\n" + respond(`"cacheKeyType": "Image"`): "set tokenAttributes.cacheType to Token",
	} {
		p := withProvider(t, withToken("ServiceAccount"), script)
		err := p.ensure("a1", "reg.test/a", corev1.PullAlways)
		if log := p.log.String(); err == nil || !strings.Contains(log, want) || strings.Contains(log, "right") || strings.Contains(log, "registry-a1") {
			t.Errorf("%s: %v; log %q, want %q", script, err, log, want)
		}
	}
}

func TestHungProviderDoesNotBlockThePod(t *testing.T) {
	p := withProvider(t, providerConfig, "sleep 30")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := p.puller.Ensure(ctx, "a", &corev1.Container{Image: "reg.test/a"}, nil, func(_, _, _ string) {}); !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
}

func TestInvalidProviderConfig(t *testing.T) {
	for want, config := range map[string]string{
		`unknown field "matchImage"`:       strings.Replace(providerConfig, "matchImages", "matchImage", 1),
		"expected kind":                    strings.Replace(providerConfig, "kind: Cred", "kind: X", 1),
		"name must be the file name":       strings.Replace(providerConfig, "name: fake", "name: ../fake", 1),
		"no such file":                     strings.Replace(providerConfig, "name: fake", "name: gone", 1),
		"defaultCacheDuration is required": strings.Replace(providerConfig, "10m", "-1m", 1),
		"is not HOST[:PORT][/PATH]":        strings.Replace(providerConfig, "*.test", "https://reg.test", 1),
		"cacheType must be":                withToken("Pod"),
	} {
		if _, _, err := readProviders(t, config, ""); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}
