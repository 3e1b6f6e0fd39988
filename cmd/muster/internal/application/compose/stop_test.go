package compose_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

const chain = `
services:
  db: {image: healthy, volumes: ["data:/data", /cache]}
  job: {image: runs, restart: "no", depends_on: {db: {condition: service_healthy}}}
  web: {image: runs, restart: always, depends_on: [job]}
volumes: {data: }
`

func selecting(services ...string) compose.Selection { return compose.Selection{Services: services} }

// states checks what `ps -a` shows. A container that has exited has its code in place of its state.
func (c *cluster) states(want string) {
	c.Helper()
	containers, err := c.client().Ps(c.Context(), compose.Selection{}, true)
	c.must(err)
	var got []string
	for _, one := range containers {
		if one.State == compose.Exited {
			one.State = fmt.Sprint(one.ExitCode)
		}
		got = append(got, one.Service+"="+one.State)
	}
	c.equal(got, want)
}

func TestStoppedServicesKeepTheirObjects(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(chain, options{}))
		c.expect("+db +job +web")
		address := list[*corev1.Service](c.Context(), c)[0].UID
		for _, start := range []func() error{
			func() error {
				return c.client().Start(c.Context(), nil, compose.StartOptions{Services: []string{"web"}})
			},
			func() error { return c.client().Restart(c.Context(), nil, nil, true) },
			func() error { return c.up(chain, options{}) },
			func() error { return c.up(chain, options{NoRecreate: true}) },
		} {
			c.must(c.client().Stop(c.Context(), selecting()))
			c.must(c.client().Stop(c.Context(), selecting()))
			c.expect("-web -job -db")
			c.states("db=143 job=143 web=143")
			c.must(start())
			c.expect("+db +job +web")
			c.states("db=running job=running web=running")
		}
		if list[*corev1.Service](c.Context(), c)[0].UID != address {
			c.Error("the Service was replaced")
		}
	})
}

func TestKillStopsOnlyWhatExits(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(chain, options{}))
		c.expect("+db +job +web")
		c.must(c.client().Kill(c.Context(), selecting(), "SIGHUP"))
		c.must(c.client().Kill(c.Context(), selecting("db"), "SIGKILL"))
		c.must(c.client().Kill(c.Context(), selecting("web"), "SIGTERM"))
		c.expect("-db -web")
		c.states("db=137 job=running web=143")
	})
}

func TestStopKeepsThePodOfADeletedClaim(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up("services: {db: {image: runs, volumes: ['data:/data']}}\nvolumes: {data: }", options{}))
		c.deleteClaimInUse()
		c.fails(c.client().Stop(c.Context(), selecting()), "exists only while its pods do")
		c.fails(c.client().Kill(c.Context(), selecting(), "SIGKILL"), "exists only while its pods do")
		c.states("db=running")
	})
}

func TestCommandsSpareTheOtherServicesOfAPod(t *testing.T) {
	simulate(t, func(c *cluster) {
		const file = "services: {vpn: {image: runs}, app: {image: runs, network_mode: 'service:vpn'}}"
		c.must(c.up(file, options{}))
		c.must(c.client().Restart(c.Context(), nil, []string{"app"}, true))
		c.must(c.client().Stop(c.Context(), selecting("app")))
		c.must(c.up(file, options{Services: []string{"vpn"}}))
		c.states("vpn=running app=143")
		c.must(c.up(file, options{}))
		c.states("vpn=running app=running")
		c.down(nil, compose.DownOptions{Services: []string{"app"}})
		c.expect("+vpn")
		c.must(c.client().Stop(c.Context(), selecting("vpn")))
		c.expect("-vpn")
		c.down(nil, compose.DownOptions{Services: []string{"app"}})
		c.says("service vpn is removed too", true)
	})
}

func TestCreateAndRemove(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(chain, options{NoStart: true}))
		c.states("db=created job=created web=created")
		c.must(c.client().Start(c.Context(), nil, compose.StartOptions{Services: []string{"db"}}))
		c.must(c.up(chain, options{NoStart: true, ForceRecreate: true}))
		c.expect("+db")
		remove := compose.RemoveOptions{Volumes: true, Confirm: func(compose.DownPlan) error { return nil }}
		c.must(c.client().Remove(c.Context(), remove))
		c.states("db=running")
		remove.Stop = true
		c.must(c.client().Remove(c.Context(), remove))
		c.equal(names[*appsv1.Deployment](c), "")
		c.equal(names[*corev1.PersistentVolumeClaim](c), "data")
	})
}

func TestAttachedUp(t *testing.T) {
	type attach = compose.AttachOptions
	const awaits = "{image: fails, restart: 'no', depends_on: {a: {condition: service_completed_successfully}}}"
	for name, test := range map[string]struct {
		a, b   string
		attach attach
		status podexec.ExitStatus
		states string
	}{
		"first exit":   {"fails", "{image: runs}", attach{AbortOnExit: true}, 3, "a=3 b=143"},
		"success":      {"succeeds", "{image: runs}", attach{AbortOnExit: true, ExitCodeFrom: "a"}, 0, "a=0 b=143"},
		"other's code": {"succeeds", "{image: runs}", attach{AbortOnExit: true, ExitCodeFrom: "b"}, 143, "a=0 b=143"},
		"awaited task": {"succeeds", awaits, attach{AbortOnExit: true}, 3, "a=0 b=3"},
		"all end":      {"succeeds", "{image: succeeds}", attach{AbortOnFailure: true}, 0, "a=0 b=0"},
		"interrupted":  {"succeeds", "{image: runs}", attach{AbortOnFailure: true}, 130, "a=0 b=143"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(c *cluster) {
				file := c.load(fmt.Sprintf("services: {a: {image: %s, restart: 'no'}, b: %s}", test.a, test.b))
				for range 2 { // The exits of the first run must not end the second.
					ctx, cancel := context.WithTimeout(c.Context(), 15*time.Second)
					client := c.client()
					test.attach.Out = io.Discard
					err := errorOf(client.Up(ctx, *file, options{Attach: &test.attach}))
					cancel()
					status, isStatus := errors.AsType[podexec.ExitStatus](err)
					if status != test.status || isStatus != (err != nil) {
						c.Fatalf("got %v, want status %d\n%s", err, test.status, &c.output)
					}
					c.states(test.states)
				}
			})
		})
	}
}

func TestNoRecreateScales(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up("services: {web: {image: runs, scale: 0}}", options{}))
		c.must(c.up("services: {web: {image: crashes}}", options{NoRecreate: true}))
		c.states("web=running")
	})
}

func TestRestartKeepsThePodOfAServiceThatStopsFirst(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up(chain, options{}))
		c.must(c.client().Restart(c.Context(), nil, nil, true))
		c.expect("+db +job +web +web -web")
		if got := dockercompat.Requests(list[*corev1.Pod](c.Context(), c)[0].Annotations)["db"]; got.Action != dockercompat.Restart {
			c.Errorf("db got the request %+v", got)
		}
	})
}

func TestReplicasAreAddedAfterTheUpdate(t *testing.T) {
	simulate(t, func(c *cluster) {
		c.must(c.up("services: {web: {image: runs}}", options{}))
		for i, image := range []string{"huge", "healthy"} {
			_ = c.up("services: {web: {scale: 2, image: "+image+"}}", options{WaitTimeout: 15 * time.Second}) // The fake runs one replica.
			if got := *list[*appsv1.Deployment](c.Context(), c)[0].Spec.Replicas; int(got) != i+1 {
				c.Errorf("%s: %d replicas, want %d", image, got, i+1)
			}
		}
	})
}

func TestKillLeavesTheJobOfAOneOffUnchanged(t *testing.T) {
	for _, signal := range []string{"SIGKILL", "SIGTERM"} {
		simulate(t, func(c *cluster) {
			c.must(c.runOnce("services: {web: {image: app}}", "web", compose.RunOptions{}))
			c.must(c.client().Kill(c.Context(), selecting(), signal))
			c.expect("+once")
			if list[*corev1.Pod](c.Context(), c)[0].Status.ContainerStatuses[0].State.Terminated == nil {
				c.Errorf("the container runs after %s", signal)
			}
		})
	}
}
