package translate

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/project"
)

var swarmTemplate = pattern(`\{\{[^}]*\.(Service|Node|Task)\.`)

// addVariables puts the environment in Secrets, where $ has no meaning. A name that is not a valid key of a Secret,
// such as list[0], is in the pod's spec and refers to a second Secret.
func (c *container) addVariables() {
	c.docker.NoServiceVariables = true
	plain := map[string][]byte{}
	others := map[string][]byte{}
	var renamed []string
	for _, name := range sortedKeys(c.variables) {
		if swarmTemplate().MatchString(c.variables[name]) {
			c.warn(c.at.At("environment", name), "the Swarm template in %s is not expanded, as in Docker Compose", name)
		}
		switch {
		case len(validation.IsRelaxedEnvVarName(name)) > 0:
			c.reject(c.at.At("environment", name), "the name of the variable %q is empty or not printable ASCII; rename the variable", name)
		case len(validation.IsConfigMapKey(name)) == 0:
			plain[name] = []byte(c.variables[name])
		default:
			others[strconv.Itoa(len(renamed))] = []byte(c.variables[name])
			renamed = append(renamed, name)
		}
	}
	store := func(data map[string][]byte) corev1.LocalObjectReference {
		return corev1.LocalObjectReference{Name: c.addSecret(c.at.At("environment"), c.pod, c.Name+"-env", data)}
	}
	if len(plain) > 0 {
		c.EnvFrom = []corev1.EnvFromSource{{SecretRef: &corev1.SecretEnvSource{LocalObjectReference: store(plain)}}}
	}
	for i, name := range renamed {
		key := &corev1.SecretKeySelector{LocalObjectReference: store(others), Key: strconv.Itoa(i)}
		c.Env = append(c.Env, corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: key}})
	}
}

// secret is a variable that seems to have a password or a key. Its name is the one in the container.
type secret struct{ name, value string }

var (
	secretName      = pattern(`(?i)^\w*(pass(word|wd|phrase)?|secret|token|credentials?|(\b|_|api)key|_pwd?)(_\w*)?$`)
	urlWithPassword = pattern(`://[^/@\s]*:[^/@\s]+@`)
)

// IsSecret reports whether a variable seems to have a password or a key.
func IsSecret(name, value string) bool {
	isSetting := len(value) < 5 || value == "false" || strings.HasSuffix(name, "_FILE")
	return !isSetting && (secretName().MatchString(name) || urlWithPassword().MatchString(value))
}

// secretsIn returns the secrets that are interpolated into a setting, the longest first.
func (t *translator) secretsIn(at project.Path) (secrets []secret) {
	variables := t.project.Variables(at)
	for _, name := range sortedKeys(variables) {
		value := variables[name]
		if IsSecret(name, value) || t.project.WasEncrypted(value) {
			secrets = append(secrets, secret{"COMPOSE_" + name, value})
		}
	}
	slices.SortStableFunc(secrets, func(a, b secret) int { return cmp.Compare(len(b.value), len(a.value)) })
	return secrets
}

// hasSecret reports whether a secret was interpolated into text, which is a part of a setting.
func (t *translator) hasSecret(at project.Path, text string) bool {
	return slices.ContainsFunc(t.secretsIn(at), func(s secret) bool { return strings.Contains(text, s.value) })
}

// escape returns the words that Kubernetes expands to the command in a key. Each secret becomes a reference to a
// variable, so that it is not in the pod's spec.
func (c *container) escape(command []string, key ...string) (words []string) {
	var pairs []string
	for _, s := range c.secretsIn(c.at.At(key...)) {
		if slices.ContainsFunc(command, func(word string) bool { return strings.Contains(word, s.value) }) {
			pairs = append(pairs, s.value, "$("+s.name+")")
			c.variables[s.name] = s.value
		}
	}
	replacer := strings.NewReplacer(append(pairs, "$", "$$")...)
	for _, word := range command {
		words = append(words, replacer.Replace(word))
	}
	return words
}
