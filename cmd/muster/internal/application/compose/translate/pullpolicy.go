package translate

import (
	"cmp"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
)

// PullInterval returns how often a service's tag is checked for a new image, or 0 if the service follows no tag.
func PullInterval(s types.ServiceConfig) (time.Duration, error) {
	if s.Image == "" || strings.Contains(s.Image, "@") {
		return 0, nil
	}
	if s.PullPolicy == types.PullPolicyRefresh {
		s.PullPolicy = "every_" + cmp.Or(s.PullRefreshAfter, "1d")
	}
	policy, interval, err := s.GetPullPolicy()
	if policy == types.PullPolicyRefresh {
		interval = max(interval, minPullInterval)
	}
	return interval, err
}

// minPullInterval limits the pods that the checks create.
const minPullInterval = 5 * time.Second

// checkImageSources reports the settings that only `up` or only a Git source can honour.
func (t *translator) checkImageSources() {
	for _, s := range t.active {
		interval, err := PullInterval(s.ServiceConfig)
		switch {
		case err != nil:
			t.reject(s.at.At("pull_refresh_after"), "the pull interval is invalid; write a duration such as 12h or 1d")
		case interval > 0 && !t.project.FromGit():
			t.warn(s.at.At("pull_policy"), "pull_policy %s updates the image regularly only if you deploy with `muster git add`; "+
				"to update it now, run `muster compose up --pull always`", s.PullPolicy)
		}
		if s.PullRefreshAfter != "" && s.PullPolicy != types.PullPolicyRefresh {
			t.warn(s.at.At("pull_refresh_after"), "pull_refresh_after has no effect; add pull_policy: refresh")
		}
		if s.Build != nil && t.project.InRepository() {
			t.checkBuild(s)
		}
	}
}

// checkBuild accepts a build section only if the service asks for a pull. Otherwise anyone could own the image's name in a
// public registry, and a commit of new code would seem to be deployed.
func (t *translator) checkBuild(s *service) {
	deployer := t.project.Wording("a Git source", "the dashboard")
	if s.Image == "" || s.PullPolicy == "" || s.PullPolicy == types.PullPolicyBuild {
		t.reject(s.at.At("build"), "%s does not build images; build and push the image in CI, name it in image, "+
			"and remove build or set pull_policy: missing", deployer)
		return
	}
	t.warn(s.at.At("build"), "build has no effect in %s, which pulls %s", deployer, s.Image)
}
