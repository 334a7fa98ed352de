package tenant

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// The limits of one PutTenants call.
const (
	maxPutRows  = 1000
	maxPutBytes = 256 << 10
)

// setFile checks the whole file and then sends it in batches. Unlike "jobs schedule", it keeps no record of what it
// has sent, because sending a row again changes nothing.
func (a *app) setFile(ctx context.Context, pool, arg string, file *tenantFile) error {
	defer file.Close()
	if err := file.Load(ctx, a.App, arg); err != nil {
		return err
	}
	s := &fileSender{app: a, pool: pool, file: file}
	if file.Len() == 0 {
		return a.Print(&s.all, func(w io.Writer) { fmt.Fprintln(w, "no tenants") })
	}
	c, err := a.Dial(client.WithRetryFor(cli.RetryFor))
	if err != nil {
		return err
	}
	defer c.Close()
	cfg, err := a.checkAgainstPool(ctx, c, pool, file)
	if err != nil {
		return err
	}
	if err := file.Report(a.App); err != nil {
		return err
	}
	if s.blocks, err = a.readBlocks(ctx, c, cfg); err != nil {
		return err
	}
	defer s.blocks.report(a.App)
	if err := s.send(ctx, c); err != nil {
		s.reportStop()
		return err
	}
	return a.Print(&s.all, func(w io.Writer) {
		fmt.Fprintf(w, "%d changed, %d unchanged\n", s.all.GetChanged(), int64(s.applied)-s.all.GetChanged())
	})
}

// fileSender sends the rows of a file in order.
type fileSender struct {
	*app
	pool   string
	file   *tenantFile
	blocks *blocks

	// all holds the total number of changes, and the log position of the last call.
	all               admitv1.PutTenantsResponse
	applied, lastLine int
	// unknown holds the rows of a failed call that the cluster may nevertheless have applied.
	unknown []fileRow
}

func (s *fileSender) send(ctx context.Context, c *client.Client) error {
	bar := s.NewProgress()
	defer bar.End()
	for batch, err := range s.file.Batches(maxPutRows) {
		if err != nil {
			return err
		}
		for len(batch) > 0 {
			req := putRequest(s.pool, batch)
			n := len(req.GetRows())
			timed, cancel := context.WithTimeout(ctx, s.Timeout)
			resp, err := c.Policy().PutTenants(timed, req)
			cancel()
			if err != nil {
				if !changedNothing(err) {
					s.unknown = batch[:n]
				}
				return s.inFile(err, batch[:n])
			}
			for _, row := range batch[:n] {
				s.blocks.recordApplied(row.Value)
			}
			s.all.Changed, s.all.Decided = s.all.GetChanged()+resp.GetChanged(), resp.GetDecided()
			s.applied, s.lastLine, batch = s.applied+n, batch[n-1].Line, batch[n:]
			bar.At(float64(s.applied)/float64(s.file.Len()), fmt.Sprintf("%d tenants sent", s.applied))
		}
	}
	return nil
}

// putRequest builds a request from as many of the leading rows as fit in maxPutBytes, and at least
// one.
func putRequest(pool string, rows []fileRow) *admitv1.PutTenantsRequest {
	req := &admitv1.PutTenantsRequest{Pool: pool}
	size := proto.Size(req)
	for i, row := range rows {
		put := &admitv1.TenantPut{Tenant: inMillionths(row.Value)}
		size += proto.Size(&admitv1.PutTenantsRequest{Rows: []*admitv1.TenantPut{put}})
		if size > maxPutBytes && i > 0 {
			break
		}
		req.Rows = append(req.Rows, put)
	}
	return req
}

// changedNothing reports whether a failed call was certainly not applied.
func changedNothing(err error) bool {
	switch status.Code(err) {
	case codes.InvalidArgument, codes.FailedPrecondition, codes.NotFound, codes.PermissionDenied, codes.Unauthenticated:
		return true
	}
	return false
}

var rowField = regexp.MustCompile(`^rows\[(\d+)\]\.tenant\.(.+)$`)

// inFile rewrites a field violation in a gRPC error, such as `rows[3].tenant.lane`, to name the
// file and line of the row. It returns other errors unchanged.
func (s *fileSender) inFile(err error, rows []fileRow) error {
	for _, detail := range status.Convert(err).Details() {
		bad, _ := detail.(*errdetails.BadRequest)
		for _, v := range bad.GetFieldViolations() {
			m := rowField.FindStringSubmatch(v.GetField())
			if m == nil {
				continue
			}
			if i, _ := strconv.Atoi(m[1]); i < len(rows) {
				row := rows[i]
				return errors.New(s.file.Where(row.Line) + withValue(row.Value, m[2], v.GetDescription()))
			}
		}
	}
	return err
}

// reportStop prints which rows were applied before an error.
func (s *fileSender) reportStop() {
	if s.applied > 0 {
		s.Say("%d of %d tenants were set before the error, up to line %d of %s", s.applied, s.file.Len(), s.lastLine, s.file.Name)
	}
	switch {
	case len(s.unknown) > 0:
		s.Say("the tenants on lines %d to %d may have been set too", s.unknown[0].Line, s.unknown[len(s.unknown)-1].Line)
	case s.applied == 0:
		s.Say("no tenant was set")
	}
	s.Say("fix the cause and run the command again; tenants that are already set stay unchanged")
}
