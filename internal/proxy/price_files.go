package proxy

import (
	"fmt"

	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/proxy/billing"
)

// maxPriceFileBytes is ten times the size of LiteLLM's.
const maxPriceFileBytes = 32 << 20

// priceFiles are the routes' price files, by path.
type priceFiles map[string]map[string]billing.Price

func loadPriceFiles(routes []Route) (priceFiles, error) {
	files := priceFiles{}
	for _, r := range routes {
		if r.PricesFile == "" || files[r.PricesFile] != nil {
			continue
		}
		data, err := input.ReadFile(r.PricesFile, maxPriceFileBytes)
		if err != nil {
			return nil, fmt.Errorf("prices_file: %w", err)
		}
		if files[r.PricesFile], err = billing.ParseLiteLLM(data); err != nil {
			return nil, fmt.Errorf("prices_file: %s: %w", r.PricesFile, err)
		}
	}
	return files, nil
}
