package sites

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

// MayBegin is succession.Config.MayBegin. It fails unless the lake and the other site are known to have no records: empty
// shards beside them are what a lost site looks like.
func (d *Driver) MayBegin(ctx context.Context) error {
	err := d.checkOthersEmpty(ctx)
	d.report(beginProblem, err)
	return err
}

func (d *Driver) checkOthersEmpty(ctx context.Context) (err error) {
	if d.Lake != nil {
		_, err = d.checkEmpty(ctx, d.Lake.Source, "the lake of the exporter at "+d.Lake.Address,
			"restore the shards from it, with spec.restore or \"countinghouse restore\", or give a new venue a new lake")
	}
	if d.Other != nil {
		has, otherErr := d.checkEmpty(ctx, d.Other, "the other site, "+d.Address+",",
			"if that site trades, start this one with --replica; if it is a replica, promote it")
		if has || err == nil { // a replica loses less than a restore
			err = otherErr
		}
	}
	return err
}

func (d *Driver) checkEmpty(ctx context.Context, s Source, what, remedy string) (hasRecords bool, _ error) {
	ctx, cancel := d.Host.WithTimeout(ctx, answerWait)
	defer cancel()
	switch has, err := s.Status(ctx); {
	case err != nil && d.Init:
	case status.Code(err) == codes.Unimplemented:
		return false, fmt.Errorf("%w until %s says that it has no records: check that address, or upgrade the program there", succession.ErrUnbegun, what)
	case err != nil:
		return false, fmt.Errorf("%w until %s says that it has no records: %s", succession.ErrUnbegun, what, status.Convert(err).Message())
	case has.End > 0:
		return true, fmt.Errorf("%w, because %s has %d records: %s", succession.ErrUnbegun, what, has.End, remedy)
	}
	return false, nil
}

// awaitBeginning returns once a start would not fail with succession.ErrUnbegun, or with true once this site must follow
// the other.
func (d *Driver) awaitBeginning(ctx context.Context) (follows bool) {
	defer d.report(beginProblem, nil)
	for ; ctx.Err() == nil; d.Host.Sleep(ctx, tradeEvery/2) {
		own, _ := d.look(ctx) // the start reports silent storage
		if d.mustFollow(own, false) {
			return true
		}
		if own.GetEnd() > 0 {
			return false
		}
		err := d.checkOthersEmpty(ctx)
		if err == nil || d.isRestored(ctx) {
			return false
		}
		d.report(beginProblem, err)
		if ends, _ := d.Storage().ReadEnds(ctx); ends.GlobalSeq() > 0 { // it waits for a restore that is under way
			return false
		}
	}
	return false
}

// isRestored reports whether the shards soon say that they have records. After a restore, their journal has none.
func (d *Driver) isRestored(ctx context.Context) bool {
	ctx, cancel := d.Host.WithTimeout(ctx, answerWait)
	defer cancel()
	ends, _ := d.Storage().ReadEnds(ctx)
	return ends.GlobalSeq() > 0
}

// Refusal returns why this process takes no requests, or "" if the site is no reason.
func (d *Driver) Refusal() (why string) {
	d.locked(func() {
		if err := d.problems[beginProblem]; d.follows {
			why = pb.ReplicaRefusal
		} else if err != nil {
			why = err.Error()
		}
	})
	return why
}
