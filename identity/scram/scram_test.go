package scram

import "testing"

// Release v0.8 has made these verifiers. SASLprep would change or refuse the second password.
func TestStoredVerifiersFitTheirPasswords(t *testing.T) {
	for password, verifier := range map[string]string{
		"secret":                          "SCRAM-SHA-256$4096:2XPZlhLDZdLxVZhaQ1ZzIQ==$TVoz8CQyMBdaEqjTW5MIbaC9IiucEpYTwoBgz3yX35k=:Xa3UlDtqsJcBcxlLjqYYFqUZktkqxJaElCx0ltGqNf0=",
		"p\u00e4ss\u00a0\u2168\U0001f511": "SCRAM-SHA-256$4096:FxFl6uAU+IhKHxzlP5l1fQ==$aHCpGVSBjV8KzGP5FNGyP5g4PrxglAk2hNeiW61b5Yk=:V0xksYbslxlfUQ+LksSYbiPRQyUVcrlW2Akwxkg7C5U=",
	} {
		made, err := Of(password)
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{verifier, made} {
			if !Fits(text, password) || Fits(text, password+"x") {
				t.Errorf("%s must fit %q, and no other password", text, password)
			}
		}
	}
}
