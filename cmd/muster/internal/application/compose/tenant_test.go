package compose_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

var currentDigest = "sha256:" + strings.Repeat("a", 64)

// imageIDAfterPull plays a node that has an outdated image for every tag.
func imageIDAfterPull(c corev1.Container) string {
	if c.ImagePullPolicy == corev1.PullAlways {
		return c.Image + "@" + currentDigest
	}
	return c.Image + "@sha256:" + strings.Repeat("0", 64)
}

// tenant returns a client whose requests the built-in registry denies.
func (c *cluster) tenant() *compose.Client {
	client := c.client()
	client.Access.Server = "http://registry.invalid"
	client.Access.ByToken = &sdk.Config{Token: func(context.Context) (string, error) { return "tenant", nil }}
	client.Access.Dial = func(context.Context, string) (net.Conn, error) {
		near, far := net.Pipe()
		go func() {
			_, _ = http.ReadRequest(bufio.NewReader(far))
			_, _ = io.WriteString(far, "HTTP/1.0 403 Forbidden\r\n\r\n")
			_ = far.Close()
		}()
		return near, nil
	}
	return client
}

func TestNodeResolvesTheTagsOfATenant(t *testing.T) {
	const text = "services: {web: {image: app}}"
	for _, pullsFirst := range []bool{true, false} {
		simulate(t, func(c *cluster) {
			if pullsFirst {
				c.must(c.tenant().PullImages(c.Context(), compose.Selection{File: c.load(text)}, compose.PullOptions{}))
			}
			c.must(errorOf(c.tenant().Up(c.Context(), *c.load(text), options{Pull: !pullsFirst})))
			pod := list[*appsv1.Deployment](c.Context(), c)[0].Spec.Template.Spec
			c.equal([]string{pod.Containers[0].Image}, "app@"+currentDigest)

			c.fails(errorOf(c.tenant().Up(c.Context(), *c.load("services: {web: {image: missing}}"), options{Pull: true})), "Pulling image missing failed")
			c.outdated.Store(true)
			c.fails(errorOf(c.tenant().Up(c.Context(), *c.load(text), options{Pull: true})), "upgrade the node", "name its digest")
		})
	}
}

func TestRestartNeedsNoPermissionToPatchPods(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(chain, options{}))
		before := names[*corev1.Pod](c)[0]
		c.fake.Fail(func(_ string, request any) error {
			if strings.Contains(fmt.Sprint(request), dockercompat.ContainerRequests) {
				return sdktest.Refuse(apierrors.NewForbidden(corev1.Resource("pods"), "", errors.New("no permission")))
			}
			return nil
		})
		c.must(c.client().Restart(c.Context(), nil, []string{"db"}, false))
		c.says("files outside volumes are not kept", true)
		if list[*appsv1.Deployment](c.Context(), c)[0].Generation == 1 {
			c.Errorf("pod %s is not replaced", before)
		}
	})
}

func TestTenantNeedsNoPermissionForCronJobs(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.fake.Fail(func(_ string, request any) error {
			if strings.Contains(fmt.Sprint(request), sdk.TypeNameOf[*batchv1.CronJob]()) {
				return sdktest.Refuse(apierrors.NewForbidden(batchv1.Resource("cronjobs"), "", errors.New("no permission")))
			}
			return nil
		})
		c.must(c.up("services: {web: {image: app}}", options{}))
		c.down(nil, compose.DownOptions{})
		c.expect("+web -web")
	})
}
