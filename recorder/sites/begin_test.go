package sites

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

type failing struct {
	Source
	code codes.Code
}

func (f failing) Status(context.Context) (*pb.SiteStatus, error) {
	return nil, status.Error(f.code, "no answer")
}

func TestNoVenueBeginsBesideWhatCannotBeAsked(t *testing.T) {
	for _, code := range []codes.Code{codes.Unavailable, codes.Unimplemented, codes.PermissionDenied} {
		for _, c := range []Config{{Lake: &Lake{Source: failing{code: code}}}, {Other: failing{code: code}}} {
			if err := replicaWith(c).MayBegin(t.Context()); !errors.Is(err, succession.ErrUnbegun) {
				t.Errorf("%v: %v", code, err)
			}
			c.Init = true
			if err := replicaWith(c).MayBegin(t.Context()); err != nil {
				t.Errorf("%v, with Init: %v", code, err)
			}
		}
	}
}
