package sites

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/recorder/journal"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	trunk  = "9c1f03aa5be27d40@0"
	branch = trunk + "/52e8b7c41d0a6f93@10"
)

type stated struct {
	Source
	status *pb.SiteStatus
}

func (s stated) Status(context.Context) (*pb.SiteStatus, error) { return s.status, nil }

type stateless struct{ Program }

func (stateless) Warm() Warm { return Warm{} }

func replicaWith(c Config) *Driver {
	c.Log, c.Program = slog.New(slog.DiscardHandler), stateless{}
	d := New(c)
	identity, _ := proto.Marshal(&storagepb.Identity{History: branch, Site: &storagepb.Site{Id: 7, Replica: true}})
	d.own = &journal.State{End: 12, IdentityBytes: identity}
	return d
}

func TestAReplicaOfNoTradingSiteIsNotReady(t *testing.T) {
	for id, want := range map[uint64]string{7: "this site itself", 8: "a replica too"} {
		d := replicaWith(Config{Other: stated{status: &pb.SiteStatus{Id: id, Replica: true, History: branch, End: 12}}})
		_, _ = d.askOther(t.Context())
		if at, _ := d.LastStatus(); at.Obstacle == "" || !strings.Contains(at.Problem+at.Obstacle, want) {
			t.Errorf("want %q: %v", want, at)
		}
	}
}

func TestALakeThatGoesBeyondTheForkIsAProblem(t *testing.T) {
	for end, foreign := range map[uint64]bool{10: false, 11: true} {
		synctest.Test(t, func(t *testing.T) {
			d := replicaWith(Config{Lake: &Lake{Source: stated{status: &pb.SiteStatus{History: trunk, End: end}}}})
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			d.watchLake(ctx)
			if at, _ := d.LastStatus(); strings.Contains(at.Problem, "lake") != foreign {
				t.Errorf("a lake with %d records: %v", end, at)
			}
		})
	}
}

func TestAnUnusableCertificateIsAProblem(t *testing.T) {
	fault := errors.New("it has expired")
	d := replicaWith(Config{Other: stated{status: &pb.SiteStatus{History: branch}}, CheckCertificate: func() error { return fault }})
	for _, want := range []string{fault.Error(), ""} {
		_, _ = d.askOther(t.Context())
		if at, _ := d.LastStatus(); at.Problem != want {
			t.Errorf("want the problem %q: %v", want, at)
		}
		fault = nil
	}
}
