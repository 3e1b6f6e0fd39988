// Package inherit passes a machine's labels, taints and configuration on to the machine that replaces it.
package inherit

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/machine/ssh"
	"github.com/musterhq/muster/internal/text/shell"
	"github.com/musterhq/muster/internal/userfile"
	"github.com/musterhq/muster/sdk"
)

const (
	configFile      = "/etc/muster/muster.yaml"
	environmentFile = "/etc/muster/environment"
	// maxFileKiB keeps an encoded file within the limit of a session's query.
	maxFileKiB = 512
)

// Traits are what a machine passes on.
type Traits struct {
	Labels map[string]string `json:"labels,omitempty"`
	Taints []corev1.Taint    `json:"taints,omitempty"`

	// settings have YAML values on one line. files maps the paths in settings to their contents.
	settings map[string]string
	files    map[string][]byte
	// skipped has the paths in settings that are not regular files.
	skipped []string
}

// Of returns the labels and taints that an administrator has given a node, which may be nil.
func Of(node *corev1.Node) (t Traits) {
	if node == nil {
		return t
	}
	t.Labels = maps.Clone(node.Labels)
	maps.DeleteFunc(t.Labels, func(key, _ string) bool {
		return slices.Contains([]string{corev1.LabelHostname, corev1.LabelArchStable, corev1.LabelOSStable, corev1.LabelInstanceTypeStable}, key)
	})
	for _, taint := range node.Spec.Taints {
		prefix, _, _ := strings.Cut(taint.Key, "/")
		if !slices.Contains([]string{"node.kubernetes.io", "node.cloudprovider.kubernetes.io", "muster.io"}, prefix) {
			t.Taints = append(t.Taints, taint)
		}
	}
	return t
}

// Apply adds the labels and taints whose keys a node does not have.
func (t Traits) Apply(ctx context.Context, client *sdk.Client, name string) error {
	for {
		node, err := sdk.Get[*corev1.Node](ctx, client, "", name)
		if err != nil {
			return fmt.Errorf("copy the labels and taints: %w", err)
		}
		labels := map[string]string{}
		maps.Copy(labels, t.Labels)
		maps.Copy(labels, node.Labels)
		node.Labels = labels
		for _, taint := range t.Taints {
			if !slices.ContainsFunc(node.Spec.Taints, func(own corev1.Taint) bool { return own.MatchTaint(&taint) }) {
				node.Spec.Taints = append(node.Spec.Taints, taint)
			}
		}
		if _, err := sdk.Update(ctx, client, node); !apierrors.IsConflict(err) {
			return err
		}
	}
}

// Settings returns the keys for the new machine's configuration file.
func (t Traits) Settings() map[string]string {
	settings := map[string]string{}
	maps.Copy(settings, t.settings)
	var taints []string
	for _, taint := range t.Taints {
		taints = append(taints, taint.ToString())
	}
	if len(taints) > 0 { // No pod may arrive before the taints.
		settings["register-with-taints"] = strings.Join(taints, ",")
	}
	return settings
}

// ReadConfiguration reads a machine's configuration file, and the files that it names.
func (t *Traits) ReadConfiguration(ctx context.Context, session *ssh.Session) error {
	content, _, err := readFile(ctx, session, configFile)
	if err != nil {
		return err
	}
	var paths []string
	t.settings, paths, err = parse(content)
	if err != nil {
		return fmt.Errorf("read %s: %w", configFile, err)
	}
	t.files = map[string][]byte{}
	for _, file := range append(paths, environmentFile) {
		content, exists, err := readFile(ctx, session, file)
		if err != nil {
			return err
		}
		if exists {
			t.files[file] = content
		} else if file != environmentFile {
			t.skipped = append(t.skipped, file)
		}
	}
	return nil
}

// isOwn reports whether a key describes only one machine. The Node has the current taints.
func isOwn(key string) bool {
	return slices.Contains([]string{
		"name", "advertise-address", "node-ip", "external-ip", "provider-id", "join", "join-file", "server-address", "register-with-taints",
	}, key)
}

// namesInput reports whether a key names a file or a directory that the service reads.
func namesInput(key string) bool {
	hasSuffix := func(suffix string) bool { return strings.HasSuffix(key, suffix) }
	return key != "data-dir" && slices.ContainsFunc([]string{"-file", "-config", "-secrets", "-dir", "manifests"}, hasSuffix)
}

func parse(content []byte) (settings map[string]string, paths []string, err error) {
	var document yaml.Node
	if err := yaml.Unmarshal(userfile.Text(content), &document); err != nil || len(document.Content) == 0 {
		return nil, nil, err
	}
	settings = map[string]string{}
	for pair := range slices.Chunk(document.Content[0].Content, 2) {
		key, value := pair[0].Value, pair[len(pair)-1]
		if isOwn(key) {
			continue
		}
		settings[key] = oneLine(value)
		for _, item := range append(value.Content, value) {
			if namesInput(key) && path.IsAbs(item.Value) {
				paths = append(paths, item.Value)
			}
		}
	}
	return settings, paths, nil
}

// oneLine returns a value in YAML's flow style.
func oneLine(value *yaml.Node) string {
	var items []string
	for _, item := range value.Content {
		items = append(items, quoted(item.Value))
	}
	switch {
	case value.Kind == yaml.AliasNode:
		return oneLine(value.Alias)
	case value.Kind == yaml.SequenceNode:
		return "[" + strings.Join(items, ", ") + "]"
	case value.Kind == yaml.MappingNode:
		var pairs []string
		for pair := range slices.Chunk(items, 2) {
			pairs = append(pairs, strings.Join(pair, ": "))
		}
		return "{" + strings.Join(pairs, ", ") + "}"
	case value.Style == 0 && value.Value != "" && !strings.Contains(value.Value, "\n"):
		return value.Value
	}
	return quoted(value.Value)
}

func quoted(text string) string {
	out, _ := json.Marshal(text) // A string can always be encoded.
	return string(out)
}

func readFile(ctx context.Context, session *ssh.Session, file string) (content []byte, exists bool, err error) {
	script := fmt.Sprintf(`file=%s; [ -f "$file" ] || exit 0
[ "$(wc -c <"$file")" -le %d ] || { echo 'the file is too large to copy' >&2; exit 1; }
printf :; base64 <"$file"`, shell.Quote(file), maxFileKiB<<10)
	out, err := session.Query(ctx, script)
	encoded, exists := strings.CutPrefix(string(out), ":")
	if err == nil {
		content, err = base64.StdEncoding.DecodeString(encoded)
	}
	if err != nil {
		return nil, false, fmt.Errorf("read %s: %w", file, err)
	}
	return content, exists, nil
}

// DescribeFiles says which paths WriteFiles copies.
func (t Traits) DescribeFiles() (sentences []string) {
	for _, file := range slices.Sorted(maps.Keys(t.files)) {
		sentences = append(sentences, file+" is copied, unless the new machine has that file.")
	}
	for _, skipped := range t.skipped {
		sentences = append(sentences, "Warning: "+skipped+" is not copied, because it is not a regular file. Create it on the new machine first.")
	}
	return sentences
}

// WriteFiles creates the files that a machine lacks. Only root can read them, because they may contain secrets.
func (t Traits) WriteFiles(ctx context.Context, session *ssh.Session) error {
	for file, content := range t.files {
		script := fmt.Sprintf(`file=%s; [ ! -e "$file" ] || exit 0
mkdir -p "${file%%/*}/" && umask 077 && printf %%s %s | base64 -d >"$file.new" && mv "$file.new" "$file"`,
			shell.Quote(file), shell.Quote(base64.StdEncoding.EncodeToString(content)))
		if _, err := session.Query(ctx, script); err != nil {
			return fmt.Errorf("copy %s: %w", file, err)
		}
	}
	return nil
}
