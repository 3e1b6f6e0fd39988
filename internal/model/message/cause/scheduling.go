package cause

import (
	"strconv"
	"strings"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/text/clip"
)

// maxSchedulingMessage limits the work for a message that any scheduler may have written, in bytes.
const maxSchedulingMessage = 1024

// OfScheduling parses the message of the condition PodScheduled. It returns one finding for each reason that has rejected
// nodes, or a finding that concerns no node and, for a gang, those of the rejected nodes.
func OfScheduling(message string) []finding.Finding {
	if claim := between(message, `persistentvolumeclaim "`, `" not found`); claim != "" {
		return []finding.Finding{about(finding.MissingPVC, "PersistentVolumeClaim", claim)}
	}
	if strings.HasPrefix(message, "0/0 ") || strings.HasPrefix(message, "no nodes available") {
		return []finding.Finding{unschedulable(finding.Args{Fault: finding.NoNodes})}
	}
	_, list, ok := strings.Cut(clip.Ellipsis(message, maxSchedulingMessage), " nodes are available: ")
	if !ok {
		return []finding.Finding{unschedulable(finding.Args{Detail: message})}
	}
	list, _, _ = strings.Cut(list, ". ") // What follows is about preemption.
	list = strings.TrimSuffix(list, ".")
	var findings []finding.Finding
	for part := range strings.SplitSeq(list, ", ") {
		number, reason, _ := strings.Cut(part, " ")
		nodes, err := strconv.Atoi(number)
		if err != nil {
			return ofBlockedPod(list)
		}
		args := ofRejectedNode(reason)
		args.Nodes = nodes
		findings = append(findings, unschedulable(args))
	}
	return findings
}

func unschedulable(args finding.Args) finding.Finding {
	return finding.Finding{Code: finding.Unschedulable, Args: args}
}

func ofRejectedNode(reason string) finding.Args {
	if resource, ok := strings.CutPrefix(reason, "Insufficient "); ok {
		return finding.Args{Fault: finding.InsufficientResource, Key: resource}
	}
	switch {
	case strings.Contains(reason, "untolerated taint {"):
		key, value, _ := strings.Cut(between(reason, "{", "}"), ": ")
		return finding.Args{Fault: finding.UntoleratedTaint, Key: key, Value: value}
	case strings.HasSuffix(reason, "node affinity/selector"):
		return finding.Args{Fault: finding.NodeAffinity}
	case strings.HasSuffix(reason, "were unschedulable"):
		return finding.Args{Fault: finding.Cordoned}
	case strings.HasSuffix(reason, "were not ready"):
		return finding.Args{Fault: finding.NodeUnready}
	case reason == "Too many pods":
		return finding.Args{Fault: finding.TooManyPods}
	case strings.Contains(reason, "free ports"):
		return finding.Args{Fault: finding.HostPortInUse}
	case strings.Contains(reason, "anti-affinity"):
		return finding.Args{Fault: finding.AntiAffinity}
	case strings.HasSuffix(reason, "[NodeAffinity]"):
		return finding.Args{Fault: finding.OtherNode}
	}
	return finding.Args{Detail: reason}
}

// ofBlockedPod parses a reason without node counts. For a gang, it also returns why nodes were rejected.
func ofBlockedPod(reason string) []finding.Finding {
	findings := []finding.Finding{unschedulable(finding.Args{Detail: reason})}
	_, rejections, isGang := strings.Cut(reason, " pods that must start together do not all fit: ")
	if !isGang {
		return findings
	}
	for rejection := range strings.SplitSeq(rejections, ", ") {
		findings = append(findings, unschedulable(ofRejectedNode(rejection)))
	}
	return findings
}

// Predicate rewrites a reason in Kubernetes' words, such as "node(s) had no matching device", so that it can follow
// "1 node" or "2 nodes".
func Predicate(reason string, nodes int) string {
	if nodes == 1 {
		return predicates("does", "has", "is").Replace(reason)
	}
	return predicates("do", "have", "are").Replace(reason)
}

func predicates(does, has, is string) *strings.Replacer {
	return strings.NewReplacer(
		"node(s) didn't", does+" not",
		"node(s) did", does,
		"node(s) had", has,
		"node(s) unavailable", is+" unavailable",
		"node(s) ", "",
		"Pod's", "its",
	)
}
