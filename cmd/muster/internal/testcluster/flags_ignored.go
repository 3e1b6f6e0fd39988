package testcluster

import (
	"strings"

	"github.com/spf13/pflag"
)

// These flags only tune kube-apiserver, its connections to etcd and kubelets, or a feature whose main flag is rejected.
const (
	ignoredBools = `
		aggregator-reject-forwarding-redirect enable-aggregator-routing
		audit-log-batch-throttle-enable audit-log-compress audit-log-truncate-enabled
		audit-webhook-batch-throttle-enable audit-webhook-truncate-enabled
		contention-profiling profiling log-json-split-stream log-text-split-stream
		disable-http2-serving permit-address-sharing permit-port-sharing
		emulation-forward-compatible runtime-config-emulation-forward-compatible
		enable-priority-and-fairness shutdown-send-retry-after
		encryption-provider-config-automatic-reload watch-cache`

	ignoredDurations = `
		audit-log-batch-max-wait audit-webhook-batch-initial-backoff audit-webhook-batch-max-wait audit-webhook-initial-backoff
		authentication-token-webhook-cache-ttl authorization-webhook-cache-authorized-ttl authorization-webhook-cache-unauthorized-ttl
		coordinated-leadership-lease-duration coordinated-leadership-renew-deadline coordinated-leadership-retry-period
		etcd-compaction-interval etcd-count-metric-poll-period etcd-db-metric-poll-interval etcd-healthcheck-timeout etcd-readycheck-timeout
		kubelet-timeout livez-grace-period log-flush-frequency request-timeout storage-initialization-timeout
		shutdown-delay-duration shutdown-watch-termination-grace-period`

	ignoredNumbers = `
		apiserver-count default-watch-cache-size delete-collection-workers lease-reuse-duration-seconds
		audit-log-batch-buffer-size audit-log-batch-max-size audit-log-batch-throttle-burst audit-log-batch-throttle-qps
		audit-log-truncate-max-batch-size audit-log-truncate-max-event-size
		audit-webhook-batch-buffer-size audit-webhook-batch-max-size audit-webhook-batch-throttle-burst audit-webhook-batch-throttle-qps
		audit-webhook-truncate-max-batch-size audit-webhook-truncate-max-event-size
		goaway-chance http2-max-streams-per-connection max-connection-bytes-per-sec
		kubelet-port kubelet-read-only-port
		max-mutating-requests-inflight max-requests-inflight min-request-timeout`

	ignoredStrings = `
		advertise-address endpoint-reconciler-type external-hostname peer-advertise-ip peer-advertise-port peer-ca-file
		allow-metric-labels allow-metric-labels-manifest disabled-metrics show-hidden-metrics-for-version
		audit-log-mode audit-webhook-mode audit-webhook-version authentication-token-webhook-version authorization-webhook-version
		debug-socket-path log-json-info-buffer-size log-text-info-buffer-size logging-format vmodule
		encryption-provider-config min-compatibility-version storage-backend storage-media-type watch-cache-sizes
		etcd-cafile etcd-certfile etcd-keyfile etcd-prefix etcd-servers etcd-servers-overrides
		kubelet-certificate-authority kubelet-client-certificate kubelet-client-key kubelet-preferred-address-types
		oidc-signing-algs tls-cipher-suites tls-curve-preferences tls-min-version
		requestheader-allowed-names requestheader-extra-headers-prefix requestheader-group-headers
		requestheader-uid-headers requestheader-username-headers`
)

// ignoredGates are the feature gates that a suite may disable: they only tune kube-apiserver, or are disabled by default.
var ignoredGates = strings.Fields(`
	AllAlpha APIResponseCompression APIServerIdentity APIServerTracing APIServingWithRoutine BtreeWatchCache CBORServingAndStorage
	ConcurrentWatchObjectDecode ConsistentListFromCache ConsistentListFromCacheSkipTimeoutFallback ContextualLogging
	DetectCacheInconsistency EtcdRangeStream ListFromCacheSnapshot ResilientWatchCacheInitialization SeparateCacheWatchRPC
	SizeBasedListCostEstimate UnauthenticatedHTTP2DOSMitigation UnknownVersionInteroperabilityProxy
	WatchCacheInitializationPostStartHook WatchListCompression WebhookRoundTripLoadBalancing`)

func addIgnored(flags *pflag.FlagSet) {
	for name := range strings.FieldsSeq(ignoredBools) {
		flags.Bool(name, false, "")
	}
	for name := range strings.FieldsSeq(ignoredDurations) {
		flags.Duration(name, 0, "")
	}
	for name := range strings.FieldsSeq(ignoredNumbers) {
		flags.Float64(name, 0, "")
	}
	for name := range strings.FieldsSeq(ignoredStrings) {
		flags.String(name, "", "")
	}
	flags.IntP("v", "v", 0, "")
}
