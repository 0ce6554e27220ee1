// Package fact has the answer to a question that was put to another part: yes, no, or unknown.
//
// A time-out, an error, or a part that cannot read its own files gives Unknown. So a decision that destroys something
// asks for "== Yes" or "== No", and never for "!=".
package fact

// Truth is an answer. The zero value is Unknown.
type Truth uint8

// The answers.
const (
	Unknown Truth = iota
	No
	Yes
)

// Of returns the answer of a part that knows.
func Of(yes bool) Truth {
	if yes {
		return Yes
	}
	return No
}

// All is No if one answer is, and otherwise Unknown if one is.
func All(answers ...Truth) Truth {
	all := Yes
	for _, a := range answers {
		if a == No {
			return No
		}
		all = min(all, a)
	}
	return all
}

func (t Truth) String() string { return [...]string{"unknown", "no", "yes"}[t] }
