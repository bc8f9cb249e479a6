// Package text decodes untrusted strings and formats them for display.
//
// Clients may send bytes that are not valid UTF-8. The protocols decode them once, during request decoding, as Java
// clients and brokers do:
//
//	group = text.Decode(group) // "caf\xe9" becomes "caf�"
//
// All later code sees valid UTF-8, which may still contain line breaks or terminal escapes, or be 32 KiB long. Names
// are therefore escaped and truncated for display:
//
//	fmt.Fprintln(table, text.Name(group)) // in a table, an error message or a log line
//
// The package is stateless and protocol-independent.
package text
