package policy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/cmd/admitctl/internal/simulate"
	"github.com/admitd/admit/cmd/admitctl/internal/simulate/htmlreport"
	"github.com/admitd/admit/internal/input"
)

// topTenants is the default of --top: how many tenants of each pool a report lists.
const topTenants = 20

// reportFlags are the output flags that "simulate" and "replay" share.
type reportFlags struct {
	top  int
	html string
}

func (f *reportFlags) bind(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.IntVarP(&f.top, "top", "n", topTenants, "how many tenants to list in each pool; the others are summed")
	flags.StringVar(&f.html, "html", "", "also write the report, with charts, to this .html `file`")
	input.PathFlag(flags.Lookup("html"))
}

// check requires the --html file to end in .html or .htm, so that "--html a.log b.log" cannot
// overwrite a log.
func (f *reportFlags) check() error {
	if ext := strings.ToLower(filepath.Ext(f.html)); f.html != "" && ext != ".html" && ext != ".htm" {
		return &cli.UsageError{Problem: fmt.Sprintf("--html: expected a name such as report.html, got %q", f.html)}
	}
	return nil
}

func (a *app) runWorkload(ctx context.Context, w *simulate.Workload, top int) (*simulate.Report, error) {
	bar := a.NewProgress()
	defer bar.End()
	w.Watch = func(at time.Duration) {
		bar.At(float64(at)/float64(w.Duration), fmt.Sprintf("%s of %s", at.Round(time.Second), w.Duration.Round(time.Millisecond)))
	}
	return w.Run(ctx, top)
}

func (a *app) printSimulation(name string, report *simulate.Report, htmlFile string) error {
	var err, pageErr error
	if htmlFile != "" { // before stdout, because "| head" can kill the command while it prints
		pageErr = writeHTML(htmlFile, report)
	}
	switch a.Output {
	case cli.OutputJSON:
		enc := json.NewEncoder(cli.JSONWriter(a.Stdout))
		enc.SetIndent("", "  ")
		err = enc.Encode(report)
	case cli.OutputYAML:
		err = cli.WriteYAML(a.Stdout, report, 4)
	default:
		err = report.WriteText(cli.TextWriter(a.Stdout))
	}
	err = cmp.Or(err, pageErr)
	breaches := report.Breaches()
	for _, c := range breaches {
		a.Say("%s:%d: %s", name, c.Line, c)
	}
	if err == nil && len(breaches) > 0 {
		return &cli.CodeError{Code: cli.ExitFailure}
	}
	return err
}

func writeHTML(file string, report *simulate.Report) error {
	var page bytes.Buffer
	err := htmlreport.Write(&page, report)
	if err != nil {
		return err
	}
	return os.WriteFile(file, page.Bytes(), 0o666)
}
