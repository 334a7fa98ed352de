package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/policy"
	"github.com/admitd/admit/internal/rpc/errinfo"
)

// The exit codes, which scripts rely on.
const (
	ExitOK          = 0
	ExitFailure     = 1
	ExitUsage       = 2
	ExitShed        = 3
	ExitUnreachable = 4
	ExitDeadline    = 5
)

func ExitCodesTopic() *cobra.Command {
	return &cobra.Command{
		Use:   "exit-codes",
		Short: "Exit codes of admitctl",
		Long: `Exit codes of admitctl:

  0  success
  1  failure: the request was rejected, a test failed or a file is invalid
  2  invalid command line
  3  shed: not admitted now; the reason and retry delay are on stderr
  4  the node is unreachable, or the cluster has no leader
  5  no response within --timeout

"admitctl exec" exits with its command's exit code, or with 128 + n if signal n
killed the command.`,
	}
}

// UsageError is an invalid command line. It makes admitctl exit with ExitUsage.
type UsageError struct{ Problem string }

func (e *UsageError) Error() string { return e.Problem }

// CodeError ends the program with an exit code. Err may be nil if there is nothing more to print.
type CodeError struct {
	Code int
	Err  error
}

func (e *CodeError) Error() string {
	if e.Err == nil {
		return ""
	}
	return e.Err.Error()
}

func (e *CodeError) Unwrap() error { return e.Err }

// ExplainUsage turns a command-line error into a UsageError that points to --help.
func (a *App) ExplainUsage(cmd *cobra.Command, err error) error {
	var usage *UsageError
	if a.Started && !errors.As(err, &usage) {
		return err
	}
	return &UsageError{fmt.Sprintf("%s (see %s --help)", err, cmd.CommandPath())}
}

func ExitCode(err error) int {
	var (
		coded *CodeError
		usage *UsageError
		shed  *client.ShedError
	)
	switch {
	case errors.As(err, &coded):
		return coded.Code
	case errors.As(err, &usage):
		return ExitUsage
	case errors.As(err, &shed):
		return ExitShed
	case errors.Is(err, context.DeadlineExceeded):
		return ExitDeadline
	}
	switch status.Code(err) {
	case codes.Unavailable:
		return ExitUnreachable
	case codes.DeadlineExceeded:
		return ExitDeadline
	default:
		return ExitFailure
	}
}

// ErrorText formats an error for stderr, or returns "" if there is nothing to print. For a gRPC
// status it uses the error details, and replaces request fields with the flags of cmd. The result
// is one line, except for an invalid policy file, which has a line for each problem.
func ErrorText(cmd *cobra.Command, err error, addr string) string {
	var (
		shed *client.ShedError
		full *KeysFullError
		file *policy.FileError
	)
	switch {
	case errors.As(err, &file):
		return file.Error()
	case errors.As(err, &full):
		return "admitctl: shed: " + ShedText(full.Shed, full.Buckets...)
	case errors.As(err, &shed):
		return "admitctl: shed: " + ShedText(shed.Shed)
	case err.Error() == "":
		return ""
	}
	line := err.Error()
	if st := StatusOf(err); st != nil {
		line = statusLine(cmd, st, addr)
	}
	return "admitctl: " + Escape(strings.Join(strings.Fields(line), " "))
}

func statusLine(cmd *cobra.Command, st *status.Status, addr string) string {
	d := details{cmd: cmd}
	for _, detail := range st.Details() {
		d.add(detail)
	}
	line := st.Message()
	switch {
	case d.reason == "UNKNOWN_CATEGORY" && len(d.fields) > 0: // only the message lists the valid categories
		line = flagForField(cmd, "category") + strings.TrimPrefix(line, "category")
	case len(d.fields) > 0:
		line = strings.Join(d.fields, "; ")
	case st.Code() == codes.Unavailable && d.reason == "":
		line = fmt.Sprintf("can't reach %s: %s", addr, innermost(st.Message()))
		if strings.Contains(st.Message(), "error reading server preface") {
			line += "; if it uses TLS, pass --ca-cert"
		} else if strings.HasPrefix(addr, "http://") || strings.HasPrefix(addr, "https://") {
			line += "; use the host and gRPC port without a scheme, such as 127.0.0.1:7420"
		}
	case st.Code() == codes.DeadlineExceeded && d.reason == "":
		line = fmt.Sprintf("no response from %s within the timeout", addr)
	}
	if d.reason == "" {
		d.reason = st.Code().String()
	}
	return line + " (" + strings.Join(append([]string{d.reason}, d.hints...), ", ") + ")"
}

// details collects the error details of a gRPC status, formatted for statusLine.
type details struct {
	cmd    *cobra.Command
	reason string
	fields []string
	hints  []string
}

func (d *details) add(detail any) {
	switch detail := detail.(type) {
	case *errdetails.ErrorInfo:
		d.reason = detail.GetReason()
		for _, key := range slices.Sorted(maps.Keys(detail.GetMetadata())) {
			d.hints = append(d.hints, key+" "+detail.GetMetadata()[key])
		}
	case *errdetails.BadRequest:
		for _, v := range detail.GetFieldViolations() {
			d.fields = append(d.fields, flagForField(d.cmd, v.GetField())+": "+v.GetDescription())
		}
	case *errdetails.RetryInfo:
		d.hints = append(d.hints, "retry in "+Rough(detail.GetRetryDelay()))
	}
}

// innermost returns the last part of a wrapped error message such as "a: b: c", which is the root
// cause.
func innermost(message string) string {
	message = strings.Trim(message, `"`)
	if i := strings.LastIndex(message, ": "); i >= 0 {
		return message[i+2:]
	}
	return message
}

// StatusOf returns the gRPC status from the node or the transport, or nil. It drops wrapping
// errors, which would repeat the status message.
func StatusOf(err error) *status.Status {
	var sent interface{ GRPCStatus() *status.Status }
	if !errors.As(err, &sent) {
		return nil
	}
	return sent.GRPCStatus()
}

// IsNoQuorum reports whether a call failed because its node knows no leader.
func IsNoQuorum(err error) bool { return errinfo.Reason(err) == errinfo.NoQuorum }
