// Package htmlreport writes the report of a replay or a simulation as one page in the web UI's style.
//
// The page loads nothing, so it can be mailed or kept by CI. Its names come from logs, which anyone
// may have written to. So the template escapes all text, the script gets only numbers and constants,
// and the Content-Security-Policy allows that script and the style sheet by their hashes, and no others.
package htmlreport

import (
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"io"
	"strings"

	"github.com/admitd/admit/cmd/admitctl/internal/simulate"
	"github.com/admitd/admit/internal/webui"
)

var (
	//go:embed report.html
	layout string
	//go:embed report.css
	style string
	//go:embed report.js
	script string
)

type document struct {
	*simulate.Report
	Icon   template.HTML
	Style  template.CSS
	Script template.JS
}

// Write writes the page. The report must come from a replay, or a simulation with Workload.Charts.
func Write(w io.Writer, r *simulate.Report) error {
	t := template.Must(template.New("report").Funcs(template.FuncMap{
		"charts": poolCharts, "count": count, "plural": plural, "join": strings.Join, "percent": simulate.Percent,
		"caveat": func() string { return simulate.Caveat },
		"share":  func(n, of int64) string { return simulate.Percent(float64(n) / float64(max(of, 1))) },
	}).Parse(layout))
	return t.Execute(w, document{
		Report: r,
		Icon:   template.HTML(webui.Asset("icon.svg")),
		Style:  template.CSS(webui.Asset("uplot/uPlot.min.css") + webui.Asset("style.css") + style),
		Script: template.JS("/* uPlot: " + webui.Asset("uplot/LICENSE") + " */\n" + webui.Asset("uplot/uPlot.iife.min.js") + script),
	})
}

// SecurityPolicy returns the page's Content-Security-Policy.
func (d document) SecurityPolicy() string {
	return fmt.Sprintf("default-src 'none'; script-src %s; style-src %s; img-src data:; base-uri 'none'; form-action 'none'",
		hashSource(string(d.Script)), hashSource(string(d.Style)))
}

func hashSource(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}

// count writes a non-negative integer of any type with thousands separators.
func count(n any) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

func plural(n any, noun string) string {
	if count(n) != "1" {
		noun += "s"
	}
	return count(n) + " " + noun
}
