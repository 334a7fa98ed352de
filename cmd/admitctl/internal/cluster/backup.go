package cluster

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func (a *app) clusterBackupCommand() *cobra.Command {
	req := &admitv1.BackupRequest{}
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Save a consistent backup of the cluster to a file",
		Long: `Save a consistent backup to FILE while the cluster keeps serving. FILE is
replaced only by a complete backup with a verified checksum, and only its owner
can read it. --timeout limits each wait for data, not the whole backup.

With --stale, a node that restarted without a quorum can back up only its last
snapshot, if it has one. To keep all its data, stop it and copy its data directory.

Restore a backup with "admitd restore".`,
		Example: "  admitctl cluster backup admit.backup",
		Args:    cobra.ExactArgs(1),
		RunE: a.Does(func(ctx context.Context, _ *cobra.Command, args []string) error {
			return a.backup(ctx, req, args[0])
		}),
	}
	cmd.Flags().BoolVar(&req.Stale, "stale", false, "back up the contacted node's state, which may be out of date, without asking a leader")
	return cmd
}

func (a *app) backup(ctx context.Context, req *admitv1.BackupRequest, path string) error {
	if path == "" || path == "-" {
		return &cli.UsageError{Problem: fmt.Sprintf("FILE is %q; give a file name, as a backup cannot be written to stdout", path)}
	}
	c, err := a.Dial()
	if err != nil {
		return err
	}
	defer c.Close()
	if req.GetStale() {
		if err := a.checkStale(ctx, c.Status()); err != nil {
			return err
		}
	}
	var summary *admitv1.BackupSummary
	err = replaceFile(path, func(f *os.File) (err error) {
		summary, err = a.download(ctx, c.Cluster(), req, f)
		return err
	})
	if err != nil {
		return err
	}
	return a.Print(summary, func(w io.Writer) {
		fmt.Fprintf(w, "saved %s: %d bytes, log index %d of %s\n",
			path, summary.GetSizeBytes(), summary.GetLogIndex(), summary.GetLogTime().AsTime().Format(time.RFC3339))
	})
}

// checkStale prints the age of the node's state, and fails if the node has no state to back up.
func (a *app) checkStale(ctx context.Context, c admitv1.StatusServiceClient) error {
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	health, err := c.QueueHealth(ctx, &admitv1.QueueHealthRequest{Stale: true})
	if err != nil && !cli.IsNoQuorum(err) {
		return err
	}
	if health.GetLogIndex() == 0 {
		return &cli.CodeError{Code: cli.ExitUnreachable, Err: errors.New("the node has no snapshot and cannot apply its log without a quorum, " +
			`so there is nothing to back up; to keep its data, stop it and copy its data directory, which "admitd recover" can use`)}
	}
	a.SayAge(health.GetAge())
	return nil
}

// download copies a backup to w, and fails unless it is complete and matches its checksum.
func (a *app) download(ctx context.Context, c admitv1.ClusterServiceClient, req *admitv1.BackupRequest, w io.Writer) (_ *admitv1.BackupSummary, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	errIdle := status.Error(codes.DeadlineExceeded, "no data within the timeout")
	idle := time.AfterFunc(a.Timeout, func() { cancel(errIdle) })
	defer func() {
		idle.Stop()
		if err != nil && errors.Is(context.Cause(ctx), errIdle) {
			err = errIdle
		}
	}()
	stream, err := c.Backup(ctx, req)
	if err != nil {
		return nil, err
	}
	progress, sum := a.NewProgress(), sha256.New()
	defer progress.End()
	var summary *admitv1.BackupSummary
	for {
		resp, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
		idle.Stop()
		if _, err := io.MultiWriter(w, sum).Write(resp.GetData()); err != nil {
			return nil, err
		}
		summary = resp.GetSummary()
		progress.At(float64(resp.GetRows())/float64(max(resp.GetTotalRows(), 1)), fmt.Sprintf("%d rows saved", resp.GetRows()))
		idle.Reset(a.Timeout)
	}
	if summary.GetSha256() != hex.EncodeToString(sum.Sum(nil)) {
		return nil, errors.New("the backup was truncated or damaged in transit; try again")
	}
	return summary, nil
}
