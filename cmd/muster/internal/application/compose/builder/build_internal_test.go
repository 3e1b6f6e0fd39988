package builder

import (
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
)

func TestBuildArguments(t *testing.T) {
	p := &types.Project{
		Name: "shop", Services: types.Services{"base": {Name: "base"}},
		Secrets: types.Secrets{"npm": {Environment: "NPM_TOKEN"}, "ca": {File: "/ca.pem"}},
	}
	s := types.ServiceConfig{Name: "Web",
		Build: &types.BuildConfig{
			Context: "/src", Dockerfile: "prod/Dockerfile", Target: "run", Args: types.MappingWithEquals{"A": new(""), "UNSET": nil},
			AdditionalContexts: types.Mapping{"from": "service:base"},
			Secrets:            []types.ServiceSecretConfig{{Source: "npm"}, {Source: "ca", Target: "cert"}},
		}}
	want := "build --layers --tag=shop-web --file=/src/prod/Dockerfile --platform=linux/arm64 --target=run " +
		"--build-arg=A= --build-context=from=docker-image://shop-base --secret=id=npm,env=NPM_TOKEN --secret=id=cert,src=/ca.pem /src"
	if got := strings.Join(Buildah.buildArguments(p, s, "linux/arm64"), " "); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
