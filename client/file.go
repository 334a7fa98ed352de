package client

import (
	"crypto/tls"

	"github.com/admitd/admit/internal/textfile"
)

// readFile returns the text of a file of at most limit bytes.
func readFile(path string, limit int) ([]byte, error) {
	data, err := textfile.ReadBytes(path, limit)
	return textfile.Decode(data), err
}

func readKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := readFile(certFile, textfile.MaxPEMBytes)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := readFile(keyFile, textfile.MaxPEMBytes)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
