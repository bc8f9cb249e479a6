// Package buildinfo holds the release number, so that a build without make and without tags reports it.
package buildinfo

// Version is the release of this source tree. CHANGELOG.md has a section for it.
const Version = "0.2.0"
