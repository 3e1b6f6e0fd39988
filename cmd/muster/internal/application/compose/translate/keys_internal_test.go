package translate

import (
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
)

// walk calls visit for each key of a type, and for the keys below it unless visit returns true.
func walk(key string, of reflect.Type, visit func(key string, isLeaf bool) bool) {
	for slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, of.Kind()) {
		of = of.Elem()
	}
	if visit(key, of.Kind() != reflect.Struct) || of.Kind() != reflect.Struct {
		return
	}
	for field := range of.Fields() {
		if child, _, isSetting := fieldKey(key, field); isSetting {
			walk(child, field.Type, visit)
		}
	}
}

func TestEveryKeyHasARule(t *testing.T) {
	rules, unused := rulesByKey(), rulesByKey()
	walk("", reflect.TypeFor[types.Project](), func(key string, isLeaf bool) bool {
		_, found := rules[key]
		delete(unused, key)
		if isLeaf && !found {
			t.Errorf("%s has no rule", key)
		}
		return found
	})
	for key := range unused {
		t.Errorf("%s is not a key, or is below another rule", key)
	}
}

// A row of the manual can stand for the keys below its key, if they have the same support.
func TestManualListsEveryKey(t *testing.T) {
	page, err := os.ReadFile("../../../../../../docs/reference/compose.md")
	if err != nil {
		t.Fatal(err)
	}
	rows := regexp.MustCompile(`(?m)^\| (.*?) \| (.*?) \| (supported|no effect|rejected) \|`).FindAllStringSubmatch(string(page), -1)
	missing := rulesByKey()
	delete(missing, "services.name") // compose-go sets it.
	for _, row := range rows {
		for section := range strings.SplitSeq(strings.NewReplacer("`", "", "Top level", "").Replace(row[1]), ", ") {
			for name := range strings.SplitSeq(strings.ReplaceAll(row[2], "`", ""), ", ") {
				before := len(missing)
				for key, rule := range missing {
					if !strings.HasPrefix(key+".", join(section, name)+".") {
						continue
					}
					delete(missing, key)
					if rule.support != support(row[3]) {
						t.Errorf("%s: the manual says %s, and the code %s", key, row[3], rule.support)
					}
				}
				if len(missing) == before {
					t.Errorf("%s is not a key, or is listed twice", join(section, name))
				}
			}
		}
	}
	for key := range missing {
		t.Errorf("the manual lacks %s", key)
	}
}
