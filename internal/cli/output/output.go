// Package output formats command-line output: tables and progress for people, JSON for
// machines.
package output

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"golang.org/x/term"
)

// Format is how results are printed.
type Format string

// The formats.
const (
	Human Format = "table"
	JSON  Format = "json"
)

// String returns the format's name.
func (f *Format) String() string { return string(*f) }

// Type names the flag's type in help texts.
func (f *Format) Type() string { return "format" }

// Set takes the value of the -o flag.
func (f *Format) Set(s string) error {
	switch Format(s) {
	case Human, JSON:
		*f = Format(s)
		return nil
	}
	return fmt.Errorf("unknown output format %q: use %q or %q", s, Human, JSON)
}

// Printer writes results to one stream and progress to another. It is safe for concurrent use,
// and calls never interleave.
type Printer struct {
	Format Format
	colour bool
	width  int

	mu    sync.Mutex // held while anything is printed; guards what follows
	out   io.Writer
	live  io.Writer // progress; nil when nobody watches
	drawn bool      // a progress line is on the screen

	lastFormat string // format of the last progress line printed to a non-terminal
	printedAt  time.Time
}

const (
	widthDefault = 80
	widthMin     = 20 // a terminal that reports this width or less is not believed
)

// New returns a printer of results to out. Progress goes to progress, in place
// when that is a terminal and as plain lines otherwise.
func New(format Format, out, progress io.Writer) *Printer {
	p := &Printer{Format: format, out: out, live: progress, width: widthDefault}
	if width, terminal := Width(out); terminal {
		p.colour, p.width = os.Getenv("NO_COLOR") == "", width
	}
	return p
}

// Width reports whether w is a terminal, and its width in columns.
func Width(w io.Writer) (columns int, terminal bool) {
	f, ok := w.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		return 0, false
	}
	if columns, _, err := term.GetSize(int(f.Fd())); err == nil && columns > widthMin {
		return columns, true
	}
	return widthDefault, true
}

// JSON prints v as one line of JSON.
func (p *Printer) JSON(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("print JSON: %w", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.endProgress()
	_, err = fmt.Fprintln(p.out, Visible(string(b)))
	return err
}

// Line prints a line of human text.
func (p *Printer) Line(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.endProgress()
	fmt.Fprintln(p.out, Visible(fmt.Sprintf(format, args...)))
}

// progressEvery is the minimum interval between progress lines of the same format on a non-terminal.
const progressEvery = 400 * time.Millisecond

// Progress shows the state of long-running work: in place on a terminal, otherwise as an
// occasional new line.
func (p *Printer) Progress(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.live == nil {
		return
	}
	line := fmt.Sprintf(format, args...)
	f, ok := p.live.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) {
		if format != p.lastFormat || time.Since(p.printedAt) >= progressEvery {
			p.lastFormat, p.printedAt = format, time.Now()
			fmt.Fprintln(p.live, line)
		}
		return
	}
	fmt.Fprintf(p.live, "\r\x1b[K%s", Clip(line, p.width-1))
	p.drawn = true
}

// Note prints a permanent line to the progress stream.
func (p *Printer) Note(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.live == nil {
		return
	}
	p.endProgress()
	fmt.Fprintln(p.live, Visible(fmt.Sprintf(format, args...)))
}

// Done clears the progress line. Call it before other output.
func (p *Printer) Done() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.endProgress()
}

// endProgress takes the progress line off the screen. The caller holds mu.
func (p *Printer) endProgress() {
	if p.drawn {
		fmt.Fprint(p.live, "\r\x1b[K")
		p.drawn = false
	}
}

// Good colours s as a success if colours are on.
func (p *Printer) Good(s string) string { return p.paint("32", s) }

// Bad colours s as a failure where colours are on.
func (p *Printer) Bad(s string) string { return p.paint("31", s) }

// Verdict returns good as Good does if ok, and else bad as Bad does.
func (p *Printer) Verdict(ok bool, good, bad string) string {
	if ok {
		return p.Good(good)
	}
	return p.Bad(bad)
}

func (p *Printer) paint(code, s string) string {
	if !p.colour {
		return s
	}
	return "\x1b[" + code + "m" + s + "\x1b[0m"
}

// Table prints rows below a header, which is omitted if it is all empty. Numeric columns are aligned to the right,
// others to the left.
func (p *Printer) Table(header []string, rows [][]string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.endProgress()
	rows = slices.Clone(rows)
	for i := range rows {
		rows[i] = AllVisible(rows[i])
	}
	widths, right := measure(header, rows)
	write := func(cells []string) {
		var b strings.Builder
		for i, c := range cells {
			pad := strings.Repeat(" ", max(0, widths[i]-utf8.RuneCountInString(c)))
			switch {
			case right[i]:
				b.WriteString(pad + c)
			case i < len(cells)-1:
				b.WriteString(c + pad)
			default:
				b.WriteString(c)
			}
			if i < len(cells)-1 {
				b.WriteString("  ")
			}
		}
		fmt.Fprintln(p.out, strings.TrimRight(b.String(), " "))
	}
	if strings.Join(header, "") != "" {
		write(header)
	}
	for _, row := range rows {
		write(row)
	}
}

func measure(header []string, rows [][]string) (widths []int, right []bool) {
	widths, right = make([]int, len(header)), make([]bool, len(header))
	for i, h := range header {
		widths[i], right[i] = utf8.RuneCountInString(h), len(rows) > 0
		for _, row := range rows {
			widths[i] = max(widths[i], utf8.RuneCountInString(row[i]))
			right[i] = right[i] && numeric(row[i])
		}
	}
	return widths, right
}

func numeric(s string) bool {
	return s == "" || s == "-" || strings.Trim(s, "0123456789., -+%") == ""
}

// Clip cuts s to width columns.
func Clip(s string, width int) string {
	if r := []rune(s); len(r) > width && width > 1 {
		return string(r[:width-1]) + "…"
	}
	return s
}

// Count prints n with separators between the thousands.
func Count[T ~int | ~int32 | ~int64 | ~uint32 | ~uint64](n T) string {
	s := fmt.Sprint(n)
	sign := ""
	if strings.HasPrefix(s, "-") {
		sign, s = "-", s[1:]
	}
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return sign + s
}

// Bytes prints n in the largest binary unit in which it is at least 1.
func Bytes(n uint64) string {
	units := []string{"B", "KiB", "MiB", "GiB", "TiB"}
	v, i := float64(n), 0
	for v >= 1024 && i < len(units)-1 {
		v, i = v/1024, i+1
	}
	if i == 0 {
		return fmt.Sprintf("%d B", n)
	}
	return fmt.Sprintf("%.1f %s", v, units[i])
}

// Nanos prints a duration given in nanoseconds with three digits or so.
func Nanos(ns int64) string {
	switch v := float64(ns); {
	case ns < 1000:
		return fmt.Sprintf("%d ns", ns)
	case ns < 1_000_000:
		return fmt.Sprintf("%.1f µs", v/1e3)
	case ns < 1_000_000_000:
		return fmt.Sprintf("%.1f ms", v/1e6)
	default:
		return fmt.Sprintf("%.2f s", v/1e9)
	}
}
