package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/musterhq/muster/integration/bench/load"
	"github.com/musterhq/muster/integration/framework/harness"
)

const (
	// triggerTime is the duration of a slow disk and of a greedy client.
	triggerTime = 30 * time.Second
	// greedyCallers is the number of concurrent requests of the greedy client.
	greedyCallers = 256
)

// trigger overloads a cluster, and returns when it has removed the cause.
type trigger func(ctx context.Context, b *bed) error

// stall pauses the server, whose kernel still accepts connections and data.
func stall(duration time.Duration) trigger {
	return func(ctx context.Context, b *bed) error {
		b.progress(fmt.Sprintf("pausing the server for %v", duration))
		server := b.plane.Processes[0]
		return errors.Join(server.Signal(syscall.SIGSTOP), load.Pause(ctx, duration), server.Signal(syscall.SIGCONT))
	}
}

// restartServer kills the server and starts it again.
func restartServer(_ context.Context, b *bed) error {
	b.progress("killing the server")
	server := b.plane.Processes[0]
	server.Kill()
	if err := server.Start(); err != nil {
		return err
	}
	b.pids = []int{server.PID()}
	return nil
}

// restartAgents stops all agents, which then refuse probes, and starts them simultaneously.
func restartAgents(ctx context.Context, b *bed) error {
	b.progress("restarting all agents")
	b.agents.Stop()
	return errors.Join(b.fleet.Stop(), load.Pause(ctx, time.Second), b.fleet.Listen(), b.agents.Start(ctx))
}

// slowDisk blocks the server's writes for five seconds at a time, with gaps of a few milliseconds.
func slowDisk(ctx context.Context, b *bed) error {
	b.progress("slowing down the disk")
	for begin := time.Now(); time.Since(begin) < triggerTime && ctx.Err() == nil; {
		// The shell thaws the file system even if the benchmark is interrupted.
		const script = `trap '' INT TERM HUP; fsfreeze --freeze "$0"; sleep 5; fsfreeze --unfreeze "$0"`
		if _, err := harness.Output(context.WithoutCancel(ctx), "sh", "-ec", script, b.plane.Dir); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// greedyClient has one user list all pods and write large ConfigMaps, without a pause even after an error.
func greedyClient(ctx context.Context, b *bed) error {
	b.progress("running a greedy client")
	const user = "greedy"
	config, err := b.config("", asProtobuf)
	if err != nil {
		return err
	}
	config.Impersonate.UserName, config.TLSClientConfig.NextProtos = user, []string{"h2"} // The latter gives it a separate connection.
	client, err1 := kubernetes.NewForConfig(config)
	_, err2 := b.client.RbacV1().ClusterRoleBindings().Create(ctx, &rbacv1.ClusterRoleBinding{
		Name: user, Subjects: []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: user}},
		RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "cluster-admin"},
	}, metav1.CreateOptions{})
	_, err3 := b.client.CoreV1().ConfigMaps(metav1.NamespaceDefault).Create(ctx, &corev1.ConfigMap{Name: user}, metav1.CreateOptions{})
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, triggerTime)
	defer cancel()
	var callers sync.WaitGroup
	var served atomic.Int64
	for i := range greedyCallers {
		callers.Go(func() {
			for ctx.Err() == nil {
				request := client.CoreV1().RESTClient().Get().Resource("pods")
				if i%2 == 0 {
					request = client.CoreV1().RESTClient().Put().Namespace(metav1.NamespaceDefault).Resource("configmaps").Name(user).Body(&corev1.ConfigMap{
						Name: user, Data: map[string]string{"time": strings.Repeat(time.Now().String(), 2000)},
					})
				}
				if body, err := request.MaxRetries(0).Stream(ctx); err == nil {
					_, _ = io.Copy(io.Discard, body)
					_ = body.Close()
					served.Add(1)
				}
			}
		})
	}
	callers.Wait()
	if served.Load() == 0 {
		return errors.New("none of the greedy client's requests was served")
	}
	b.progress(fmt.Sprintf("the greedy client got %d responses", served.Load()))
	return nil
}
