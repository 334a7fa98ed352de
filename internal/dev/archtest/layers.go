package archtest

import (
	"fmt"
	"slices"
	"strings"
)

// layers lists the module's top-level folders, highest first. A package imports only from its own folder and from
// those below it. Go's rule for internal directories keeps each program's and each layer's parts private.
var layers = []string{"e2e", "examples", "cmd", "server", "raftstore", "client", "internal", "admission", "proto"}

// checkLayers returns one message for each import that goes against the order of the layers.
func checkLayers(pkgs []goPackage) []string {
	var wrong []string
	for _, p := range pkgs {
		from := layerOf(p.ImportPath)
		if !slices.Contains(layers, from) {
			wrong = append(wrong, fmt.Sprintf("%s is in no layer: move it into one of %q", p.ImportPath, layers))
			continue
		}
		for _, imported := range p.Imports {
			if isAbove(layerOf(imported), from) {
				wrong = append(wrong, fmt.Sprintf("%s imports %s, which is in a higher layer", p.ImportPath, imported))
			}
		}
		for _, imported := range slices.Concat(p.TestImports, p.XTestImports) {
			// The engine's tests use the helpers in internal/, as all tests do.
			if to := layerOf(imported); to != "internal" && isAbove(to, from) {
				wrong = append(wrong, fmt.Sprintf("a test of %s imports %s, which is in a higher layer", p.ImportPath, imported))
			}
		}
		if from == "client" && slices.Contains(p.Deps, modulePath+"/admission") {
			wrong = append(wrong, p.ImportPath+" depends on the engine; programs embed the client, so it sees only the API")
		}
	}
	return wrong
}

// layerOf returns the top-level folder of a package of this module, and "" for any other package.
func layerOf(importPath string) string {
	path, ours := strings.CutPrefix(importPath, modulePath+"/")
	if !ours {
		return ""
	}
	folder, _, _ := strings.Cut(path, "/")
	return folder
}

func isAbove(layer, other string) bool {
	return slices.Contains(layers[:slices.Index(layers, other)], layer)
}
