// Package plainacl parses the accounts of RocketMQ's plain_acl.yml.
package plainacl

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/cmd/duolog/input"
	"github.com/duolog/duolog/internal/charset"
	"github.com/duolog/duolog/internal/text"
)

// Parser holds the accounts of RocketMQ's plain_acl.yml files. Errors and warnings never quote a value that may be a
// secret key.
type Parser struct {
	Accounts []admin.Account
	Warnings []string
	file     string // the file being parsed
}

// yamlFields is a YAML mapping. Its values stay nodes, so that a numeric secret key keeps its digits.
type yamlFields map[string]yaml.Node

// take removes a field and returns its value, which is zero if the field is missing.
func (f yamlFields) take(name string) *yaml.Node {
	n := f[name]
	delete(f, name)
	return withoutAlias(&n)
}

func withoutAlias(n *yaml.Node) *yaml.Node { return cmp.Or(n.Alias, n) }

func (p *Parser) errorAt(n *yaml.Node, format string, args ...any) error {
	return fmt.Errorf("%s%s: %s", p.file, input.AtLine(n.Line), fmt.Sprintf(format, args...))
}

func (p *Parser) warnAt(n *yaml.Node, format string, args ...any) {
	p.Warnings = append(p.Warnings, p.errorAt(n, format, args...).Error())
}

// Parse adds the accounts of a file.
func (p *Parser) Parse(in input.File) error {
	content, err := in.Text("RocketMQ's plain_acl.yml")
	if err != nil {
		return err
	}
	file := in.Name
	p.file = file
	before := len(p.Accounts)
	for documents := yaml.NewDecoder(strings.NewReader(content)); ; {
		var document yaml.Node
		err := documents.Decode(&document)
		switch {
		case errors.Is(err, io.EOF) && len(p.Accounts) == before:
			return fmt.Errorf("%s contains no accounts", file)
		case errors.Is(err, io.EOF):
			return nil
		case err != nil && strings.Contains(err.Error(), "anchor"): // the error quotes the value
			return fmt.Errorf("%s: unknown YAML anchor; quote values that start with *", file)
		case err != nil:
			return fmt.Errorf("%s: %w", file, err)
		}
		if err := p.parseDocument(document.Content[0]); err != nil {
			return err
		}
	}
}

func (p *Parser) parseDocument(n *yaml.Node) error {
	if input.IsEmptyNode(n) {
		return nil
	}
	fields, err := p.mapping(n, "the file")
	if err != nil {
		return err
	}
	if addresses := fields.take("globalWhiteRemoteAddresses"); len(addresses.Content) > 0 {
		p.warnAt(addresses, "globalWhiteRemoteAddresses is not imported: clients at these addresses need credentials")
	}
	accounts, err := p.sequence(fields.take("accounts"), "accounts")
	if err != nil {
		return err
	}
	fields.take("dataVersion") // RocketMQ counts its changes to the file
	if err := p.checkUnused(fields, "the file"); err != nil {
		return err
	}
	for _, account := range accounts {
		if err := p.parseAccount(withoutAlias(account)); err != nil {
			return err
		}
	}
	return nil
}

func (p *Parser) mapping(n *yaml.Node, description string) (fields yamlFields, err error) {
	if n.Kind != yaml.MappingNode || n.Decode(&fields) != nil {
		return nil, p.errorAt(n, "%s must be a mapping with unique keys", description)
	}
	return fields, nil
}

func (p *Parser) sequence(n *yaml.Node, name string) ([]*yaml.Node, error) {
	if n.Kind != yaml.SequenceNode && !input.IsEmptyNode(n) {
		return nil, p.errorAt(n, "%s must be a list", name)
	}
	return n.Content, nil
}

func (p *Parser) parseAccount(n *yaml.Node) error {
	fields, err := p.mapping(n, "an account")
	if err != nil {
		return err
	}
	var a admin.Account
	if a.AccessKey, err = p.key(n, fields, "accessKey"); err != nil {
		return err
	}
	if a.SecretKey, err = p.key(n, fields, "secretKey"); err != nil {
		return err
	}
	switch {
	case a.AccessKey == "*":
		return p.errorAt(n, "accessKey must not be *, which means all users in an ACL")
	case slices.ContainsFunc(p.Accounts, func(other admin.Account) bool { return other.AccessKey == a.AccessKey }):
		return p.errorAt(n, "duplicate account %q", a.AccessKey)
	}
	if flag := fields.take("admin"); !input.IsEmptyNode(flag) {
		a.Admin = strings.EqualFold(flag.Value, "true")
		if !a.Admin && !strings.EqualFold(flag.Value, "false") &&
			flag.Decode(&a.Admin) != nil {
			return p.errorAt(flag, "admin must be true or false")
		}
	}
	if address := fields.take("whiteRemoteAddress"); !input.IsEmptyNode(address) {
		p.warnAt(address, "whiteRemoteAddress of account %q is not imported: its clients must sign their requests",
			a.AccessKey)
	}
	if a.Topics, err = p.permissions(fields, "defaultTopicPerm", "topicPerms"); err != nil {
		return err
	}
	if a.Groups, err = p.permissions(fields, "defaultGroupPerm", "groupPerms"); err != nil {
		return err
	}
	p.Accounts = append(p.Accounts, a)
	return p.checkUnused(fields, fmt.Sprintf("account %q", a.AccessKey))
}

// checkUnused returns an error for a field that was not taken. A misspelled field could drop a DENY rule.
func (p *Parser) checkUnused(fields yamlFields, owner string) error {
	if len(fields) == 0 {
		return nil
	}
	name := slices.Min(slices.Collect(maps.Keys(fields)))
	n := fields.take(name)
	if input.IsEmptyNode(n) { // a missing space turns "secretKey:secret" into a name
		return p.errorAt(n, "%s has an unknown field without a value", owner)
	}
	return p.errorAt(n, "%s has the unknown field %.60q", owner, name)
}

// key returns the access key or the secret key of an account.
func (p *Parser) key(account *yaml.Node, fields yamlFields, name string) (string, error) {
	n := fields.take(name)
	switch {
	case input.IsEmptyNode(n) || n.Kind != yaml.ScalarNode:
		return "", p.errorAt(account, "the account has no %s; quote values that start with a special character", name)
	case strings.Contains(n.Value, charset.Replacement) || !text.IsPrintable(n.Value):
		return "", p.errorAt(n, "%s is not printable text; use UTF-8 encoding", name)
	}
	return n.Value, nil
}

// permissions parses an account's default and named permissions for topics or groups. As in RocketMQ, the default is
// DENY, and the last entry for a name applies.
func (p *Parser) permissions(fields yamlFields, defaultField, listField string) (admin.Permissions, error) {
	all := admin.Permissions{Default: "DENY", Named: map[string]string{}}
	valid := []string{"DENY", "PUB", "SUB", "PUB|SUB", "SUB|PUB", "ANY"}
	const choices = "DENY, PUB, SUB or PUB|SUB"
	if n := fields.take(defaultField); !input.IsEmptyNode(n) {
		all.Default = strings.TrimSpace(n.Value)
		if !slices.Contains(valid, all.Default) {
			return all, p.errorAt(n, "%s must be %s", defaultField, choices)
		}
	}
	entries, err := p.sequence(fields.take(listField), listField)
	for _, n := range entries {
		name, permission, _ := strings.Cut(withoutAlias(n).Value, "=")
		name, permission = strings.TrimSpace(name), strings.TrimSpace(permission)
		switch {
		case input.IsEmptyNode(n):
		case name == "" || !slices.Contains(valid, permission):
			return all, p.errorAt(n, "an entry of %s must be NAME=PERMISSION, with %s", listField, choices)
		case strings.ContainsAny(name, "*,"+charset.Replacement):
			p.warnAt(n, "entry %q ignored: RocketMQ compares names literally, and no resource has this name", name)
		default:
			all.Named[name] = permission
		}
	}
	return all, err
}
