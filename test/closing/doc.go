// Package closing runs the procedure in docs/security.md#close-an-open-cluster against a cluster under client load. It
// also checks that a secured cluster applies new certificates, passwords and ACLs on all nodes and exposes no secrets.
package closing
