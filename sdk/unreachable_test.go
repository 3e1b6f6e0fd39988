package sdk_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/sdk/sdktest"
)

func errorOf[T any](_ T, err error) error { return err }

func listPods(ctx context.Context, c *sdk.Client) error {
	return errorOf(sdk.List[*corev1.Pod](ctx, c, sdk.ListOptions{}))
}

func refuseConnection(context.Context, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }

func dialForTest(t *testing.T, cfg sdk.Config) *sdk.Client {
	t.Helper()
	c, err := sdk.Dial(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestEveryCallReportsAnUnreachableCluster(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		c := dialForTest(t, sdk.Config{Servers: []string{"b:1", "a:1"}, Dialer: refuseConnection}).AsController("test")
		pod := &corev1.Pod{Namespace: "default", Name: "web"}
		calls := map[string]func(context.Context) error{
			"get":      func(ctx context.Context) error { return errorOf(sdk.Get[*corev1.Pod](ctx, c, "default", "web")) },
			"list":     func(ctx context.Context) error { return listPods(ctx, c) },
			"create":   func(ctx context.Context) error { return errorOf(sdk.Create(ctx, c, pod)) },
			"transact": func(ctx context.Context) error { return errorOf(c.Transact(ctx, sdk.CreateOp(pod))) },
			"delete all": func(ctx context.Context) error {
				return errorOf(sdk.DeleteCollection[*corev1.Pod](ctx, c, sdk.ListOptions{}, sdk.DeleteOptions{}))
			},
			"watch": func(ctx context.Context) error {
				return errorOf(sdk.Watch[*corev1.Pod](ctx, c, sdk.WatchOptions{}).Next())
			},
		}
		const want = "no server is reachable at a:1 or b:1: connection refused; check"
		for name, call := range calls {
			start := time.Now()
			err := call(t.Context())
			if !errors.Is(err, sdk.ErrUnreachable) || !strings.Contains(err.Error(), want) || time.Since(start) != 5*time.Second {
				t.Errorf("%s after %v: %v", name, time.Since(start), err)
			}
			if sdk.OutcomeUnknown(err) || !sdk.IsRetryable(err) {
				t.Errorf("%s was never sent, but is not safe to retry", name)
			}

			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			err = call(ctx)
			cancel()
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("%s with a deadline: %v", name, err)
			}
			// A watch returns its context's error unchanged.
			if name != "watch" && !strings.Contains(err.Error(), want) {
				t.Errorf("%s with a deadline: %v", name, err)
			}
		}
	})
}

func TestSilentServerIsUnreachable(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		dial := func(context.Context, string) (net.Conn, error) {
			conn, _ := net.Pipe()
			return conn, nil
		}
		c := dialForTest(t, sdk.Config{Servers: []string{"a:1"}, Dialer: dial, TLS: &tls.Config{}})
		err := listPods(t.Context(), c)
		if err == nil || !strings.Contains(err.Error(), "at a:1: no response;") {
			t.Error(err)
		}
	})
}

func TestClientWaitsForALateCluster(t *testing.T) {
	withDeadline := func(ctx context.Context, c *sdk.Client) error {
		ctx, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		return listPods(ctx, c)
	}
	syncInformer := func(ctx context.Context, c *sdk.Client) error {
		pods := informer.New[*corev1.Pod](c, informer.Options{})
		go func() { _ = pods.Run(ctx) }()
		return pods.WaitSynced(ctx)
	}
	for name, test := range map[string]struct {
		late, timeout time.Duration
		call          func(context.Context, *sdk.Client) error
	}{
		"briefly":         {3 * time.Second, 0, listPods},
		"without a limit": {20 * time.Second, -1, listPods},
		"with a deadline": {50 * time.Second, 0, withDeadline},
		"in an informer":  {5 * time.Minute, 0, syncInformer},
	} {
		t.Run(name, func(t *testing.T) {
			randtest.Bubble(t, func(t *testing.T) {
				cluster := sdktest.New(t)
				start := time.Now()
				c := cluster.Client(t, func(cfg *sdk.Config) {
					cfg.FirstConnectTimeout = test.timeout
					cfg.Dialer = func(ctx context.Context, address string) (net.Conn, error) {
						if time.Since(start) < test.late {
							return nil, syscall.ECONNREFUSED
						}
						return cluster.Dial(ctx, address)
					}
				})
				if err := test.call(t.Context(), c); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestConnectedClientWaitsForARestart(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster := sdktest.New(t)
		stopped := time.Now().Add(time.Second)
		restarted := stopped.Add(25 * time.Second)
		c := cluster.Client(t, func(cfg *sdk.Config) {
			cfg.Dialer = func(ctx context.Context, address string) (net.Conn, error) {
				if time.Now().After(restarted) {
					return cluster.Dial(ctx, address)
				}
				if !time.Now().Before(stopped) {
					return nil, syscall.ECONNREFUSED
				}
				conn, err := cluster.Dial(ctx, address)
				time.AfterFunc(time.Until(stopped), func() { conn.Close() })
				return conn, err
			}
		})
		if err := listPods(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if err := listPods(t.Context(), c); err != nil || time.Now().Before(restarted) {
			t.Errorf("%v after the restart: %v", time.Since(restarted), err)
		}
	})
}
