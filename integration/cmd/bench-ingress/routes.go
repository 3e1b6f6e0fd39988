package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/integration/bench/process"
	"github.com/musterhq/muster/integration/bench/report"
	"github.com/musterhq/muster/sdk"
)

const (
	// Each route has a host of its own, and ten of them share a Service.
	mostRoutes, perService = 5000, 10
	// changes is how many new routes are timed.
	changes = 21
	// The goals, in milliseconds and MB.
	liveGoal, memoryGoal = 20, 60
	// empty is the Service of the routes that are asked. It has no endpoints, so they answer 503.
	empty = "empty"
)

// routes measures `muster ingress serve` beside `muster server`, with few routes and with many.
func (b *bench) routes(ctx context.Context, l language) (rows []report.Row, err error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	dir := filepath.Join(b.dir, l.name)
	server := &process.Process{
		Args: []string{"env", "HOME=" + dir, b.muster, "server", "--advertise-address", "127.0.0.1", "--data-dir", filepath.Join(dir, "server")},
		Log:  dir + ".log",
	}
	defer server.Stop()
	if err := errors.Join(server.Start(), server.WaitListening(ctx, "127.0.0.1:6443")); err != nil {
		return nil, err
	}
	kubeconfig := filepath.Join(dir, "server", "kubeconfig")
	client, err := connect(ctx, kubeconfig)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	if err := until(ctx, 100*time.Millisecond, func() error { return create(ctx, client, newService(empty)) }); err != nil {
		return nil, err
	}
	if l.prepare != nil {
		if err := l.prepare(ctx, b.muster, kubeconfig, client); err != nil {
			return nil, err
		}
	}
	if err := create(ctx, client, l.route("first", empty)); err != nil {
		return nil, err
	}
	proxy, address, err := b.startProxy(ctx, client)
	if err != nil {
		return nil, err
	}
	defer proxy.Stop()
	for _, n := range []int{0, mostRoutes} {
		if err := errors.Join(l.fill(ctx, client, n), proxy.WaitListening(ctx, address)); err != nil {
			return nil, err
		}
		more, err := l.timeChanges(ctx, client, proxy, address, n)
		rows = append(rows, more...)
		if err != nil {
			return nil, err
		}
	}
	return rows, nil
}

func (l language) timeChanges(ctx context.Context, client *sdk.Client, proxy *process.Process, address string, n int) ([]report.Row, error) {
	var took []time.Duration
	for i := range changes + 1 {
		name, began := fmt.Sprintf("new-%d-%d", n, i), time.Now()
		if err := create(ctx, client, l.route(name, empty)); err != nil {
			return nil, err
		}
		if err := until(ctx, 500*time.Microsecond, func() error { return routed(ctx, address, name+".test") }); err != nil {
			return nil, err
		}
		took = append(took, time.Since(began))
		<-time.After(200 * time.Millisecond)
	}
	resident, err := proxy.Resident()
	own, ownErr := proxy.Anonymous()
	name := fmt.Sprintf("routes/%s/%d/", l.name, n)
	// The first has waited for those before it.
	return []report.Row{
		report.New(name+"live/least", report.Quantile(took[1:], 0), "ms", liveGoal),
		report.New(name+"live/median", report.Quantile(took[1:], 0.5), "ms", liveGoal),
		report.New(name+"resident", float64(resident)/1e6, "MB", memoryGoal),
		report.New(name+"anonymous", float64(own)/1e6, "MB", memoryGoal),
	}, errors.Join(err, ownErr)
}

func routed(ctx context.Context, address, host string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address, nil)
	if err != nil {
		return err
	}
	request.Host = host
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if _, err := io.Copy(io.Discard, answer.Body); err != nil || answer.StatusCode == http.StatusServiceUnavailable {
		return err
	}
	return fmt.Errorf("%s answers %s", host, answer.Status)
}

func create(ctx context.Context, client *sdk.Client, objects ...sdk.AnyObject) error {
	var all sdk.Transaction
	for _, o := range objects {
		all.Create(o)
	}
	_, err := all.Commit(ctx, client)
	return err
}

func (l language) fill(ctx context.Context, client *sdk.Client, routes int) error {
	var creating errgroup.Group
	creating.SetLimit(8)
	for i := range routes / perService {
		name := fmt.Sprint("app-", i)
		objects := []sdk.AnyObject{newService(name), newSlice(name, i)}
		for j := range perService {
			objects = append(objects, l.route(fmt.Sprint(name, "-", j), name))
		}
		creating.Go(func() error { return create(ctx, client, objects...) })
	}
	return creating.Wait()
}

func meta(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "default", Name: name} }

func newService(name string) *corev1.Service {
	return &corev1.Service{ObjectMeta: meta(name), Spec: corev1.ServiceSpec{ClusterIP: corev1.ClusterIPNone, Ports: []corev1.ServicePort{{Port: 80}}}}
}

// newSlice has two endpoints, which nobody asks.
func newSlice(service string, i int) *discoveryv1.EndpointSlice {
	s := &discoveryv1.EndpointSlice{ObjectMeta: meta(service), AddressType: discoveryv1.AddressTypeIPv4, Ports: []discoveryv1.EndpointPort{{Port: ptr.To[int32](80)}}}
	s.Labels = map[string]string{discoveryv1.LabelServiceName: service}
	for j := range 2 {
		s.Endpoints = append(s.Endpoints, discoveryv1.Endpoint{Addresses: []string{fmt.Sprintf("10.244.%d.%d", i/100, 2+i%100*2+j)}})
	}
	return s
}
