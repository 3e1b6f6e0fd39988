//go:build long

// Package rotate_test rotates the keys of a real cluster under load.
package rotate_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/testing/poll"
)

const image = "example.test/rotate:1"

type cluster struct {
	*testing.T
	dev   *harness.Cluster
	calls atomic.Int64
}

// TestRotateUnderLoad replaces all three keys on three servers and two nodes.
func TestRotateUnderLoad(t *testing.T) {
	c := &cluster{T: t, dev: harness.NewCluster(t, 3, 2)}
	c.muster("upgrade", "confirm")
	c.furnish()
	stop := c.load(c.config())
	c.replaceGossipKey()
	c.replaceSigningKey()
	stop = c.replaceCA(stop)
	c.checkPod(bySDK)
	c.checkPod(byClientGo + "-2")
	stop()
	t.Logf("%d calls", c.calls.Load())
	c.missRotation()
}

func (c *cluster) replaceGossipKey() {
	old := c.gossipKey("server1")
	if err := c.gossips(old); err != nil {
		c.Fatalf("the gossip key of before: %v", err)
	}
	c.muster("rotate", "gossip-key")
	if c.gossips(old) == nil {
		c.Error("the old gossip key is still taken")
	}
	if err := c.gossips(c.gossipKey("node1")); err != nil {
		c.Errorf("the new gossip key: %v", err)
	}
}

func (c *cluster) replaceSigningKey() {
	request := must(c.admin().CoreV1().ServiceAccounts("default").CreateToken(c.Context(), "default", &authenticationv1.TokenRequest{}, metav1.CreateOptions{}))
	old := map[string]string{"requested": request.Status.Token, "a Secret's": c.secretToken()}
	c.muster("rotate", "signing-key", "--detach")
	c.muster("member", "transfer") // Another leader goes on.
	c.muster("rotate", "signing-key")
	for name, token := range old {
		if err := c.readWith(token); err != nil {
			c.Errorf("the old token, %s, before the finish: %v", name, err)
		}
	}
	c.muster("rotate", "finish", "--yes")
	for name, token := range old {
		if err := c.readWith(token); !apierrors.IsUnauthorized(err) {
			c.Errorf("the old token, %s, after the finish: %v", name, err)
		}
	}
	if err := c.readWith(c.secretToken()); err != nil {
		c.Errorf("the Secret's new token: %v", err)
	}
}

// replaceCA does what the manual says. It returns how to stop the load that runs then.
func (c *cluster) replaceCA(stopOld func()) (stop func()) {
	old := c.config()
	c.muster("rotate", "ca")
	if said := c.muster("rotate", "finish", "--dry-run"); !strings.Contains(said, "default/"+byClientGo) {
		c.Error("the pod that has read the old CA is not named")
	}
	c.muster("rotate", "kubeconfig")
	stop = c.load(c.config())
	c.runPod(byClientGo+"-2", byClientGo, "node2")
	c.checkPod(byClientGo)
	if err := c.admin().CoreV1().Pods("default").Delete(c.Context(), byClientGo, metav1.DeleteOptions{}); err != nil {
		c.Fatal(err)
	}
	stopOld()

	old.CAData = c.config().CAData // It is the certificate that is to be refused.
	connected := must(kubernetes.NewForConfig(old))
	if err := read(c.Context(), connected); err != nil {
		c.Errorf("the old certificate before the finish: %v", err)
	}
	c.muster("rotate", "finish", "--yes")
	c.eventually("the old certificate is refused", func() error {
		if err := read(c.Context(), connected); !apierrors.IsUnauthorized(err) {
			return fmt.Errorf("it gets %w", err)
		}
		return nil
	})
	c.muster("rotate", "kubeconfig")
	c.runPod("after", bySDK, "node1") // The scheduler's and the agents' new connections work.
	return stop
}

// missRotation has a node be off during one, and a server be killed in it.
func (c *cluster) missRotation() {
	must(c.dev.Dev(c.Context(), "kill", "node2"))
	c.muster("rotate", "gossip-key", "--skip", "node/node2", "--detach")
	must(c.dev.Dev(c.Context(), "kill", "server2"))
	must(c.dev.Dev(c.Context(), "start", "server2"))
	c.muster("rotate", "gossip-key")
	must(c.dev.Dev(c.Context(), "start", "node2"))
	c.eventually("the node has the new gossip key", func() error { return c.gossips(c.gossipKey("node2")) })
	c.runPod("last", bySDK, "node2")
}

func (c *cluster) furnish() {
	ctx, admin := c.Context(), c.admin()
	if err := c.dev.LoadProgram(ctx, image, must(os.Executable())); err != nil {
		c.Fatal(err)
	}
	must(admin.RbacV1().RoleBindings("default").Create(ctx, &rbacv1.RoleBinding{
		Name: "views", RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "view"},
		Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: "default", Name: "default"}},
	}, metav1.CreateOptions{}))
	must(admin.CoreV1().ConfigMaps("default").Create(ctx, &corev1.ConfigMap{Name: "load"}, metav1.CreateOptions{}))
	must(admin.CoreV1().Secrets("default").Create(ctx, &corev1.Secret{
		Name: "token", Annotations: map[string]string{corev1.ServiceAccountNameKey: "default"},
		Type: corev1.SecretTypeServiceAccountToken,
	}, metav1.CreateOptions{}))
	c.runPod(bySDK, bySDK, "node1")
	c.runPod(byClientGo, byClientGo, "node2")
}

// runPod returns when the pod has made a good call.
func (c *cluster) runPod(name, program, node string) {
	c.Helper()
	pods := c.admin().CoreV1().Pods("default")
	must(pods.Create(c.Context(), &corev1.Pod{Name: name, Spec: corev1.PodSpec{
		NodeSelector: map[string]string{corev1.LabelHostname: node}, RestartPolicy: corev1.RestartPolicyNever,
		Containers: []corev1.Container{{Name: "calls", Image: image, Env: []corev1.EnvVar{{Name: "ROTATE_PROGRAM", Value: program}}}},
	}}, metav1.CreateOptions{}))
	c.eventually("pod "+name+" calls", func() error {
		log, err := pods.GetLogs(name, &corev1.PodLogOptions{}).DoRaw(c.Context())
		if err == nil && !strings.Contains(string(log), "ok\n") {
			return fmt.Errorf("its log is %q", log)
		}
		return err
	})
}

func (c *cluster) muster(args ...string) string {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), 5*time.Minute)
	defer cancel()
	began := time.Now()
	said, err := harness.Run(ctx, "", harness.Muster(), append(args, "--kubeconfig", c.dev.Kubeconfig())...)
	c.Logf("muster %s (%.0f s)\n%s", strings.Join(args, " "), time.Since(began).Seconds(), said)
	if err != nil {
		c.Fatal(err)
	}
	return said
}

func (c *cluster) eventually(what string, holds func() error) {
	c.Helper()
	if err := poll.Until(c.Context(), holds); err != nil {
		c.Fatalf("%s: %v", what, err)
	}
}

func (c *cluster) config() *rest.Config {
	return must(clientcmd.BuildConfigFromFlags("", c.dev.Kubeconfig()))
}

func (c *cluster) admin() *kubernetes.Clientset { return must(connecting(c.config())) }

func (c *cluster) readWith(token string) error {
	config := rest.AnonymousClientConfig(c.config())
	config.BearerToken = token
	return read(c.Context(), must(connecting(config)))
}

func (c *cluster) secretToken() (token string) {
	c.eventually("the Secret is filled", func() error {
		secret := must(c.admin().CoreV1().Secrets("default").Get(c.Context(), "token", metav1.GetOptions{}))
		token = string(secret.Data[corev1.ServiceAccountTokenKey])
		if token == "" {
			return errors.New("it has no token")
		}
		return nil
	})
	return token
}

func (c *cluster) gossipKey(member string) []byte {
	dir := filepath.Join(c.dev.Dir, member)
	return must(must(join.LoadMembership(dir)).Keyring(dir)).Keys()[0]
}

// gossips tells whether any of the servers talks to the holder of a key.
func (c *cluster) gossips(key []byte) error {
	seeds := must(join.LoadMembership(filepath.Join(c.dev.Dir, "server1"))).GossipAddresses
	route := must(net.Dial("udp", seeds[0]))
	defer route.Close()
	config := memberlist.DefaultLANConfig()
	config.BindAddr, config.BindPort = route.LocalAddr().(*net.UDPAddr).IP.String(), 0
	config.Name, config.SecretKey, config.LogOutput = fmt.Sprint("visitor-", time.Now().UnixNano()), key, io.Discard
	list := must(memberlist.Create(config))
	_, err := list.Join(seeds)
	_ = list.Leave(time.Second) // Who is not heard is taken for failed.
	return errors.Join(err, list.Shutdown())
}
