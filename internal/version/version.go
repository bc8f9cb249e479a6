// Package version holds the release number, so that a build without make and without tags reports it.
package version

// Release is the version of this source tree. CHANGELOG.md has a section for it.
const Release = "0.1.0"
