package cli_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

func TestQueryUsageErrors(t *testing.T) {
	t.Setenv("KUBECONFIG", "/none")
	for args, want := range map[string]string{
		"":                            "EXPRESSION",
		"a + b":                       "single quotes",
		"up -A -n shop":               "either --namespace",
		"up --step 1m":                "needs --since",
		"up --since 1h --step 0":      "whole seconds",
		"up --since 1h --step 1500ms": "whole seconds",
		"up --since 1h --until 2h":    "before --until",
		"up --width 5":                "at least 44",
	} {
		code, _, complaint := run(strings.Fields("query " + args)...)
		if code != 2 || !strings.Contains(complaint, want) {
			t.Errorf("%s: exit %d, %s", args, code, complaint)
		}
	}
}

func respondToQuery(w http.ResponseWriter, r *http.Request) {
	data := map[string]string{
		"url":    fmt.Sprintf(`"string","result":[0,%q]`, r.URL),
		"scalar": `"scalar","result":[0,"42"]`,
		"none":   `"vector","result":[]`,
		"vector": `"vector","result":[{"metric":{"__name__":"up","job":"j","pod":"b\u001b"},"value":[0,"0.123456"]},
			{"metric":{"__name__":"up","job":"j"},"value":[0,"+Inf"]}]`,
		"matrix": `"matrix","result":[{"metric":{"pod":"a"},"values":[[60,"-2"],[120,"NaN"],[180,"12345.6"]]}]`,
	}[r.FormValue("query")]
	if data == "" {
		http.Error(w, `{"status":"error","syntaxError":{"line":1,"column":5,"message":"unclosed"}}`, http.StatusBadRequest)
		return
	}
	_, _ = fmt.Fprintf(w, `{"status":"success","data":{"resultType":%s},"warnings":["node b is down"]}`, data)
}

func TestQuery(t *testing.T) {
	serveMetrics(t, respondToQuery)
	const period = " --since 1970-01-01T00:01:00Z --until 1970-01-01T00:03:00Z"
	for args, want := range map[string]string{
		"url":                              "/prometheus/api/v1/query?query=url\n",
		"url --until 1970-01-01T00:03:00Z": "/query?query=url&time=180\n",
		"url -n other" + period:            "/prometheus/namespaces/other/api/v1/query_range?end=180&query=url&start=60&step=15\n",
		"scalar":                           "42\n",
		"none":                             "No series match",
		"none -o json":                     `"result": []`,
		"vector":                           "JOB  POD     VALUE\nj    b?   0.123456\nj    -        +Inf\n",
		"vector --width 80":                "\nb?   0.1235\n",
		"vector -o yaml":                   "resultType: vector",
		"matrix" + period:                  "  12345.6\n",

		"matrix --width 44 --step 1m" + period: "a     -2  12346  12346  ▁▁▁▁▁▁▁       ▇▇▇▇▇▇\n",
	} {
		code, out, complaint := run(strings.Fields("query " + args)...)
		if code != 0 || !strings.Contains(out+complaint, want) || !strings.Contains(complaint, "Warning: node b is down") {
			t.Errorf("%s: exit %d\n%s%s", args, code, out, complaint)
		}
	}
	code, _, complaint := run("query", "sum(")
	if code != 1 || !strings.Contains(complaint, "line 1, column 5: unclosed\n  sum(\n      ^\n") {
		t.Errorf("exit %d\n%s", code, complaint)
	}
}
