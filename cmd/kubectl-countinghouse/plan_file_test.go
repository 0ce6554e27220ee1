package main

import (
	"strings"
	"testing"
)

func TestPlanNamesTextThatKubectlWouldMisread(t *testing.T) {
	const head = "---\napiVersion: countinghouse.io/v1\nkind: InstrumentShard\n"
	for text, says := range map[string]string{
		`spec: {instruments: ["000001", A], replicas: 3, storage: {size: 5}}`: "",
		`spec: {instruments: [A, 000001]}`:                                    `spec.instruments[1]: kubectl reads 000001 as the value 1, not as text: write "000001", in quotes`,
		`spec: {instruments: [NULL]}`:                                         `write "NULL"`,
		`spec: {tls: {mode: Off}}`:                                            `write "Off"`,
		`metadata: {name: 01}`:                                                `write "01"`,
		`metadata: {labels: {on: a}}`:                                         `write "on"`,
	} {
		_, err := readFile(strings.NewReader(head+text), "-")
		if (err == nil) != (says == "") || err != nil && !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", text, err)
		}
	}
}
