package journal

import (
	"errors"
	"strings"
)

// onKubernetes says how to move an outbox away where there is no shell.
const onKubernetes = " (on Kubernetes, delete the pod's volume claim and then the pod: see \"Files in a pod\" in docs/repair/README.md)"

// The parts of delivery's errors that fit only the exchange. ForWriter has their counterparts.
const (
	AnotherHasWritten = "another exchange has written since"
	LaterExchange     = "an exchange that started after this one"
	AdviceMoveOutbox  = "move the outbox away to continue from the shards" + onKubernetes
	AdviceOwnShards   = "give the exchange its own shards"
	AdviceAcceptLoss  = "give them up with --accept-loss"
	AdviceStartEmpty  = "start once with an empty outbox and --accept-loss"
	AdviceRestart     = "restart the exchange"
)

// ErrAnotherHasWritten is the cause of an ErrDiverged if storage has records that the outbox lacks, or has others in their place.
var ErrAnotherHasWritten = errors.New(AnotherHasWritten)

// ForWriter rewords an error for the writer of a foreign engine, which makes no history cut and can publish again.
func ForWriter(err error, outboxDir string) error {
	if err == nil {
		return nil
	}
	move := "move " + outboxDir + " away" + onKubernetes + ", start again, and publish from the sequence number that the start reports"
	restore := "restore all shards from the lake unless you just did, " + move
	return &rewordedError{err, strings.NewReplacer(
		AnotherHasWritten, "another writer has written since",
		LaterExchange, "a writer that started after this one",
		AdviceMoveOutbox, move,
		AdviceOwnShards, "give this engine its own shards",
		AdviceAcceptLoss, restore,
		AdviceStartEmpty, restore,
		AdviceRestart, "restart the writer",
	).Replace(err.Error())}
}

type rewordedError struct {
	cause error
	text  string
}

func (e *rewordedError) Error() string { return e.text }

func (e *rewordedError) Unwrap() error { return e.cause }
