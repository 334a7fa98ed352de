// Package textfile turns the bytes of a text file into UTF-8. It imports little, so that the Go SDK can use it.
//
// A byte-order mark selects UTF-8 or UTF-16, and is dropped. A file without one is UTF-8. Invalid UTF-16 becomes
// U+FFFD and invalid UTF-8 passes unchanged, so a parser must refuse both in names and secrets.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// HeadBytes is the most text that Lines returns as a file's head.
const HeadBytes = 1 << 20

// Size limits of credential files.
const (
	// MaxPEMBytes is many times the size of a system's CA bundle.
	MaxPEMBytes = 4 << 20
	// MaxTokenBytes is for a file with one bearer token or key.
	MaxTokenBytes = 16 << 10
)

func decoder() transform.Transformer { return unicode.BOMOverride(transform.Nop) }

// Decode returns the text of a file that is in memory. It keeps the line ends.
func Decode(data []byte) []byte {
	text, _, _ := transform.Bytes(decoder(), data) // the decoder accepts any bytes
	return text
}

// Lines returns a reader of r's text, and a copy of the start of that text for recognizing its format.
// If the head has CR but no LF, as in Excel's Macintosh format, every CR becomes LF.
func Lines(r io.Reader) (text io.Reader, head []byte, err error) {
	rest := transform.NewReader(r, decoder())
	head, err = io.ReadAll(io.LimitReader(rest, HeadBytes))
	if err != nil {
		return nil, nil, err
	}
	text = io.MultiReader(bytes.NewReader(head), rest)
	if bytes.Contains(head, []byte("\r")) && !bytes.Contains(head, []byte("\n")) {
		return crToLF{text}, bytes.ReplaceAll(head, []byte("\r"), []byte("\n")), nil
	}
	return text, head, nil
}

// crToLF works on bytes, because runes.Map would hide invalid UTF-8 behind U+FFFD.
type crToLF struct{ r io.Reader }

func (c crToLF) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	for i, b := range p[:n] {
		if b == '\r' {
			p[i] = '\n'
		}
	}
	return n, err
}

// ReadBytes returns the bytes of a file without decoding them. It fails if the file exceeds limit bytes.
func ReadBytes(path string, limit int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return ReadAll(path, f, limit)
}

// ReadAll returns the bytes of r without decoding them. It fails as soon as r exceeds limit bytes; name is what the
// error calls r.
func ReadAll(name string, r io.Reader, limit int) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err != nil {
		return nil, err
	}
	if len(data) > limit {
		return nil, fmt.Errorf("%s: expected at most %d bytes, got more", name, limit)
	}
	return data, nil
}
