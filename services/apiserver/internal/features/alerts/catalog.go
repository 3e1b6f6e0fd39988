package alerts

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/rules"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// rulesLabel marks the objects whose rules are evaluated. Those without it may be meant for a Prometheus.
const rulesLabel = "muster.io/alert-rules"

// ruleResources hold rules. The second is served only if its CRD has been installed.
var ruleResources = []string{"configmaps", "prometheusrules.monitoring.coreos.com"}

var errTooManyRules = fmt.Errorf("the namespace exceeds the limit of %d alerting rules", rules.MaxRules)

// ruleFile is the rules of one object, or the reason why it has none.
type ruleFile struct {
	source rules.Source
	rules  []rules.Rule
	err    error
	// excess is the number of rules that were dropped because the namespace has no capacity for them.
	excess int
}

func (f ruleFile) id() string { return alert.ID(f.source.Resource, f.source.Namespace, f.source.Name) }

// catalog caches the parsed rules. It decodes only the objects that have changed, and keeps no other object alive.
type catalog struct {
	mu sync.Mutex
	// scanned has, by resource, the revision at which files was last updated.
	scanned map[string]uint64
	files   map[state.Key]ruleFile
}

// allRules returns the built-in rules and those in this server's state.
func (s *Service) allRules() (files []ruleFile) {
	if s.config.BuiltInRules {
		files = append(files, ruleFile{rules: rules.BuiltIn()})
	}
	c := &s.catalog
	c.mu.Lock()
	defer c.mu.Unlock()
	view := s.config.Replica.Store().View() // Under the lock, it is never older than the last one.
	scanned, found, counts := map[string]uint64{}, map[state.Key]ruleFile{}, map[string]int{}
	for _, resource := range ruleResources {
		kind, served := s.config.Objects.Kinds().ByStoreResource(resource)
		if !served {
			continue
		}
		scanned[resource] = view.Revision()
		since := c.scanned[resource]
		for e := range view.List(resource, "") {
			file, ok := c.files[e.Key.Plain()]
			free := rules.MaxRules - counts[e.Key.Namespace]
			fitsAgain := file.excess > 0 && file.excess <= free
			if e.ModRevision > since || fitsAgain {
				file, ok = readRules(kind, e)
			}
			if !ok {
				continue
			}
			// Concurrent writes can pass admission together, and with YAML aliases, rules take far more memory than their text.
			if len(file.rules) > free {
				file = ruleFile{source: file.source, err: errTooManyRules, excess: len(file.rules)}
			}
			found[state.Key{Resource: resource, Namespace: file.source.Namespace, Name: file.source.Name}] = file
			files = append(files, file)
			counts[e.Key.Namespace] += len(file.rules)
		}
	}
	c.scanned, c.files = scanned, found
	return files
}

func readRules(kind *registry.Kind, e *state.Entry) (ruleFile, bool) {
	if !bytes.Contains(e.Value(), []byte(rulesLabel)) {
		return ruleFile{}, false
	}
	obj, err := objects.DecodeEntry(kind, e)
	if err != nil || !hasRules(obj) {
		return ruleFile{}, false
	}
	return parseRules(kind, obj), true
}

func hasRules(obj registry.Object) bool {
	value, labelled := obj.GetLabels()[rulesLabel]
	return labelled && value != "false"
}

func parseRules(kind *registry.Kind, obj registry.Object) ruleFile {
	source := rules.Source{Resource: kind.StoreResource(), Kind: kind.GVK.Kind, Namespace: obj.GetNamespace(), Name: obj.GetName()}
	texts, err := ruleTexts(obj)
	if err != nil {
		return ruleFile{source: source, err: err}
	}
	var all []rules.Rule
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		parsed, err := rules.Parse(source, name, texts[name])
		if err != nil {
			return ruleFile{source: source, err: fmt.Errorf("%s: %s", name, alert.Line(err.Error(), maxText))}
		}
		all = append(all, parsed...)
		if len(all) > rules.MaxRules {
			return ruleFile{source: source, err: errTooManyRules}
		}
	}
	return ruleFile{source: source, rules: all}
}

// ruleTexts returns an object's rule files by name.
func ruleTexts(obj registry.Object) (map[string]string, error) {
	if obj.GetLabels()[rulesLabel] != "true" {
		return nil, errors.New("the label " + rulesLabel + ` must be "true" or "false"`)
	}
	switch obj := obj.(type) {
	case *corev1.ConfigMap:
		if len(obj.BinaryData) > 0 {
			return nil, errors.New("binaryData cannot hold rules: save the files as UTF-8")
		}
		return obj.Data, nil
	case interface {
		Content() (map[string]any, error)
	}:
		content, err := obj.Content()
		if err != nil {
			return nil, err
		}
		spec, err := yaml.Marshal(content["spec"])
		return map[string]string{"spec": string(spec)}, err
	}
	return nil, nil
}
