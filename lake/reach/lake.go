package reach

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lake/internal/secret"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// OpenLake opens the lake of the flags --lake and --catalog-url. Errors name the flag.
func OpenLake(ctx context.Context, location string, o warehouse.Options) (*warehouse.Lake, error) {
	l, err := warehouse.Open(ctx, location, o)
	if err == nil {
		return l, nil
	}
	flag := "--lake"
	if errors.Is(err, warehouse.ErrCatalog) {
		flag = "--catalog-url"
	}
	return nil, fmt.Errorf("%w: %s: %w", program.ErrUsage, flag, err)
}

// ReadToken returns the token in a file, or "" if no file is named.
func ReadToken(flag, file string) (string, error) {
	if file == "" {
		return "", nil
	}
	token, err := secret.Read(file)
	if err != nil {
		return "", fmt.Errorf("%w: --%s: %w", program.ErrUsage, flag, err)
	}
	return token, nil
}
