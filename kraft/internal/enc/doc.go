// Package enc encodes and decodes the fields of metadata records and commands: unsigned and zigzag varints (LEB128, as
// in encoding/binary), length-prefixed strings, and raw 16-byte ids.
//
// A Reader keeps its first error and returns zero values from then on, so that a decoder reads all fields and checks
// once, with Close, which also rejects trailing bytes. Every length and count is checked against the remaining input
// before anything is allocated.
//
//	w := enc.Writer{}
//	w.String("orders")
//	r := enc.NewReader(w.Bytes())
//	name := r.String(249)
//	err := r.Close()
package enc
