package proxy

import (
	"errors"
	"fmt"
	"slices"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
	"github.com/admitd/admit/internal/input"
)

// maxPriceFileBytes is ten times the size of LiteLLM's price file.
const maxPriceFileBytes = 32 << 20

// priceFiles are the routes' price files, by path.
type priceFiles map[string]map[string]billing.Price

// reload reads the routes' price files again. It returns a result even with an error: an invalid file keeps its last
// good content, or is nil if it has none.
func (f priceFiles) reload(routes []Route) (priceFiles, error) {
	next, wrong := priceFiles{}, []error(nil)
	for _, r := range routes {
		if _, read := next[r.PricesFile]; read || r.PricesFile == "" {
			continue
		}
		prices, err := readPriceFile(r.PricesFile)
		next[r.PricesFile] = prices
		if err != nil {
			next[r.PricesFile], wrong = f[r.PricesFile], append(wrong, fmt.Errorf("prices_file: %w", err))
		}
	}
	return next, errors.Join(wrong...)
}

func readPriceFile(path string) (map[string]billing.Price, error) {
	data, err := input.ReadFile(path, maxPriceFileBytes)
	if err != nil {
		return nil, err
	}
	prices, err := billing.ParseLiteLLM(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return prices, nil
}

// cover reports whether the price file of every route that names one is loaded.
func (f priceFiles) cover(routes []Route) bool {
	return !slices.ContainsFunc(routes, func(r Route) bool { return r.PricesFile != "" && f[r.PricesFile] == nil })
}
