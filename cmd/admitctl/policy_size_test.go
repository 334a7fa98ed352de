package main

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/dev/mark"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Short IDs and small numbers give the most printed text for a message's bytes.
func TestTheLargestPolicyLoadsAsPrinted(t *testing.T) {
	mark.Slow(t, "prints and parses the largest policy")
	largest := &admitv1.Policy{}
	for i := 0; proto.Size(largest) <= policy.MaxMessageBytes; i++ {
		tenants := &admitv1.Tenants{}
		for _, id := range "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789" {
			tenants.Overrides = append(tenants.Overrides,
				&admitv1.Tenant{Id: string(id), Weight: new(int64(99)), PreferredActive: new(int64(99)), MaxActive: new(int64(99))})
		}
		largest.Pools = append(largest.Pools, &admitv1.Pool{Name: fmt.Sprint("p", i), Tenants: tenants})
	}
	for last := largest.Pools[len(largest.Pools)-1].Tenants; policy.Oversize(largest) != ""; {
		last.Overrides = last.Overrides[1:]
	}
	core, _ := policy.FromProto(largest)
	resp := &admitv1.GetPolicyResponse{Policy: policy.ToProto(core), Revision: 1}
	for _, format := range cli.OutputFormats {
		var out bytes.Buffer
		a := &cli.App{Stdout: &out, Output: format}
		err := a.Print(resp, func(io.Writer) {
			file, err := cli.ToYAML(resp.GetPolicy())
			if err != nil {
				t.Fatal(err)
			}
			out.Write(file)
		})
		if err != nil {
			t.Fatal(err)
		}
		if got, _, err := policy.Load("f", out.Bytes()); err != nil || !proto.Equal(got, largest) {
			t.Errorf("%s, %d bytes: the policy differs or is refused: %v", format, out.Len(), err)
		}
	}
}
