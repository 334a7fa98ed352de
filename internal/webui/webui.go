// Package webui serves the web UI, whose static files are embedded in the binary. The files contain no
// data. The UI fetches that from the JSON API, with the same authentication as any other caller.
package webui

import (
	"embed"
	"io/fs"
	"net/http"
)

//go:embed assets
var embedded embed.FS

// policy is the Content-Security-Policy. It lets the web UI load resources only from the node that
// served it.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// Asset returns a file of the web UI, such as "style.css". It panics if the program has no such file.
func Asset(name string) string {
	text, err := embedded.ReadFile("assets/" + name)
	if err != nil {
		panic(err)
	}
	return string(text)
}

// Handler serves the web UI at /, and its scripts, styles and images by file name.
func Handler() http.Handler {
	assets, err := fs.Sub(embedded, "assets")
	if err != nil {
		panic(err) // cannot happen: the directory is embedded
	}
	files := http.FileServerFS(assets)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		head := w.Header()
		head.Set("Content-Security-Policy", policy)
		head.Set("X-Content-Type-Options", "nosniff")
		head.Set("Referrer-Policy", "no-referrer")
		// No caching, so that the web UI never mixes old and new files after an upgrade.
		head.Set("Cache-Control", "no-store")
		files.ServeHTTP(w, r)
	})
}
