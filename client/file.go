package client

import (
	"crypto/tls"
	"os"

	"github.com/admitd/admit/internal/textfile"
)

// These limits are copied from internal/input. Importing that package would add YAML and flag
// libraries to every program that uses the client.
const (
	maxPEMBytes   = 4 << 20
	maxTokenBytes = 16 << 10
)

// readFile returns the text of a file of at most limit bytes.
func readFile(path string, limit int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	data, err := textfile.ReadAll(path, f, limit)
	return textfile.Decode(data), err
}

func readKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := readFile(certFile, maxPEMBytes)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readFile(keyFile, maxPEMBytes)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
