// Package fapi serves an exchange through the API that clients of USD-margined futures use: signed REST calls under
// /fapi, and streams over WebSocket. It implements the calls that trading bots make.
//
// Three things differ between such clients and the exchange, and this package translates:
//
//   - They identify an account by an API key. The gateway's key file maps keys to accounts.
//   - They have one position in an instrument, above or below zero. An account of the exchange can hold
//     long and short lots at once, and an order says whether it opens or closes; package oneway chooses.
//   - Their client order ids are strings, the exchange's are numbers; packages clientid and names convert them.
//
// Answers and events wait until their records are in the journal; docs/reference/answers.md has the exceptions.
//
// The package has no persistent state. A request for a feature that the exchange lacks is rejected. In answers, such a
// feature has a neutral value; docs/reference/futures-api.md lists them.
//
// No value stands in for one that cannot be read. A query fails instead. The field is left out if the value is gone for
// good, and in events and answers to changes, which must not fail.
package fapi
