// Command release builds the release artifacts: archives for Linux, macOS and Windows, Debian packages with a systemd
// unit, an image file for `docker load`, and their checksums. `make release` runs it; it needs only Go.
//
//	go run ./cmd/release -version v0.2.0 -to bin/release
//	go run ./cmd/release -image -to bin/image -platforms linux/arm64
//	go run ./cmd/release -try
//
// With -try it builds the package for this machine, installs it in an empty root and smoke-tests it there. It then
// tests a program that imports package duolog, which requires access to the module proxy.
//
// All files carry the commit's timestamp, so builds are reproducible.
package main
