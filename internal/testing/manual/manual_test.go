package manual

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/duolog/duolog/internal/testing/must"
)

// TestPages checks every link in this project's pages.
func TestPages(t *testing.T) {
	findings, err := Check(os.DirFS("../../.."))
	must.OK(t, err)
	for _, finding := range findings {
		t.Error(finding)
	}
}

// TestCheck checks that each kind of defect is found, without false positives.
func TestCheck(t *testing.T) {
	const chinese = "[首页](README.md) [监控](docs/zh-CN/monitoring.md)\n"
	good := map[string]string{
		"README.md": "# duolog\n[monitoring](docs/monitoring.md#what-to-look-at), [all](docs/), " +
			"[out](https://example.com/x)\n```sh\nmake run # here\n```\n",
		"README.zh-CN.md": chinese + "```sh\nmake run # 这里\n```\n",
		"docs/monitoring.md": "## What to look at?\n`[no](link.md)`\n```\n[no](link.md)\n```\n## What to look " +
			"at?\n[second](#what-to-look-at-1)\n",
		"docs/zh-CN/monitoring.md": "## 看什么\n[上面](#看什么)\n",
		"broker/http.go":           "// See docs/monitoring.md#what-to-look-at.\n",
	}
	for _, c := range []struct{ name, file, text, want string }{
		{"all is well", "", "", ""},
		{
			"a file that is not there", "docs/monitoring.md", "a\n[x](gone.md)",
			"docs/monitoring.md:2: gone.md: no such file",
		},
		{
			"a heading that is not there", "docs/zh-CN/monitoring.md", "[x](../monitoring.md#gone)",
			"docs/zh-CN/monitoring.md:1: ../monitoring.md#gone: no such heading",
		},
		{"an unlinked page", "docs/lost.md", "text", "README.md does not link to docs/lost.md"},
		{"a translation of nothing", "docs/zh-CN/lost.md", "text", "docs/zh-CN/lost.md has no original docs/lost.md"},
		{
			"another command in Chinese", "README.zh-CN.md", chinese + "```sh\nmake rum\n```\n",
			"README.md and README.zh-CN.md have different code, starting at block 1",
		},
		{
			"a comment that names no page", "broker/http.go", "// See docs/watching.md.",
			"broker/http.go: docs/watching.md: no such file",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			root := fstest.MapFS{}
			for name, text := range good {
				root[name] = &fstest.MapFile{Data: []byte(text)}
			}
			if c.file != "" {
				root[c.file] = &fstest.MapFile{Data: []byte(c.text)}
			}
			findings, err := Check(root)
			must.OK(t, err)
			if c.want == "" && len(findings) > 0 || c.want != "" && !slices.Contains(findings, c.want) {
				t.Errorf("found %q, want %q", findings, c.want)
			}
		})
	}
}

// TestCommands checks that invocations are found in every command position.
func TestCommands(t *testing.T) {
	page := Parse("x.md", "Run `duolog doctor`, not `duolog`.\n```sh\nbin/duolog produce hello 'it is paid' --key "+
		"\\\n  order-42   # a comment\n"+
		"A=1 duolog start & duolog health | grep duolog\necho duolog start\n```\n```go\nduolog x\n```\n")
	var got []string
	for _, c := range page.Commands("duolog") {
		got = append(got, strings.Join(c.Args, "|"))
	}
	want := []string{"produce|hello|it is paid|--key|order-42", "start", "health", "doctor", ""}
	if !slices.Equal(got, want) {
		t.Errorf("found %q, want %q", got, want)
	}
	if line := page.Commands("duolog")[1].Line; line != 5 {
		t.Errorf("the second call is said to be in line %d", line)
	}
}
