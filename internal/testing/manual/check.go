package manual

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// translations is the directory of translated pages, which have the same names as the English ones in docs.
const translations = "docs/zh-CN"

// Check finds broken links, pages that no README links to, and translations whose code differs from the original.
func Check(root fs.FS) ([]string, error) {
	pages, err := Read(root)
	if err != nil {
		return nil, err
	}
	c := &checker{root: root, pages: map[string]*Page{}}
	for i := range pages {
		c.pages[pages[i].Path] = &pages[i]
	}
	for i := range pages {
		c.links(&pages[i])
		c.translation(&pages[i])
	}
	c.listed("README.md", "docs")
	c.listed("README.zh-CN.md", translations)
	if decisions := "docs/decisions"; c.pages[decisions+"/README.md"] != nil {
		c.listed(decisions+"/README.md", decisions)
	}
	if err := c.mentions(); err != nil {
		return nil, err
	}
	slices.Sort(c.findings)
	return c.findings, nil
}

type checker struct {
	root     fs.FS
	pages    map[string]*Page
	findings []string
}

func (c *checker) report(format string, args ...any) {
	c.findings = append(c.findings, fmt.Sprintf(format, args...))
}

func (c *checker) links(p *Page) {
	for _, l := range p.Links {
		if strings.Contains(l.Target, ":") { // an external link
			continue
		}
		file, anchor, _ := strings.Cut(l.Target, "#")
		name := p.Path
		if file != "" {
			name = path.Join(path.Dir(p.Path), file)
		}
		if problem := c.missing(name, anchor); problem != "" {
			c.report("%s:%d: %s: %s", p.Path, l.Line, l.Target, problem)
		}
	}
}

// missing returns the reason why a link to a file and heading is broken, or "".
func (c *checker) missing(name, anchor string) string {
	if _, err := fs.Stat(c.root, name); err != nil {
		return "no such file"
	}
	if page := c.pages[name]; anchor != "" && (page == nil || !page.Anchors[anchor]) {
		return "no such heading"
	}
	return ""
}

// listed checks that a README links to every page in a directory.
func (c *checker) listed(readme, folder string) {
	start := c.pages[readme]
	if start == nil {
		c.report("%s is missing", readme)
		return
	}
	for name := range c.pages {
		isTarget := func(l Link) bool {
			file, _, _ := strings.Cut(l.Target, "#")
			return path.Join(path.Dir(readme), file) == name
		}
		if path.Dir(name) == folder && name != readme && !slices.ContainsFunc(start.Links, isTarget) {
			c.report("%s does not link to %s", readme, name)
		}
	}
}

// translation checks that a translated page has the same code blocks as its original, so that a command is fixed in
// both languages.
func (c *checker) translation(p *Page) {
	original := "README.md"
	if path.Dir(p.Path) == translations {
		original = path.Join(path.Dir(translations), path.Base(p.Path))
	} else if p.Path != "README.zh-CN.md" {
		return
	}
	first := c.pages[original]
	if first == nil {
		c.report("%s has no original %s", p.Path, original)
		return
	}
	codeOf := func(p *Page) (texts []string) {
		for _, b := range p.Blocks {
			if b.Kind != "" && b.Kind != "text" { // skip diagrams and output, which are translated
				texts = append(texts, b.Kind+"\n"+withoutComments(b.Text))
			}
		}
		return texts
	}
	if a, b := codeOf(first), codeOf(p); !slices.Equal(a, b) {
		at := 0
		for at < min(len(a), len(b)) && a[at] == b[at] {
			at++
		}
		c.report("%s and %s have different code, starting at block %d", original, p.Path, at+1)
	}
}

var comment = regexp.MustCompile(`(?m)(^|\s+)(#|//) .*$`)

func withoutComments(code string) string { return comment.ReplaceAllString(code, "") }

var mention = regexp.MustCompile(`\bdocs/[A-Za-z0-9/_-]+\.(?:md|svg)(?:#[A-Za-z0-9_-]+)?`)

// mentions checks the pages that are referenced in comments, messages and manifests.
func (c *checker) mentions() error {
	return fs.WalkDir(c.root, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && skipDir(name):
			return fs.SkipDir
		case d.IsDir() ||
			!slices.Contains([]string{".go", ".yaml", ".yml", ".json", ".conf", ".properties", ""}, path.Ext(name)):
			return nil
		case strings.HasPrefix(name, "internal/testing/manual/"): // its tests reference nonexistent pages
			return nil
		}
		text, err := fs.ReadFile(c.root, name)
		if err != nil {
			return err
		}
		for _, found := range mention.FindAllString(string(text), -1) {
			file, anchor, _ := strings.Cut(found, "#")
			if problem := c.missing(file, anchor); problem != "" {
				c.report("%s: %s: %s", name, found, problem)
			}
		}
		return nil
	})
}
