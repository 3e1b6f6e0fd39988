package alerts

import (
	"cmp"
	"errors"
	"maps"
	"net/url"
	"path"
	"slices"
	"strconv"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/alert"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/receiver"
	"github.com/musterhq/muster/services/apiserver/internal/features/alerts/rules"
)

type object = map[string]any

// PrometheusAlerts implements promapi.Alerting. The alerts include those about problems.
func (s *Service) PrometheusAlerts(user access.User, namespace string) any {
	return object{"alerts": prometheusAlerts(s.snapshot(s.config.Replica.Store().View(), user, namespace).alerts)}
}

func prometheusAlerts(alerts []alert.Alert) []object {
	out := []object{}
	for _, a := range alerts {
		out = append(out, object{
			"labels": a.Labels, "annotations": receiver.Annotations(a), "state": a.State(), "activeAt": a.Began(),
			"value": cmp.Or(a.Value, "1e+00"),
		})
	}
	return out
}

// PrometheusRules implements promapi.Alerting.
func (s *Service) PrometheusRules(user access.User, namespace string, parameters url.Values) (any, error) {
	excludeAlerts, err := strconv.ParseBool(cmp.Or(parameters.Get("exclude_alerts"), "false"))
	switch {
	case err != nil || !slices.Contains([]string{"", "alert", "record"}, parameters.Get("type")):
		return nil, errors.New("the parameter type must be alert or record, and exclude_alerts must be true or false")
	case parameters.Has("match[]") || parameters.Has("group_limit") || parameters.Has("group_next_token"):
		return nil, errors.New("the parameters match[], group_limit and group_next_token are not supported")
	}
	selects := func(parameter, value string) bool {
		return !parameters.Has(parameter) || slices.Contains(parameters[parameter], value)
	}
	snap, groups := s.snapshot(s.config.Replica.Store().View(), user, namespace), []object{}
	for _, file := range s.allRules() {
		if !snap.sees(file.source.Namespace) || parameters.Get("type") == "record" {
			continue
		}
		for _, rule := range file.rules {
			name := path.Join(file.source.Resource, file.source.Namespace, file.source.Name, rule.File)
			if !selects("rule_name[]", rule.Name) || !selects("rule_group[]", rule.Group) || !selects("file[]", name) {
				continue
			}
			if last := len(groups) - 1; last < 0 || groups[last]["file"] != name || groups[last]["name"] != rule.Group {
				groups = append(groups, object{
					"name": rule.Group, "file": name, "interval": rule.Interval.Seconds(), "limit": rule.Limit, "rules": []object{},
					"evaluationTime": 0, "lastEvaluation": snap.ledger.rules[rule.ID].Last,
				})
			}
			group := groups[len(groups)-1]
			group["rules"] = append(group["rules"].([]object), snap.prometheusRule(rule, excludeAlerts))
		}
	}
	return object{"groups": groups}, nil
}

func (snap snapshot) prometheusRule(rule rules.Rule, excludeAlerts bool) object {
	h, annotations := snap.ledger.rules[rule.ID], map[string]string{}
	maps.Copy(annotations, rule.Annotations)
	alerts, state := snap.alertsOf(rule)
	if excludeAlerts {
		alerts = nil
	}
	out := object{
		"type": "alerting", "name": rule.Name, "query": rule.Expr, "duration": rule.For.Seconds(),
		"keepFiringFor": rule.KeepFiringFor.Seconds(),
		"labels":        rule.Labels, "annotations": annotations, "state": state, "alerts": prometheusAlerts(alerts),
		"health": "ok", "evaluationTime": 0, "lastEvaluation": h.Last,
	}
	if h.Error != "" {
		out["health"], out["lastError"] = "err", h.Error
	} else if h.Since.IsZero() {
		out["health"] = "unknown"
	}
	return out
}
