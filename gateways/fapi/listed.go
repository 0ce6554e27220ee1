package fapi

import (
	"context"
	"strings"

	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/listed"
)

// instrument is a listed instrument.
type instrument = listed.Instrument

// instrument looks up an instrument by name. It ignores case, unless an instrument has just this name.
func (s *Server) instrument(ctx context.Context, name string) (*instrument, error) {
	if name == "" {
		return nil, errcode.Fail(errcode.Missing, "symbol: is required")
	}
	in, err := s.listed.Find(ctx, name)
	if err != nil || in != nil {
		return in, err
	}
	return nil, errcode.Fail(errcode.Symbol, "Invalid symbol: %.64q is not listed", name)
}

// ofStream is instrument for the name of a stream, which is in lower case.
func (s *Server) ofStream(ctx context.Context, name string) (*instrument, error) {
	if name == strings.ToLower(name) {
		if in, err := s.listed.Folded(ctx, name); err != nil || in != nil {
			return in, err
		}
	}
	return s.instrument(ctx, name)
}

// now returns an instrument with its current prices.
func (s *Server) now(ctx context.Context, name string) (*instrument, error) {
	if _, err := s.instrument(ctx, name); err != nil {
		return nil, err
	}
	all, err := s.listed.Known(ctx, listed.Fresh)
	if err != nil {
		return nil, err
	}
	in := all.Find(name)
	if in == nil {
		return nil, errcode.Fail(errcode.Symbol, "Invalid symbol: %.64q is not listed", name)
	}
	return in, nil
}

// optionalSymbol returns the name of the instrument that a call names, or "" if it names none.
func (s *Server) optionalSymbol(r *request) (string, error) {
	if r.Values["symbol"] == "" {
		return "", nil
	}
	in, err := s.instrument(r, r.Values["symbol"])
	if err != nil {
		return "", err
	}
	return in.Name, nil
}
