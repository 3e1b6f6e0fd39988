package api

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/integration/bench/load"
)

const (
	// podCount is the number of pods to list, get and delete.
	podCount = 5000
	// concurrency is the number of clients that create objects.
	concurrency = 64
)

func (b *bed) newName() string {
	b.names++
	return fmt.Sprintf("bench-%d", b.names)
}

// namespace creates a namespace, and returns its name.
func (b *bed) namespace(ctx context.Context) (string, error) {
	name := b.newName()
	return name, b.createNamespace(ctx, name)
}

// createNamespace also waits for the default ServiceAccount, without which Kubernetes rejects pods.
func (b *bed) createNamespace(ctx context.Context, name string) error {
	if _, err := b.client.CoreV1().Namespaces().Create(ctx, &corev1.Namespace{Name: name}, metav1.CreateOptions{}); err != nil {
		return err
	}
	return load.Watch(ctx, b.client.CoreV1().ServiceAccounts(name).Watch, func(*corev1.ServiceAccount) bool { return true })
}

// configMap has about 1 KiB with its metadata, and does not compress.
func configMap(name string, noise *rand.ChaCha8) *corev1.ConfigMap {
	data := make([]byte, 768)
	_, _ = noise.Read(data) // never fails
	return &corev1.ConfigMap{Name: name, BinaryData: map[string][]byte{"noise": data}}
}

// creates creates ConfigMaps of 1 KiB.
func creates(contentType string, callers int) measure {
	return func(ctx context.Context, b *bed) ([]Figure, error) {
		clients, err := b.clients(contentType)
		if err != nil {
			return nil, err
		}
		namespace, err := b.namespace(ctx)
		if err != nil {
			return nil, err
		}
		noises := make([]*rand.ChaCha8, callers)
		for i := range noises {
			noises[i] = rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)})
		}
		return b.generate(ctx, callers, func(ctx context.Context, caller, n int) error {
			object := configMap(fmt.Sprintf("c%d-%d", caller, n), noises[caller])
			_, err := clients[caller%len(clients)].CoreV1().ConfigMaps(namespace).Create(ctx, object, metav1.CreateOptions{})
			return err
		})
	}
}

// gets reads pods, each caller all of them in an order of its own.
func gets(contentType string, callers int) measure {
	return func(ctx context.Context, b *bed) ([]Figure, error) {
		clients, err := b.clients(contentType)
		if err != nil {
			return nil, err
		}
		if err := b.fill(ctx); err != nil {
			return nil, err
		}
		const stride = 7919 // a prime, so that neighbours do not follow each other
		return b.generate(ctx, callers, func(ctx context.Context, caller, n int) error {
			_, err := clients[caller%len(clients)].CoreV1().Pods(filled).Get(ctx, podName((caller*131+n*stride)%podCount), metav1.GetOptions{})
			return err
		})
	}
}

// filled is the namespace of the pods.
const filled = "filled"

func podName(i int) string { return fmt.Sprintf("pod-%05d", i) }

// fill creates pods that no scheduler binds, unless they exist.
func (b *bed) fill(ctx context.Context) error {
	err := b.createNamespace(ctx, filled)
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(b.createPods(ctx, filled, podCount, "nobody"), b.quiesce(ctx))
}

// pod returns a typical pod of a Deployment.
func pod(name string) *corev1.Pod {
	labels := map[string]string{"app": "bench", "app.kubernetes.io/name": "bench", "pod-template-hash": "5b6c7d8e9f"}
	env := []corev1.EnvVar{{Name: "LISTEN", Value: ":8080"}, {Name: "GREETING", Value: strings.Repeat("hello ", 40)}}
	return &corev1.Pod{
		Name: name, Labels: labels, Annotations: map[string]string{"example.com/owner": "bench"},
		Spec: corev1.PodSpec{Containers: []corev1.Container{
			{Name: "web", Image: "registry.example.com/team/web:v1.2.3", Env: env, Ports: []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}},
			{Name: "sidecar", Image: "registry.example.com/team/sidecar:v4.5.6", Args: []string{"--upstream", "http://127.0.0.1:8080"}},
		}},
	}
}
