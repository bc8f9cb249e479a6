// Package input reads the files and streams that a user gives to a command, in the encodings that editors and shells
// produce. Its errors say which kind of file was given instead of the expected one.
package input

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/internal/charset"
)

// File is the content of a file or stream that a user has given to a command. All commands read through this file, so
// that they accept the same encodings and recognize the same mistakes.
type File struct {
	Name    string // for errors
	Data    []byte
	Regular bool // a regular file, which can be read again
}

// MaxFileBytes limits the size of a file of settings, certificates or keys.
const MaxFileBytes = 1 << 20

// openInput opens a file, which may be a pipe. The name "-" stands for stdin, unless that is nil.
func openInput(stdin io.Reader, name string) (io.ReadCloser, File, error) {
	if name == "-" && stdin != nil {
		return io.NopCloser(stdin), File{Name: "standard input"}, nil
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, File{}, err
	}
	info, err := f.Stat()
	if err == nil && info.IsDir() {
		err = fmt.Errorf("%s is a directory", name)
	}
	if err != nil {
		_ = f.Close() // read-only
		return nil, File{}, err
	}
	return f, File{Name: name, Regular: info.Mode().IsRegular()}, nil
}

// Read reads a whole file of up to limit bytes; see openInput.
func Read(stdin io.Reader, name string, limit int) (File, error) {
	r, in, err := openInput(stdin, name)
	if err != nil {
		return in, err
	}
	defer func() { _ = r.Close() }() // read-only
	in.Data, err = io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err == nil && len(in.Data) > limit {
		return File{}, fmt.Errorf("%s is larger than %d bytes", in.Name, limit)
	}
	return in, err
}

// ReadText reads a text file; see input.text.
func ReadText(stdin io.Reader, name string, limit int, expected string) (string, error) {
	in, err := Read(stdin, name, limit)
	if err != nil {
		return "", err
	}
	return in.Text(expected)
}

// ErrEmpty marks a file that has only white space.
var ErrEmpty = errors.New("is empty")

// Text returns the content as UTF-8 with "\n" line endings. It fails for an empty file, a binary file and PEM. expected
// describes the right content, such as "a schema".
func (in File) Text(expected string) (string, error) {
	decoded := charset.Decode(in.Data)
	if kind := foreignKind(in.Data, decoded); kind != "" {
		return "", fmt.Errorf("%s is %s, not %s", in.Name, kind, expected)
	}
	if strings.TrimSpace(decoded) == "" {
		return "", fmt.Errorf("%s %w; expected %s", in.Name, ErrEmpty, expected)
	}
	return decoded, nil
}

// CheckEncoding returns an error if text has replaced bytes of the file that are not valid in its encoding.
func (in File) CheckEncoding(decoded string) error {
	before, _, replaced := strings.Cut(decoded, charset.Replacement)
	if !replaced || bytes.Contains(in.Data, []byte(charset.Replacement)) {
		return nil
	}
	return fmt.Errorf("%s (line %d) is not valid UTF-8; use UTF-8 encoding", in.Name, 1+strings.Count(before, "\n"))
}

// signatures are the first bytes of the binary files that are mistaken for text.
var signatures = map[string]string{
	"\xfe\xed\xfe\xed": "a Java keystore", "\xce\xce\xce\xce": "a Java keystore",
	"\x30\x82": "a PKCS12 store or a DER certificate", "\x30\x80": "a PKCS12 store",
	"\x1f\x8b": "a gzip file", "PK\x03\x04": "a ZIP archive",
}

// foreignKind describes a file that is neither settings nor other plain text, or returns "".
func foreignKind(data []byte, decoded string) string {
	for signature, kind := range signatures {
		if bytes.HasPrefix(data, []byte(signature)) {
			return kind
		}
	}
	switch {
	case strings.HasPrefix(strings.TrimSpace(decoded), "-----BEGIN "):
		return "a PEM certificate or key"
	case strings.ContainsRune(decoded, 0):
		return "a binary file"
	}
	return ""
}

// yamlNesting matches a key without a value that is followed by an indented key or by a list.
var yamlNesting = regexp.MustCompile(`(?m)^[\w.-]+: *\n(?: *(?:#.*)?\n)*(?: +["']?[\w.-]+["']?:| *- )`)

// StructuredKind returns the name of the format of a text that has nested values, or "".
func StructuredKind(decoded string) string {
	switch start := strings.TrimSpace(decoded); {
	case strings.HasPrefix(start, "{"):
		return "JSON"
	case strings.HasPrefix(start, "<"):
		return "XML"
	case yamlNesting.MatchString(decoded):
		return "YAML"
	}
	return ""
}

// ReadCredential reads a file with certificates or keys: PEM in any encoding, or else a binary store.
func ReadCredential(name string) (content string, isPEM bool, err error) {
	in, err := Read(nil, name, MaxFileBytes)
	if err != nil {
		return "", false, err
	}
	decoded := charset.Decode(in.Data)
	switch {
	case strings.Contains(decoded, "-----BEGIN "):
		return strings.ReplaceAll(decoded, "\ufeff", ""), true, nil // concatenated files have a mark each
	case strings.TrimSpace(decoded) == "":
		return "", false, fmt.Errorf("%s %w; expected PEM or a PKCS12 store", name, ErrEmpty)
	}
	return string(in.Data), false, nil
}

// maxPasswordBytes limits the length of a password.
const maxPasswordBytes = 4 << 10

// ReadPassword returns the first line of a file. It does not wait for the end of a stream.
func ReadPassword(stdin io.Reader, flag, file string) (string, error) {
	r, in, err := openInput(stdin, file)
	if err != nil {
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	defer func() { _ = r.Close() }() // read-only
	lines := bufio.NewScanner(io.LimitReader(charset.NewTextReader(r), maxPasswordBytes+1))
	lines.Split(new(LineSplitter).Split)
	lines.Scan()
	if err := lines.Err(); err != nil {
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	password := lines.Text()
	kind := foreignKind([]byte(password), password)
	if password == "{" || password == "---" {
		kind = "JSON or YAML"
	}
	switch {
	case kind != "":
		return "", fmt.Errorf("%w: %s: %s is %s, not a password", admin.ErrUsage, flag, in.Name, kind)
	case password == "":
		return "", fmt.Errorf("%w: %s: invalid password: the first line of %s is empty", admin.ErrUsage, flag, in.Name)
	case len(password) > maxPasswordBytes:
		return "",
			fmt.Errorf("%w: %s: invalid password: the first line of %s is longer than %d bytes", admin.ErrUsage, flag,
				in.Name, maxPasswordBytes)
	}
	return password, nil
}
