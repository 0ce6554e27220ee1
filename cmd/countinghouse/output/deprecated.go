// Package output forwards to the internal packages with which the commands print and exit.
//
// Deprecated: It has no public replacement.
package output

import (
	"io"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// The formats.
const (
	Human = output.Human
	JSON  = output.JSON
)

// The exit codes.
const (
	ExitOK          = program.ExitOK
	ExitFailed      = program.ExitFailed
	ExitUsage       = program.ExitUsage
	ExitUnavailable = program.ExitUnavailable
	ExitInterrupted = program.ExitInterrupted
)

// Format is the value of --output.
type Format = output.Format

// Printer prints a command's results and progress.
type Printer = output.Printer

// ExitError is an error that decides the exit code.
type ExitError = program.ExitError

// New returns a printer.
func New(format Format, out, progress io.Writer) *Printer { return output.New(format, out, progress) }

// Width returns the width of w, and whether w is a terminal.
func Width(w io.Writer) (columns int, terminal bool) { return output.Width(w) }

// Clip shortens s to width.
func Clip(s string, width int) string { return output.Clip(s, width) }

// Count formats a number for people.
func Count[T ~int | ~int32 | ~int64 | ~uint32 | ~uint64](n T) string { return output.Count(n) }

// Bytes formats a size for people.
func Bytes(n uint64) string { return output.Bytes(n) }

// Nanos formats a duration for people.
func Nanos(ns int64) string { return output.Nanos(ns) }

// Exit wraps err with an exit code; a nil err stays nil.
func Exit(code int, err error) error { return program.Exit(code, err) }

// ExitCode returns the exit code for err.
func ExitCode(err error) int { return program.ExitCode(err) }
