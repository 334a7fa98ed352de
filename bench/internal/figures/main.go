// Command figures copies the headline figures of the benchmark page to the pages that repeat them. Run it in bench/.
package main

import (
	"bytes"
	"embed"
	"log"
	"os"
	"path/filepath"
	"text/template"

	"github.com/admitd/admit/bench/internal/pagepart"
)

//go:embed *.tmpl
var templates embed.FS

// targets maps each page, from the repository's root, to the template of its part named "figures".
var targets = map[string]string{
	"README.md":                    "readme.tmpl",
	"docs/guides/grpc.md":          "grpc.tmpl",
	"docs/operate/sizing.md":       "sizing.tmpl",
	"docs/reference/benchmarks.md": "reference.tmpl",
}

func main() {
	for target, name := range targets {
		text, err := render("..", name)
		if err == nil {
			err = pagepart.Write(filepath.Join("..", target), "figures", text)
		}
		if err != nil {
			log.Fatal(err)
		}
	}
}

func render(root, name string) ([]byte, error) {
	source, err := os.ReadFile(filepath.Join(root, "bench/README.md"))
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = template.Must(template.ParseFS(templates, name)).Option("missingkey=error").Execute(&out, page(source))
	return out.Bytes(), err
}
