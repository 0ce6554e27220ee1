package main

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/sidecarpb"
)

func TestASidecarThatIsCutOffHandsOverWithoutLoss(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := newSidecars(t)
	direct := s.MapPath
	var cuts [2]func()
	for i := range cuts {
		s.MapPath, cuts[i] = testcluster.Cuttable(t, s.Cluster)
		s.start(i)
	}
	s.MapPath = direct
	s.publish(0)
	active, standby := s.roles()
	cuts[active]()

	answer := new(sidecarpb.Status)
	err := s.call(standby, sidecarpb.Sidecar_Publish_FullMethodName, tradeAfter(s.sequence, false), answer)
	if err != nil || answer.Sequence != s.sequence+10 || answer.DurableSequence != s.sequence {
		t.Fatalf("a plain answer after the durable transaction %d: %v, %v", s.sequence, answer, err)
	}
	s.sequence += 10
	s.publish(standby)
	eventually(t, "the handover", func() error {
		if role := s.role(standby); !role.Active {
			return fmt.Errorf("%v", role)
		}
		return nil
	})
	s.publish(active)
	s.expectEachTradeOnce()
}

func TestASidecarsStandbyWaitsForNoUnansweredTransaction(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := newSidecars(t)
	s.start(0)
	s.start(1)
	s.publish(0)
	active, standby := s.roles()
	s.KillShard("journal")
	failed := make(chan error, 1)
	go func() {
		failed <- s.call(active, sidecarpb.Sidecar_Publish_FullMethodName, tradeAfter(s.sequence, true), new(sidecarpb.Status))
	}()
	eventually(t, "the transaction is overdue", func() error {
		if role := s.role(active); role.StalledSeconds < 2 {
			return fmt.Errorf("%v", role)
		}
		return nil
	})
	s.kill(s.programs[active])
	if err := <-failed; err == nil {
		t.Fatal("a durable answer without storage")
	}
	if err := s.StartShard(t.Context(), "journal"); err != nil {
		t.Fatal(err)
	}

	const listing = `{"engine":"spot","after":%d,"listings":[{"instrument":"ABC","tick":"%s"}]}`
	s.expect("POST", s.http[standby]+"/v1/list", fmt.Sprintf(listing, s.sequence+10, "0.1"), http.StatusBadRequest, "publish from there first")
	s.publish(standby)
	s.expect("POST", s.http[standby]+"/v1/list", fmt.Sprintf(listing, s.sequence-10, "0.1"), http.StatusBadRequest, "would undo")
	s.expect("POST", s.http[standby]+"/v1/list", fmt.Sprintf(listing, s.sequence-10, "0.01"), http.StatusOK, "")
	s.publish(standby)
	s.expect("POST", s.http[standby]+"/v1/list", fmt.Sprintf(listing, s.sequence, "0.1"), http.StatusOK, "")
	order := tradeAfter(s.sequence, true)
	order.Transactions[0].Events[0].Body = &sidecarpb.Event_Order{Order: &sidecarpb.Order{OrderId: 1, Price: "1.25", Volume: 1, Side: sidecarpb.Side_SIDE_BUY}}
	s.send(standby, order, codes.InvalidArgument)
	s.expectEachTradeOnce()
}

func TestStatusFailsWhileNothingBecomesDurable(t *testing.T) {
	role := &exchangepb.RoleResponse{Active: true, StalledSeconds: 2}
	if err := (&clusterStats{exchanges: []exchangeRole{{Address: "a:1", Role: role}}}).check(); err != nil {
		t.Errorf("during an election: %v", err)
	}
	role.StalledSeconds = 9
	if err := (&clusterStats{exchanges: []exchangeRole{{Address: "a:1", Role: role}}}).check(); !strings.Contains(fmt.Sprint(err), "no record of a:1 has become durable for 9 s") {
		t.Errorf("got %v", err)
	}
}
