package podspec_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/services/apiserver/internal/registry/podspec"
)

// notSupported is what is said of a field that Kubernetes has and Muster does not honour.
const notSupported = ": Forbidden: not supported by this version of Muster"

// refusal is a pod's spec without its containers, and the errors that it gets, a line each.
type refusal struct{ spec, want string }

// decode reads a pod's spec, which gets a container unless it has some, and its defaults.
func decode(t *testing.T, spec string) *corev1.Pod {
	t.Helper()
	pod := &corev1.Pod{}
	if err := yaml.UnmarshalStrict([]byte(spec), &pod.Spec); err != nil {
		t.Fatalf("decode %s: %v", spec, err)
	}
	if len(pod.Spec.Containers) == 0 {
		pod.Spec.Containers = []corev1.Container{{Name: "a", Image: "a"}}
	}
	podspec.DefaultPod(pod)
	podspec.DefaultResources(pod)
	return pod
}

func check(t *testing.T, refusals map[string]refusal) {
	t.Helper()
	for name, tc := range refusals {
		t.Run(name, func(t *testing.T) {
			var got []string
			for _, err := range podspec.ValidatePod(decode(t, tc.spec)) {
				got = append(got, err.Error())
			}
			if all := strings.Join(got, "\n"); all != tc.want {
				t.Errorf("got\n%s\nwant\n%s", all, tc.want)
			}
		})
	}
}

func TestSchedulingGates(t *testing.T) {
	check(t, map[string]refusal{
		"two":       {"schedulingGates: [{name: example.com/quota}, {name: other}]", ""},
		"nameless":  {"schedulingGates: [{name: a}, {name: a b}]", "spec.schedulingGates[1]: Invalid value: \"a b\": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')"},
		"twice":     {"schedulingGates: [{name: a}, {name: a}]", `spec.schedulingGates[1]: Duplicate value: "a"`},
		"on a node": {"{nodeName: n, schedulingGates: [{name: a}]}", "spec.nodeName: Forbidden: cannot be set until all schedulingGates have been cleared"},
	})
}

func TestSysctls(t *testing.T) {
	check(t, map[string]refusal{
		"safe":                    {"securityContext: {sysctls: [{name: kernel/shm_rmid_forced, value: '1'}]}", ""},
		"for the node to allow":   {"securityContext: {sysctls: [{name: net.core.somaxconn, value: '1024'}, {name: kernel.msgmax, value: '1'}]}", ""},
		"of users":                {"securityContext: {sysctls: [{name: user.max_user_namespaces, value: '1'}]}", `spec.securityContext.sysctls[0].name: Forbidden: forbidden sysctl: "user.max_user_namespaces" is not namespaced; set it on the nodes`},
		"the machine's":           {"securityContext: {sysctls: [{name: vm.max_map_count, value: '1'}]}", `spec.securityContext.sysctls[0].name: Forbidden: forbidden sysctl: "vm.max_map_count" is not namespaced; set it on the nodes`},
		"twice":                   {"securityContext: {sysctls: [{name: kernel.sem, value: '1'}, {name: kernel.sem, value: '1'}]}", `spec.securityContext.sysctls[1].name: Duplicate value: "kernel.sem"`},
		"with the host's network": {"{hostNetwork: true, securityContext: {sysctls: [{name: net.core.somaxconn, value: '1'}]}}", `spec.securityContext.sysctls[0].name: Invalid value: "net.core.somaxconn": may not be specified when 'hostNetwork' is true`},
		"with the host's IPC":     {"{hostIPC: true, securityContext: {sysctls: [{name: kernel.sem, value: '1'}]}}", `spec.securityContext.sysctls[0].name: Invalid value: "kernel.sem": may not be specified when 'hostIPC' is true`},
	})
}

func TestProcMount(t *testing.T) {
	const shown = `containers: [{name: a, image: a, securityContext: {procMount: Unmasked}}]`
	check(t, map[string]refusal{
		"own users":      {"{hostUsers: false, " + shown + "}", ""},
		"the machine's":  {"{" + shown + "}", "spec.containers[0].securityContext.procMount: Invalid value: \"Unmasked\": `hostUsers` must be false to use `Unmasked`"},
		"misspelt value": {"containers: [{name: a, image: a, securityContext: {procMount: unmasked}}]", `spec.containers[0].securityContext.procMount: Unsupported value: "unmasked": supported values: "Default", "Unmasked"`},
	})
}

func TestPodResources(t *testing.T) {
	check(t, map[string]refusal{
		"shared":                  {"{resources: {limits: {cpu: 2, memory: 1Gi}}, containers: [{name: a, image: a}, {name: b, image: b, resources: {requests: {cpu: 1}, limits: {cpu: 2}}}]}", ""},
		"more huge pages":         {"{resources: {limits: {cpu: 1, hugepages-2Mi: 10Mi}}, containers: [{name: a, image: a, resources: {limits: {cpu: 1, hugepages-2Mi: 4Mi}}}]}", ""},
		"of another kind":         {"resources: {requests: {ephemeral-storage: 1Gi}}", `spec.resources.requests[ephemeral-storage]: Unsupported value: "ephemeral-storage": supported values: "cpu", "hugepages-", "memory"`},
		"more than allowed":       {"resources: {requests: {cpu: 2}, limits: {cpu: 1}}", "spec.resources.requests: Invalid value: \"2\": must be less than or equal to cpu limit of 1"},
		"too little for all":      {"{resources: {requests: {cpu: 1}}, containers: [{name: a, image: a, resources: {requests: {cpu: 750m}}}, {name: b, image: b, resources: {requests: {cpu: 500m}}}]}", `spec.resources.requests[cpu]: Invalid value: "1": must be greater than or equal to aggregate container requests of 1250m`},
		"less than one container": {"{resources: {limits: {memory: 1Gi}, requests: {memory: 1Gi}}, containers: [{name: a, image: a, resources: {requests: {memory: 1Mi}, limits: {memory: 2Gi}}}]}", `spec.resources.containers[0][memory].limits: Invalid value: "2Gi": must be less than or equal to pod limits of 1Gi`},
	})
}

func TestDefaultPodResources(t *testing.T) {
	for name, tc := range map[string]struct{ spec, cpu, memory string }{
		"by the containers, then by the limits": {"{resources: {limits: {cpu: 2, memory: 1Gi}}, containers: [{name: a, image: a, resources: {requests: {cpu: 250m}}}, {name: b, image: b, resources: {requests: {cpu: 250m}}}]}", "500m", "1Gi"},
		"as they are":                           {"{resources: {limits: {cpu: 2}, requests: {cpu: 1}}, containers: [{name: a, image: a, resources: {requests: {memory: 1Mi}}}]}", "1", "1Mi"},
		"also without limits":                   {"{resources: {requests: {cpu: 1}}, containers: [{name: a, image: a, resources: {requests: {memory: 1Mi}}}]}", "1", "1Mi"},
	} {
		if r := decode(t, tc.spec).Spec.Resources.Requests; r.Cpu().String() != tc.cpu || r.Memory().String() != tc.memory {
			t.Errorf("%s: asks for %s and %s, want %s and %s", name, r.Cpu(), r.Memory(), tc.cpu, tc.memory)
		}
	}
}

func TestDefaultPodLimits(t *testing.T) {
	const first = "{name: a, image: a, resources: {limits: {cpu: 1, memory: 1Gi}}}"
	for second, want := range map[string]string{"{cpu: 1, memory: 1Gi}": "3 2Gi", "{cpu: 4}, requests: {cpu: 1}": "5 0", "{}": "0 0"} {
		r := decode(t, "{resources: {requests: {cpu: 3}}, containers: ["+first+", {name: b, image: b, resources: {limits: "+second+"}}]}").Spec.Resources
		if got := r.Limits.Cpu().String() + " " + r.Limits.Memory().String(); got != want {
			t.Errorf("second container %s: pod limits %s, want %s", second, got, want)
		}
	}
}

func TestCertificatesInVolumes(t *testing.T) {
	const at, source = "spec.volumes[0].projected", "spec.volumes[0].projected.sources[0]."
	in := func(sources string) string {
		return "volumes: [{name: a, projected: {sources: [" + sources + "]}}]"
	}
	check(t, map[string]refusal{
		"a bundle":                  {in("{clusterTrustBundle: {name: roots, optional: true, path: ca.pem}}"), ""},
		"a signer's bundle":         {in("{clusterTrustBundle: {name: 'example.com:s:live', path: ca.pem}}"), ""},
		"all of a signer":           {in("{clusterTrustBundle: {signerName: example.com/s, labelSelector: {}, path: ca.pem}}"), ""},
		"none":                      {in("{clusterTrustBundle: {path: ca.pem}}"), source + "clusterTrustBundle: Required value: either name or signerName must be specified"},
		"nowhere":                   {in("{clusterTrustBundle: {name: roots}}"), source + "clusterTrustBundle.path: Required value"},
		"a name and labels":         {in("{clusterTrustBundle: {name: roots, labelSelector: {}, path: ca.pem}}"), source + "clusterTrustBundle.labelSelector: Invalid value: {}: labelSelector must be unset if name is specified"},
		"a bundle's owner":          {in("{clusterTrustBundle: {name: roots, path: ca.pem, user: 5}}"), source + "clusterTrustBundle.user" + notSupported},
		"a certificate":             {in("{podCertificate: {signerName: example.com/s, keyType: ED25519, keyPath: k, certificateChainPath: c, maxExpirationSeconds: 3600, userAnnotations: {example.com/a: b}}}"), ""},
		"a certificate of no kind":  {in("{podCertificate: {signerName: example.com/s, keyType: DSA, credentialBundlePath: b}}"), source + `podCertificate.keyType: Unsupported value: "DSA": supported values: "RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519"`},
		"a certificate nowhere":     {in("{podCertificate: {signerName: example.com/s, keyType: RSA3072}}"), source + "podCertificate: Required value: specify at least one of credentialBundlePath, keyPath, and certificateChainPath"},
		"a short life":              {in("{podCertificate: {signerName: example.com/s, keyType: RSA3072, keyPath: k, maxExpirationSeconds: 3599}}"), source + "podCertificate.maxExpirationSeconds: Invalid value: 3599: if provided, maxExpirationSeconds must be >= 3600"},
		"a long life":               {in("{podCertificate: {signerName: example.com/s, keyType: RSA3072, keyPath: k, maxExpirationSeconds: 7862401}}"), source + "podCertificate.maxExpirationSeconds: Invalid value: 7862401: if provided, maxExpirationSeconds must be <= 7862400"},
		"a long life at Kubernetes": {in("{podCertificate: {signerName: kubernetes.io/s, keyType: RSA3072, keyPath: k, maxExpirationSeconds: 86401}}"), source + "podCertificate.maxExpirationSeconds: Invalid value: 86401: if provided, maxExpirationSeconds must be <= 86400"},
		"a note without a domain":   {in("{podCertificate: {signerName: example.com/s, keyType: RSA3072, keyPath: k, userAnnotations: {a: b}}}"), source + `podCertificate.userAnnotations: Invalid value: "a": must be a domain-prefixed key (such as "acme.io/foo")`},
		"two at one place":          {in("{configMap: {name: c, items: [{key: a, path: ca.pem}]}}, {clusterTrustBundle: {name: roots, path: ca.pem}}"), at + `: Invalid value: "ca.pem": conflicting duplicate paths`},
		"two others at one place":   {in("{configMap: {name: c, items: [{key: a, path: f}]}}, {secret: {name: c, items: [{key: a, path: f}]}}"), ""},
	})
}

func TestUserNamespaces(t *testing.T) {
	check(t, map[string]refusal{
		"alone":                 {"hostUsers: false", ""},
		"on the host's network": {"{hostUsers: false, hostNetwork: true}", "spec.hostNetwork: Forbidden: when `hostUsers` is false"},
		"with shared processes": {"{hostUsers: false, shareProcessNamespace: true}", ""},
	})
}

func TestNodeSelectorTermsAreBounded(t *testing.T) {
	for expressions, want := range map[int]int{256: 0, 257: 2} {
		term := "{matchExpressions: [" + strings.Repeat("{key: a, operator: Exists},", expressions) + "]}"
		pod := decode(t, `affinity: {nodeAffinity: {
  requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [`+term+`]},
  preferredDuringSchedulingIgnoredDuringExecution: [{weight: 1, preference: `+term+`}]}}`)
		if errs := podspec.ValidateRatcheted(&pod.Spec, nil); len(errs) != want {
			t.Errorf("%d expressions: got %v, want %d errors", expressions, errs, want)
		}
	}
}

func TestContainersAreBounded(t *testing.T) {
	for containers, want := range map[int]int{499: 0, 500: 1} {
		spec := corev1.PodSpec{InitContainers: make([]corev1.Container, 1), Containers: make([]corev1.Container, containers)}
		if errs := podspec.ValidateRatcheted(&spec, nil); len(errs) != want {
			t.Errorf("%d containers and an init container: got %v, want %d errors", containers, errs, want)
		}
	}
}
