// Package docs holds tests that check the pages in docs, and the byte tables beside the
// codecs, against the code. They write docs/reference/metrics.md and docs/reference/flags.md.
package docs
