package dockercompat_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

func podSpec() *corev1.PodSpec {
	claim := func(name string, readOnly bool) corev1.Volume {
		source := &corev1.PersistentVolumeClaimVolumeSource{ReadOnly: readOnly}
		return corev1.Volume{Name: name, PersistentVolumeClaim: source}
	}
	host := corev1.Volume{Name: "host", HostPath: &corev1.HostPathVolumeSource{}}
	secret := corev1.Volume{Name: "key", Secret: &corev1.SecretVolumeSource{}}
	return &corev1.PodSpec{
		Volumes:        []corev1.Volume{claim("data", false), claim("fixed", true), host, secret},
		InitContainers: []corev1.Container{{Name: "init"}},
		Containers: []corev1.Container{
			{Name: "web", VolumeMounts: []corev1.VolumeMount{
				{Name: "data", MountPath: "/data/", ReadOnly: true}, {Name: "fixed", MountPath: "/fixed"},
				{Name: "host", MountPath: "/host"}, {Name: "template", MountPath: "/template"},
				{Name: "key", MountPath: "/key"}, {Name: "key", MountPath: "/key2"},
			}},
			{Name: "pinned", SecurityContext: &corev1.SecurityContext{RunAsUser: new(int64(5)), RunAsGroup: new(int64(6))}},
			{Name: "nonroot", SecurityContext: &corev1.SecurityContext{RunAsNonRoot: new(true)}},
		},
	}
}

// expect checks that errs is empty if want is, and otherwise one short error that contains want.
func expect(t *testing.T, input string, errs field.ErrorList, want string) {
	t.Helper()
	got := fmt.Sprint(errs)
	if (want == "" && len(errs) > 0) || (want != "" && (len(errs) != 1 || !strings.Contains(got, want))) || len(got) > 500 {
		t.Errorf("%.80s: got %.600s, want %q", input, got, want)
	}
}

func TestValidateOptions(t *testing.T) {
	for value, want := range map[string]string{
		`{"web":{"user":"www-data:33","groups":["audio","7"],"fillVolumes":["/data","/template"],"healthcheck":{}}}`: "",
		`{"web":{"ulimits":{"memlock":{"soft":-1,"hard":-1},"core":{"soft":0,"hard":-1}}}}`:                          "",
		`{"pinned":{"user":"5:6"},"nonroot":{"user":"app"},"init":{"user":"root"}}`:                                  "",

		``:                                     "must be a JSON object",
		`{} {}`:                                "text follows",
		strings.Repeat(" ", 40_000) + `{}`:     "exceeds 32 KiB",
		`{"web":{"users":"a"}}`:                `unknown field "users"`,
		`{"db":{}}`:                            "no container with this name",
		`{"web":{"user":"a:b:c"}}`:             "must be USER or USER:GROUP",
		`{"web":{"user":"4294967296"}}`:        "must be USER or USER:GROUP",
		`{"web":{"groups":["-1"]}}`:            "groups[0]",
		`{"pinned":{"user":"root"}}`:           "conflicts with runAsUser 5",
		`{"pinned":{"user":"5:0"}}`:            "conflicts with runAsGroup 6",
		`{"nonroot":{"user":"+00"}}`:           "conflicts with runAsNonRoot",
		`{"web":{"ulimits":{"files":{}}}}`:     `"nofile"`,
		`{"web":{"fillVolumes":["/missing"]}}`: "must be the mountPath",
		`{"web":{"fillVolumes":["/host"]}}`:    "only persistentVolumeClaim",
		`{"web":{"fillVolumes":["/fixed"]}}`:   "set readOnly on the volumeMount",
		`{"web":{"fileOwners":{"/key":"5:6"},"clearEntrypoint":true}}`: "",
		`{"web":{"fileOwners":{"/key":"app:6"}}}`:                      "must be UID:GID",
		`{"web":{"fileOwners":{"/host":"5:6"}}}`:                       "secret, configMap or projected",
		`{"web":{"fileOwners":{"/key":"5:6","/key2":"7:6"}}}`:          "another owner",
		`{"init":{"healthcheck":{}}}`:                                  "init containers",

		`{"web":{"ulimits":{"nofile":{"soft":-1,"hard":9}}}}`: "must not exceed the hard limit 9",
		`{"web":{"ulimits":{"nofile":{"soft":-2,"hard":9}}}}`: "must not be negative",
		`{"web":{"healthcheck":{"interval":"-1s"}}}`:          "at least 1ms",
		`{"web":{"healthcheck":{"retries":-1}}}`:              "must not be negative",
	} {
		expect(t, value, dockercompat.ValidatePod(map[string]string{dockercompat.ContainerOptions: value}, podSpec(), nil), want)
	}
	strict := podSpec()
	strict.SecurityContext = &corev1.PodSecurityContext{SupplementalGroupsPolicy: new(corev1.SupplementalGroupsPolicyStrict)}
	groups := map[string]string{dockercompat.ContainerOptions: `{"web":{"groups":["0"]}}`}
	expect(t, "Strict", dockercompat.ValidatePod(groups, strict, nil), "supplementalGroupsPolicy Strict")
}

func TestValidateService(t *testing.T) {
	for _, tc := range []struct{ key, value, clusterIP, want string }{
		{dockercompat.DNSAliases, "my_db, DB.local", "", ""},
		{dockercompat.DNSAliases, "a..b", "", "single dots"},
		{dockercompat.DNSAliases, "a\n10.0.0.1 b", "", "must consist of"},
		{dockercompat.DNSAliases, strings.Repeat("a", 64), "", "at most 63"},
		{dockercompat.DNSAliases, strings.Repeat("a,", 100) + "a", "", "at most 100"},
		{dockercompat.NotReadyFallback, "yes", "", `"true", "false"`},
		{dockercompat.AllPorts, "true", "", ""},
		{dockercompat.AllPorts, "true", "None", "requires a cluster IP"},
	} {
		service := &corev1.Service{Spec: corev1.ServiceSpec{ClusterIP: tc.clusterIP}}
		service.Annotations = map[string]string{tc.key: tc.value}
		expect(t, tc.value, dockercompat.ValidateService(service), tc.want)
	}
}

func TestNamesOmitsInvalidNames(t *testing.T) {
	got := dockercompat.Names(map[string]string{dockercompat.DNSAliases: "My_DB, a b,,my_db,x.y"}, dockercompat.DNSAliases)
	if want := []string{"my_db", "x.y"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestOptionsRoundTrip(t *testing.T) {
	check := &dockercompat.Healthcheck{Interval: metav1.Duration{Duration: 1500 * time.Millisecond}}
	want := map[string]dockercompat.Options{"web": {User: "app", Healthcheck: check}}
	got, err := dockercompat.DecodeOptions(map[string]string{dockercompat.ContainerOptions: dockercompat.EncodeOptions(want)})
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestPrivilegedUlimits(t *testing.T) {
	options := dockercompat.Options{Ulimits: map[string]dockercompat.Ulimit{
		"nofile": {Hard: -1}, "nproc": {Hard: 65535}, "nice": {}, "memlock": {Hard: -1}, "rtprio": {Hard: 1},
	}}
	if got, want := options.PrivilegedUlimits(), []string{"memlock above 8388608", "rtprio above 0"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
