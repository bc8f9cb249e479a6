package schemacmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"

	"github.com/pmezard/go-difflib/difflib"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/cli"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/cmd/duolog/output"
	"github.com/duolog/duolog/internal/text"
)

// maxSchemaFile is above the registry's limit, so that the registry reports it.
const maxSchemaFile = 4 << 20

// File holds the flags that describe a schema in a file.
type File struct {
	kind       string
	references []string
	normalize  bool
}

func (f *File) addFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.kind, "type", "", "avro, protobuf or json; by default from the file's extension: .avsc, "+
		".proto or .json")
	cmd.Flags().StringArrayVar(&f.references, "reference", nil,
		"NAME=SUBJECT[:VERSION]: the schema that a type name, import or $ref stands for; repeatable")
	cmd.Flags().BoolVar(&f.normalize, "normalize", false, "sort the parts of the schema whose order means nothing")
}

// Read reads a schema from a file, or from standard input for "-".
func (f *File) Read(cmd *cobra.Command, name string) (s sr.Schema, err error) {
	byExtension := map[string]string{".avsc": "avro", ".proto": "protobuf", ".json": "json"}
	kind := cmp.Or(f.kind, byExtension[strings.ToLower(path.Ext(name))])
	if kind == "" || s.Type.UnmarshalText([]byte(strings.ToUpper(kind))) != nil {
		return s, fmt.Errorf("%w: set --type to avro, protobuf or json", admin.ErrUsage)
	}
	for _, given := range f.references {
		r := sr.SchemaReference{Version: latestVersion}
		r.Name, r.Subject, _ = strings.Cut(given, "=")
		if r.Name == "" || r.Subject == "" {
			return s, fmt.Errorf("%w: --reference %q is not of the form NAME=SUBJECT[:VERSION]", admin.ErrUsage, given)
		}
		if i := strings.LastIndexByte(r.Subject, ':'); i > 0 { // a subject in a context has colons too
			if version, err := versionArgument([]string{r.Subject[i+1:]}, 0); err == nil {
				r.Subject, r.Version = r.Subject[:i], version
			}
		}
		s.References = append(s.References, r)
	}
	in, err := input.Read(cmd.InOrStdin(), name, maxSchemaFile)
	if err != nil {
		return s, err
	}
	s.Schema, err = in.Text("a schema")
	if err == nil && s.Type != sr.TypeProtobuf { // protoc accepts any bytes in comments
		err = in.CheckEncoding(s.Schema)
	}
	if err == nil && isRegistryObject(s.Schema) {
		err = fmt.Errorf(`%s is a request or response of a registry, not a schema; use the text of its field "schema"`,
			in.Name)
	}
	return s, err
}

// isRegistryObject reports whether a text wraps a schema as the registry's API does. As a JSON schema, it would have
// only unknown keywords and so accept every document.
func isRegistryObject(content string) bool {
	var fields map[string]any
	if json.Unmarshal([]byte(content), &fields) != nil {
		return false
	}
	_, hasSchema := fields["schema"].(string)
	for _, name := range []string{
		"schema", "schemaType", "references", "metadata", "ruleSet", "subject", "version", "id", "guid", "ts", "deleted",
	} {
		delete(fields, name)
	}
	return hasSchema && len(fields) == 0
}

func (f *File) params(ctx context.Context, params ...sr.Param) context.Context {
	if f.normalize {
		params = append(params, sr.Normalize)
	}
	return sr.WithParams(ctx, params...)
}

func newSchemaRegister(env *cli.Env) *cobra.Command {
	var file File
	cmd := &cobra.Command{
		Use:   "register SUBJECT FILE",
		Short: "Add a version to a subject, if it is compatible",
		Example: `  duolog schema register orders-value order.avsc
  duolog schema register orders-value order.proto --reference money.proto=money:1`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := file.Read(cmd, args[1])
			if err != nil {
				return err
			}
			return env.CallRegistry(cmd, func(ctx context.Context, r *admin.Registry) error {
				var v sr.SubjectSchema
				path := "/subjects/" + url.PathEscape(args[0]) + "/versions"
				if err := r.Do(file.params(ctx), http.MethodPost, path, s, &v); err != nil {
					return admin.RegistryError(err)
				}
				return env.Printf(cmd.OutOrStdout(), v, "version %d of %s has id %d", v.Version, text.Escape(v.Subject),
					v.ID)
			})
		},
	}
	file.addFlags(cmd)
	return cmd
}

func newSchemaCheck(env *cli.Env) *cobra.Command {
	var file File
	cmd := &cobra.Command{
		Use:     "check SUBJECT FILE",
		Short:   "Check whether a schema is compatible with a subject; the exit code is 1 if not",
		Example: "  duolog schema check orders-value order.avsc",
		Args:    cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := file.Read(cmd, args[1])
			if err != nil {
				return err
			}
			return env.CallRegistry(cmd, func(ctx context.Context, r *admin.Registry) error {
				var result sr.CheckCompatibilityResult
				path := "/compatibility/subjects/" + url.PathEscape(args[0]) + "/versions"
				if err := r.Do(file.params(ctx, sr.Verbose), http.MethodPost, path, s, &result); err != nil {
					return admin.RegistryError(err)
				}
				value := map[string]any{"compatible": result.Is, "messages": result.Messages}
				if result.Is {
					return env.Printf(cmd.OutOrStdout(), value, "compatible with %s", text.Escape(args[0]))
				}
				err := env.Print(cmd.OutOrStdout(), value,
					func(w io.Writer) error { return output.PrintLines(w, result.Messages) })
				return errors.Join(err, fmt.Errorf("the schema is incompatible with %s", text.Escape(args[0])))
			})
		},
	}
	file.addFlags(cmd)
	return cmd
}

func newSchemaDiff(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "diff SUBJECT [FROM [TO]]",
		Short:   "Show the differences between two versions; by default between the last two",
		Example: "  duolog schema diff orders-value\n  duolog schema diff orders-value 1 3",
		Args:    cobra.RangeArgs(1, 3),
		RunE: func(cmd *cobra.Command, args []string) error {
			from, fromErr := versionArgument(args, 1)
			to, toErr := versionArgument(args, 2)
			if err := cmp.Or(fromErr, toErr); err != nil {
				return err
			}
			return env.CallRegistry(cmd, func(ctx context.Context, r *admin.Registry) error {
				all, err := r.SubjectVersions(ctx, args[0])
				if err != nil {
					return admin.RegistryError(err)
				}
				if len(args) == 1 {
					from = all[max(len(all)-2, 0)]
				}
				a, fromErr := r.SchemaByVersion(ctx, args[0], from)
				b, toErr := r.SchemaByVersion(ctx, args[0], to)
				if err := cmp.Or(fromErr, toErr); err != nil {
					return admin.RegistryError(err)
				}
				diff, err := difflib.GetUnifiedDiffString(difflib.UnifiedDiff{
					A: diffLines(a.Schema), FromFile: fmt.Sprint("version ", a.Version),
					B: diffLines(b.Schema), ToFile: fmt.Sprint("version ", b.Version), Context: 3,
				})
				if err != nil {
					return err
				}
				value := map[string]any{"subject": a.Subject, "from": a.Version, "to": b.Version, "diff": diff}
				return env.Print(cmd.OutOrStdout(), value, func(w io.Writer) error {
					return output.PrintLines(w,
						strings.Split(strings.TrimSuffix(cmp.Or(diff, "no differences"), "\n"), "\n"))
				})
			})
		},
	}
}

// schemaLines formats a schema for reading. The registry stores Avro and JSON Schema on one line.
func schemaLines(s sr.Schema) []string {
	var indented bytes.Buffer
	if s.Type != sr.TypeProtobuf && json.Indent(&indented, []byte(s.Schema), "", "  ") == nil {
		s.Schema = indented.String()
	}
	return strings.Split(strings.TrimSpace(strings.NewReplacer("\r\n", "\n", "\t", "  ").Replace(s.Schema)), "\n")
}

func diffLines(s sr.Schema) (lines []string) {
	for _, r := range s.References {
		lines = append(lines, fmt.Sprintf("reference %s=%s:%d\n", r.Name, r.Subject, r.Version))
	}
	for _, line := range schemaLines(s) {
		lines = append(lines, line+"\n")
	}
	return lines
}
