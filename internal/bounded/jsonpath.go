package bounded

import (
	"k8s.io/client-go/util/jsonpath"
)

const (
	maxPathBytes = 2048
	// maxPathCopies bounds how often a path can select the same value. Each union, such as [0,0], multiplies the results.
	maxPathCopies = 16
)

// JSONPath parses a path without its braces, such as .spec.replicas. The path's results are at most a fixed multiple of
// the object's size, and one path may be evaluated concurrently.
func JSONPath(name, path string) (*jsonpath.JSONPath, error) {
	if len(path) > maxPathBytes {
		return nil, Exceeded("the JSONPath has more than %d bytes", maxPathBytes)
	}
	template := "{" + path + "}"
	tree, err := jsonpath.Parse(name, template)
	if err != nil {
		return nil, err
	}
	cost := pathCost{copies: len(tree.Root.Nodes)} // The path can close the braces and open others.
	cost.add(tree.Root)
	switch {
	case cost.ranges:
		return nil, Exceeded("the JSONPath uses range, which is not supported here")
	case cost.descents > 1:
		return nil, Exceeded("the JSONPath has more than 1 recursive descent (..)")
	case cost.copies > maxPathCopies:
		return nil, Exceeded("the unions of the JSONPath have more than %d combinations", maxPathCopies)
	}
	parsed := jsonpath.New(name)
	return parsed, parsed.Parse(template)
}

// pathCost counts the operators that multiply a path's results.
type pathCost struct {
	copies, descents int
	ranges           bool
}

func (c *pathCost) add(node jsonpath.Node) {
	switch node := node.(type) {
	case *jsonpath.ListNode:
		for _, step := range node.Nodes {
			c.add(step)
		}
	case *jsonpath.UnionNode:
		c.copies = min(c.copies*len(node.Nodes), maxPathCopies+1)
		for _, branch := range node.Nodes {
			c.add(branch)
		}
	case *jsonpath.FilterNode:
		c.add(node.Left)
		c.add(node.Right)
	case *jsonpath.RecursiveNode:
		c.descents++
	case *jsonpath.IdentifierNode:
		c.ranges = c.ranges || node.Name == "range"
	}
}
