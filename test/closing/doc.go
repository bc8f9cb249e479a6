// Package closing follows docs/security.md#close-an-open-cluster with a cluster that clients use meanwhile. It also checks that a closed cluster takes new
// certificates, passwords and rules on all nodes, and that it shows no secret.
package closing
