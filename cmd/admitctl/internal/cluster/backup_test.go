package cluster

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// backupSource sends its responses, then ends the stream or hangs.
type backupSource struct {
	admitv1.ClusterServiceClient
	grpc.ClientStream
	ctx       context.Context
	responses []*admitv1.BackupResponse
	hang      bool
}

func (s *backupSource) Backup(ctx context.Context, _ *admitv1.BackupRequest, _ ...grpc.CallOption) (admitv1.ClusterService_BackupClient, error) {
	s.ctx = ctx
	return s, nil
}

func (s *backupSource) Recv() (*admitv1.BackupResponse, error) {
	if len(s.responses) > 0 {
		next := s.responses[0]
		s.responses = s.responses[1:]
		return next, nil
	}
	if s.hang {
		<-s.ctx.Done()
		return nil, s.ctx.Err()
	}
	return nil, io.EOF
}

func TestDownloadAcceptsOnlyACompleteBackup(t *testing.T) {
	data, other := &admitv1.BackupResponse{Data: []byte("data")}, &admitv1.BackupResponse{Data: []byte("date")}
	summary := &admitv1.BackupResponse{Summary: &admitv1.BackupSummary{Sha256: fmt.Sprintf("%x", sha256.Sum256(data.GetData()))}}
	for _, c := range []struct {
		name   string
		source backupSource
		want   string
	}{
		{"complete", backupSource{responses: []*admitv1.BackupResponse{data, summary}}, "<nil>"},
		{"no summary", backupSource{responses: []*admitv1.BackupResponse{data}}, "truncated or damaged"},
		{"damaged", backupSource{responses: []*admitv1.BackupResponse{other, summary}}, "truncated or damaged"},
		{"stalled", backupSource{responses: []*admitv1.BackupResponse{data}, hang: true}, "no data within the timeout"},
	} {
		a := &app{App: &cli.App{Stderr: io.Discard, Timeout: 50 * time.Millisecond}}
		if _, err := a.download(t.Context(), &c.source, &admitv1.BackupRequest{}, io.Discard); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}
