package main

import (
	"strings"
	"testing"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/output"
)

func TestStatusMarksAPairWithoutAnActiveExchange(t *testing.T) {
	var out strings.Builder
	idle := new(exchangepb.RoleResponse)
	printExchanges(output.New(output.Human, &out, &out), []exchangeReport{
		{Pod: "a-0", Role: &exchangepb.RoleResponse{Active: true}}, {Pod: "a-1", Role: idle}, {Pod: "b-0", Role: idle},
	})
	if text := out.String(); strings.Count(text, "no active partner") != 1 || strings.Count(text, "b-0") != 2 {
		t.Error(text)
	}
}

func TestStatusPrintsTheWholeReasonOfAStall(t *testing.T) {
	var out strings.Builder
	stalled := conditionReport{Type: v1.ConditionStalled, Status: "True", Message: strings.Repeat("word ", 40) + "Insufficient"}
	printReport(output.New(output.Human, &out, &out), &report{Conditions: []conditionReport{stalled}})
	if !strings.Contains(out.String(), "Insufficient") {
		t.Error(out.String())
	}
}
