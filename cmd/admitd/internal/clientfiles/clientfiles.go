// Package clientfiles checks the credential files with which a sidecar or a proxy calls the cluster. A separate check
// is needed because the client reloads them only when it makes a call, and only logs a failure.
package clientfiles

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/textfile"
)

// Paths are the values of the settings ca_cert, cert, key and token_file. Each may be empty.
type Paths struct{ CACert, Cert, Key, TokenFile string }

// Check returns an error if the client would fail to reload one of the files. The error starts with token_file, or
// with ca_cert for any of the three TLS files. It skips pipes, as the client does, and checks nothing if CACert is
// empty.
func (p Paths) Check() error {
	if p.CACert == "" {
		return nil
	}
	err := p.checkTLS()
	if err != nil {
		return fmt.Errorf("ca_cert: %w", err)
	}
	if p.TokenFile == "" || input.IsPipe(p.TokenFile) {
		return nil
	}
	_, err = input.Token(p.TokenFile)
	if err != nil {
		return fmt.Errorf("token_file: %w", err)
	}
	return nil
}

// Unusable reports whether Check fails.
func (p Paths) Unusable() bool { return p.Check() != nil }

func (p Paths) checkTLS() error {
	if slices.ContainsFunc([]string{p.CACert, p.Cert, p.Key}, input.IsPipe) {
		return nil
	}
	_, err := client.LoadTLS(p.CACert, p.Cert, p.Key)
	if err != nil {
		return err
	}
	pem, _ := input.ReadFile(p.CACert, textfile.MaxPEMBytes) // LoadTLS has just read it
	if bytes.Count(pem, []byte("-----BEGIN")) != bytes.Count(pem, []byte("-----END")) {
		return fmt.Errorf("%s has an incomplete certificate; copy the file again", p.CACert)
	}
	return nil
}
