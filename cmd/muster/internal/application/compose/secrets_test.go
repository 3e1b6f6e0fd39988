package compose_test

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/sdk"
)

func (c *cluster) variablesSecret() string {
	return list[*appsv1.Deployment](c.Context(), c)[0].Spec.Template.Spec.Containers[0].EnvFrom[0].SecretRef.Name
}

func TestSecretNameConfirmsNoGuess(t *testing.T) {
	var seen []string
	for _, password := range []string{"summer", "winter"} {
		simulate(t, func(c *cluster) {
			c.must(c.stack("wiki").up(strings.Replace(database, "summer", password, 1)))
			seen = append(seen, c.variablesSecret())
		})
	}
	if seen[0] != seen[1] {
		t.Errorf("the name depends on the password: %v", seen)
	}
}

func TestSecretNameFollowsContent(t *testing.T) {
	simulate(t, func(c *cluster) {
		wiki := c.stack("wiki")
		c.must(wiki.up(database))
		c.expect("+db")
		changed := strings.Replace(database, "summer", "winter", 1)
		var reviewed []string
		review := *wiki.load(changed)
		plain := review.Translate
		review.Translate = func(o translate.Options) (*translate.Plan, error) {
			plan, err := plain(o)
			reviewed = []string{plan.Objects[0].GetName()}
			return plan, err
		}
		_, err := wiki.client().Up(c.Context(), review, compose.UpOptions{DryRun: true})
		c.must(err)
		c.must(wiki.up(changed))
		c.expect("+db -db")
		name := c.variablesSecret()
		c.equal(reviewed, name)

		c.must(sdk.Delete[*corev1.Secret](c.Context(), c.api, namespace, name, sdk.DeleteOptions{}))
		c.must(wiki.up(changed))
		c.expect("")
		_, err = sdk.Get[*corev1.Secret](c.Context(), c.api, namespace, name)
		c.must(err)
	})
}

func TestSecretsWithDigestsKeepTheirNames(t *testing.T) {
	const equalFiles = `
services: {db: {image: runs, environment: {PASSWORD: summer}, configs: [{source: c, target: /a_b}, {source: c, target: /a.b}]}}
configs: {c: {content: x}}`
	simulate(t, func(c *cluster) {
		wiki := c.stack("wiki")
		c.must(wiki.up(equalFiles))
		c.must(wiki.up(equalFiles))
		c.expect("+db")

		older := *wiki.load(equalFiles)
		current := older.Translate
		older.Translate = func(o translate.Options) (*translate.Plan, error) {
			o.Secrets = nil
			return current(o)
		}
		c.must(errorOf(wiki.client().Up(c.Context(), older, compose.UpOptions{Wait: true})))
		c.expect("+db -db")
		c.must(wiki.up(equalFiles))
		c.expect("")
	})
}
