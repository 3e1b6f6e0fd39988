package service_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/apiserver/internal/registry/kindtest"
)

func TestEndpointsColumnFormatsOnlyWhatItShows(t *testing.T) {
	k := kindtest.Kind(t, "endpoints")
	obj := &corev1.Endpoints{Subsets: []corev1.EndpointSubset{
		{Addresses: []corev1.EndpointAddress{{IP: "10.0.0.1"}}},
		{
			Addresses: slices.Repeat([]corev1.EndpointAddress{{IP: "10.0.0.2"}}, 300),
			Ports:     slices.Repeat([]corev1.EndpointPort{{Port: 80}}, 300),
		},
	}}
	var got any
	allocations := testing.AllocsPerRun(1, func() { got = k.Columns[0].Value(obj, kindtest.Time) })
	const want = "10.0.0.1,10.0.0.2:80,10.0.0.2:80 + 89998 more..."
	if got != want || allocations > 1000 {
		t.Errorf("got %q with %v allocations, want %q with a few", got, allocations, want)
	}
}
