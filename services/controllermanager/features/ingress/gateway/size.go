package gateway

import (
	"cmp"
	"fmt"
	"net/http"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// A shard whose weight is below alwaysFits fits into a Secret, however JSON escapes its text. A shard above
// neverFits does not, and is never encoded: each match repeats its rule's backends and their CAs, so a single
// route can expand to gigabytes.
const (
	alwaysFits = corev1.MaxSecretSize / 64
	neverFits  = corev1.MaxSecretSize * 2
)

// shrink makes an oversized shard fail its requests, and returns the reason. Without a shard, the host would
// fall through to a wildcard's routes.
func shrink(host string, shard *ingressconfig.Shard) (why string) {
	if shard == nil || fits(shard) {
		return ""
	}
	// Fail the largest ports first, and as few as possible: a host's listeners may belong to different teams.
	weights := map[uint16]int{}
	for i, vhost := range shard.VirtualHosts {
		weights[vhost.Port] += weight(&shard.VirtualHosts[i])
	}
	slices.SortStableFunc(shard.VirtualHosts, func(a, b ingressconfig.VirtualHost) int { return cmp.Compare(weights[b.Port], weights[a.Port]) })
	for i := 0; i < len(shard.VirtualHosts) && !fits(shard); i++ {
		why = cmp.Or(why, fmt.Sprintf("%s is not served on port %d: the routes and certificates of one hostname exceed 1 MiB; spread them over more hostnames",
			cmp.Or(host, "the catch-all host"), shard.VirtualHosts[i].Port))
		fail(shard, i)
	}
	return why
}

// fail strips a virtual host down to what reserves its name, and keeps its TLS if that fits.
func fail(shard *ingressconfig.Shard, index int) {
	vhost := &shard.VirtualHosts[index]
	vhost.Stream = nil
	if len(vhost.Routes) > 0 {
		vhost.Routes = []ingressconfig.Route{{Source: vhost.Routes[0].Source, Status: http.StatusInternalServerError}}
	}
	if vhost.TLS == nil || fits(shard) {
		return
	}
	vhost.TLS = nil
	if vhost.Protocol == ingressconfig.HTTPS {
		// Reject its handshakes, and also its requests on a connection for another name.
		vhost.Routes = nil
		shard.VirtualHosts = append(shard.VirtualHosts, ingressconfig.VirtualHost{Port: vhost.Port, Protocol: ingressconfig.TLS, Host: vhost.Host, Scope: vhost.Scope})
	}
}

func fits(p *ingressconfig.Shard) bool {
	if w := weight(p); w < alwaysFits || w > neverFits {
		return w < alwaysFits
	}
	_, err := p.Secret("", "")
	return err == nil
}

// weight counts the string bytes and the fields in plain data. It stops above neverFits.
func weight(data any) int { return addWeight(0, reflect.ValueOf(data)) }

func addWeight(sum int, v reflect.Value) int {
	switch v.Kind() {
	case reflect.String:
		sum += v.Len()
	case reflect.Pointer:
		sum = addWeight(sum, v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			sum = addWeight(sum, v.Field(i))
		}
	case reflect.Slice:
		for i := 0; i < v.Len() && sum <= neverFits; i++ {
			sum = addWeight(sum, v.Index(i))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			sum = addWeight(addWeight(sum, key), value)
		}
	}
	return sum + 1
}
