//go:build long

package rotate_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/sdk"
	sdkconfig "github.com/musterhq/muster/sdk/kubeconfig"
)

// The programs that this binary is in a pod.
const (
	// byClientGo reads the CA once and its token once a minute, as most controllers do.
	byClientGo = "by-client-go"
	// bySDK is as the ingress' proxies.
	bySDK = "by-sdk"
)

func TestMain(m *testing.M) {
	program := os.Getenv("ROTATE_PROGRAM")
	if program == "" {
		harness.Main(m)
	}
	call, err := inPod(program)
	if err != nil {
		fmt.Println("failed:", err)
		os.Exit(1)
	}
	repeat(context.Background(), 500*time.Millisecond, call, func(err error) {
		if err != nil {
			fmt.Println("failed:", err)
		} else {
			fmt.Println("ok")
		}
	})
}

// inPod returns a call that makes a new connection each time, and so meets every certificate.
func inPod(program string) (func(context.Context) error, error) {
	if program == bySDK {
		config, err := sdkconfig.InCluster()
		return func(ctx context.Context) error {
			client, err := sdk.Dial(config)
			if err != nil {
				return err
			}
			defer client.Close()
			_, err = sdk.Get[*corev1.ConfigMap](ctx, client, "default", "kube-root-ca.crt")
			return err
		}, err
	}
	config, err := rest.InClusterConfig()
	if err != nil {
		return nil, err
	}
	client, err := connecting(config)
	return func(ctx context.Context) error { return read(ctx, client) }, err
}

// connecting returns a client that keeps no connection.
func connecting(config *rest.Config) (*kubernetes.Clientset, error) {
	config = rest.CopyConfig(config)
	tls, err := rest.TLSConfigFor(config)
	if err != nil {
		return nil, err
	}
	config.TLSClientConfig, config.QPS = rest.TLSClientConfig{}, -1
	config.Transport = &http.Transport{TLSClientConfig: tls, DisableKeepAlives: true}
	return kubernetes.NewForConfig(config)
}

func read(ctx context.Context, client *kubernetes.Clientset) error {
	_, err := client.CoreV1().ConfigMaps("default").Get(ctx, "kube-root-ca.crt", metav1.GetOptions{})
	return err
}

func repeat(ctx context.Context, every time.Duration, call func(context.Context) error, note func(error)) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for ctx.Err() == nil {
		bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), poll.Limit)
		note(call(bounded))
		cancel()
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
}

// load calls the cluster as the user of a kubeconfig until the function that it returns is
// called: writes on a connection that stays, reads on new ones, and logs, which pass an agent.
func (c *cluster) load(config *rest.Config) (stop func()) {
	config = rest.CopyConfig(config)
	config.QPS = -1
	staying, fresh := must(kubernetes.NewForConfig(config)), must(connecting(config))
	calls := map[string]func(context.Context) error{
		"write": func(ctx context.Context) error {
			m := &corev1.ConfigMap{Name: "load", Data: map[string]string{"at": strconv.FormatInt(time.Now().UnixNano(), 10)}}
			_, err := staying.CoreV1().ConfigMaps("default").Update(ctx, m, metav1.UpdateOptions{})
			return err
		},
		"read": func(ctx context.Context) error { return read(ctx, fresh) },
		"logs": func(ctx context.Context) error {
			return staying.CoreV1().Pods("default").GetLogs(bySDK, &corev1.PodLogOptions{TailLines: new(int64(1))}).Do(ctx).Error()
		},
	}
	ctx, cancel := context.WithCancel(c.Context())
	var all sync.WaitGroup
	for name, call := range calls {
		all.Go(func() {
			repeat(ctx, 200*time.Millisecond, call, func(err error) {
				c.calls.Add(1)
				if err != nil {
					c.Errorf("%s at %s: %v", name, time.Now().Format(time.TimeOnly), err)
				}
			})
		})
	}
	stop = func() {
		cancel()
		all.Wait()
	}
	c.Cleanup(stop)
	return stop
}

// checkPod fails if one of a pod's calls did.
func (c *cluster) checkPod(name string) {
	c.Helper()
	log := string(must(c.admin().CoreV1().Pods("default").GetLogs(name, &corev1.PodLogOptions{}).DoRaw(c.Context())))
	good := strings.Count(log, "ok\n")
	c.calls.Add(int64(good))
	if good == 0 || strings.Contains(log, "failed") {
		c.Errorf("pod %s, besides %d good calls: %s", name, good, strings.ReplaceAll(log, "ok\n", ""))
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
