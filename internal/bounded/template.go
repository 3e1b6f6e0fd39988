package bounded

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"text/template"
	"text/template/parse"
)

const (
	// A template cannot be canceled. Templates therefore have no unbounded loops, and neither a template nor the result
	// of a function has more than maxTemplate bytes.
	maxTemplate = 4 << 10
	maxVerbs    = 32
	// builtins are the functions of text/template that every template may call. printf must be replaced with Printf.
	builtins = "and or not eq ne lt le gt ge index len slice printf"
)

// TemplateRules describe what a kind of template may contain.
type TemplateRules struct {
	// Prefix is put before the text, to define variables.
	Prefix string
	// Functions are allowed in addition to comparisons, index, len, slice and printf. A function whose result can be
	// longer than its arguments must pass the result through TemplateResult.
	Functions []string
	// InsteadOfLoops is the advice in the error for a range.
	InsteadOfLoops string

	loops bool // allows range over a field, but not within another range
}

// Template parses a text/template that may loop over its data's fields, and call the standard and the given functions.
func Template(name, text string, functions template.FuncMap) (*template.Template, error) {
	all := template.FuncMap{
		"print":    boundedResult(fmt.Sprint),
		"println":  boundedResult(fmt.Sprintln),
		"html":     boundedResult(template.HTMLEscaper),
		"js":       boundedResult(template.JSEscaper),
		"urlquery": boundedResult(template.URLQueryEscaper),
	}
	maps.Copy(all, functions)
	rules := TemplateRules{
		Functions:      slices.Sorted(maps.Keys(all)),
		InsteadOfLoops: "the exception is a range over a field, outside any other range",
		loops:          true,
	}
	if err := rules.Check(text); err != nil {
		return nil, err
	}
	all["printf"] = Printf
	return template.New(name).Funcs(all).Parse(text)
}

func boundedResult(format func(...any) string) func(...any) (string, error) {
	return func(arguments ...any) (string, error) { return TemplateResult(format(arguments...)) }
}

// Check returns an error if a template breaks the rules. It is for a template that another library executes.
func (r TemplateRules) Check(text string) error {
	if _, err := TemplateResult(text); err != nil {
		return err
	}
	tree, defined := parse.New("text"), map[string]*parse.Tree{}
	tree.Mode = parse.SkipFuncCheck
	if _, err := tree.Parse(r.Prefix+text, "", "", defined); err != nil {
		return err
	}
	if len(defined) > 1 {
		return errors.New("define and block are not supported")
	}
	return checkNodes(r, tree.Root)
}

func checkNodes[N parse.Node](r TemplateRules, nodes ...N) error {
	for _, node := range nodes {
		if err := r.checkNode(node); err != nil {
			return err
		}
	}
	return nil
}

func (r TemplateRules) checkNode(node parse.Node) error {
	switch n := node.(type) {
	case *parse.ListNode:
		if n != nil {
			return checkNodes(r, n.Nodes...)
		}
	case *parse.ActionNode:
		return checkNodes(r, n.Pipe)
	case *parse.PipeNode:
		return checkNodes(r, n.Cmds...)
	case *parse.CommandNode:
		return checkNodes(r, n.Args...)
	case *parse.ChainNode:
		return checkNodes(r, n.Node)
	case *parse.IfNode:
		return checkNodes[parse.Node](r, n.Pipe, n.List, n.ElseList)
	case *parse.WithNode:
		return checkNodes[parse.Node](r, n.Pipe, n.List, n.ElseList)
	case *parse.RangeNode:
		if !r.loops || !isField(n.Pipe) {
			return errors.New("range and template are not supported; " + r.InsteadOfLoops)
		}
		r.loops = false
		return checkNodes(r, n.List, n.ElseList)
	case *parse.TemplateNode:
		return errors.New("range and template are not supported; " + r.InsteadOfLoops)
	case *parse.IdentifierNode:
		allowed := append(strings.Fields(builtins), r.Functions...)
		if !slices.Contains(allowed, n.Ident) {
			return fmt.Errorf("the function %.40q is not supported; the functions are: %s", n.Ident, strings.Join(allowed, " "))
		}
	}
	return nil
}

func isField(pipe *parse.PipeNode) bool {
	return len(pipe.Cmds) == 1 && len(pipe.Cmds[0].Args) == 1 && pipe.Cmds[0].Args[0].Type() == parse.NodeField
}

// TemplateResult returns the result of a template's function, unless the result is too long.
func TemplateResult(text string) (string, error) {
	if len(text) > maxTemplate {
		return "", Exceeded("a text exceeds the limit of %d KiB", maxTemplate>>10)
	}
	return text, nil
}

// wideVerb matches a verb of printf with a large or variable width or precision.
var wideVerb = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`%[-+# .\d\[\]]*(\*|\d{3})`) })

// Printf replaces a template's printf.
func Printf(format string, arguments ...any) (string, error) {
	if wideVerb().MatchString(format) || strings.Count(format, "%") > maxVerbs {
		return "", Exceeded("printf exceeds the limit of %d verbs, or of 99 for a width", maxVerbs)
	}
	return TemplateResult(fmt.Sprintf(format, arguments...))
}
