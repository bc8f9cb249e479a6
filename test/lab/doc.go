// Command lab runs the checks that are not part of `go test`: benchmarks and third-party programs. Each has its own
// subcommand and can be run through `make`.
//
//	go run ./test/lab                       # lists the subcommands
//	go run ./test/lab soak -h               # shows the flags of one
//	go run ./test/lab bench list            # lists the benchmarks
package main
