package policy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/cmd/admitctl/internal/scenario"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/policy"
)

func (a *app) policyTestCommand() *cobra.Command {
	var policyFile string
	cmd := &cobra.Command{
		Use:   "test FILE...",
		Short: "Test a policy with scenario files, offline",
		Long: `Run scenario files offline, in virtual time. Prints the file, line, test, step,
and expected and actual values of each failed expectation. Exits with 1 if any
fail.

  policy: {pools: [{name: email, max_active: 1}]}
  tests:
  - name: a slot is free again after its release
    steps:
    - {at: 0s, acquire: {pool: email, tenant: acme, as: A}, expect: {granted: 1}}
    - {acquire: {pool: email, tenant: acme}, expect: {shed: 1, reason: POOL_CAP}}
    - {at: 1s, release: {permit: A}, expect: {ok: true}}
    - {acquire: {pool: email, tenant: acme}, expect: {granted: 1}}`,
		Example: "  admitctl policy test scenarios/*.yaml",
		Args:    cobra.MinimumNArgs(1),
		RunE: a.Does(func(_ context.Context, _ *cobra.Command, args []string) error {
			parse, err := a.scenarioParser(policyFile, args)
			if err != nil {
				return err
			}
			var report testReport
			for _, name := range args {
				if err := a.testFile(name, parse, &report); err != nil {
					return err
				}
			}
			return a.printReport(&report)
		}),
	}
	cmd.Flags().StringVarP(&policyFile, "file", "f", "", "a policy `file` to use instead of each scenario file's policy")
	return cmd
}

type scenarioParser func(name string, data []byte) (*scenario.File, error)

// scenarioParser returns a parser for scenario files. If policyFile is set, that policy replaces each
// file's top-level policy, but not a test's own.
func (a *app) scenarioParser(policyFile string, files []string) (scenarioParser, error) {
	if policyFile == "" {
		return scenario.Parse, nil
	}
	if policyFile == "-" && slices.Contains(files, "-") {
		return nil, &cli.UsageError{Problem: "only one of the files can be read from standard input"}
	}
	data, err := a.readFile(policyFile)
	if err != nil {
		return nil, err
	}
	_, given, err := policy.Load(cli.ShownName(policyFile), data)
	return func(name string, data []byte) (*scenario.File, error) { return scenario.ParseUnder(name, data, &given) }, err
}

// testReport is the combined result of the tests in all scenario files.
type testReport struct {
	Passed   int           `json:"passed" yaml:"passed"`
	Failed   int           `json:"failed" yaml:"failed"`
	Failures []testFailure `json:"failures" yaml:"failures"`

	lines   []string
	invalid bool
}

type testFailure struct {
	File string `json:"file" yaml:"file"`
	Line int    `json:"line" yaml:"line"`
	Test string `json:"test" yaml:"test"`
	Step string `json:"step,omitempty" yaml:"step,omitempty"`
	Want string `json:"want,omitempty" yaml:"want,omitempty"`
	Got  string `json:"got,omitempty" yaml:"got,omitempty"`
}

func (a *app) testFile(name string, parse scenarioParser, report *testReport) error {
	data, err := input.ReadArg(name, a.Stdin, policy.MaxTestBytes)
	if err != nil {
		return err
	}
	f, err := parse(cli.ShownName(name), data)
	var fe *policy.FileError
	if errors.As(err, &fe) {
		a.Say("%s", fe)
		report.invalid = true
		return nil
	}
	if err != nil {
		return err
	}
	for _, result := range f.Run() {
		if len(result.Mismatches) == 0 {
			report.Passed++
			continue
		}
		report.Failed++
		for _, m := range result.Mismatches {
			report.lines = append(report.lines, m.String())
			report.Failures = append(report.Failures, testFailure(m))
		}
	}
	return nil
}

func (a *app) printReport(report *testReport) error {
	var err error
	switch a.Output {
	case cli.OutputJSON:
		enc := json.NewEncoder(cli.JSONWriter(a.Stdout))
		enc.SetIndent("", "  ")
		err = enc.Encode(report)
	case cli.OutputYAML:
		err = cli.WriteYAML(a.Stdout, report, 4)
	default:
		for _, line := range report.lines {
			fmt.Fprintln(cli.TextWriter(a.Stdout), line)
		}
		a.Say("%d passed, %d failed", report.Passed, report.Failed)
	}
	if err == nil && (report.Failed > 0 || report.invalid) {
		return &cli.CodeError{Code: cli.ExitFailure}
	}
	return err
}
