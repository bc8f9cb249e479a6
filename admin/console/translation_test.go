package console

import (
	"encoding/json"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// the linter requires string literals in t() and forbids text outside it
	translated  = regexp.MustCompile(`\bt\(\s*'([^']+)'`)
	placeholder = regexp.MustCompile(`\{\w+\}`)
	han         = regexp.MustCompile(`\p{Han}`)
)

func TestEveryTextHasATranslation(t *testing.T) {
	sources := os.DirFS("web/src")
	raw, err := fs.ReadFile(sources, "zh-CN.json")
	if err != nil {
		t.Fatal(err)
	}
	var chinese map[string]string
	if err := json.Unmarshal(raw, &chinese); err != nil {
		t.Fatal(err)
	}
	for english, source := range texts(t, sources) {
		switch translation := chinese[english]; {
		case !han.MatchString(translation):
			t.Errorf("%s: zh-CN.json has no translation of %q", source, english)
		case !slices.Equal(placeholders(english), placeholders(translation)):
			t.Errorf("%q and %q have different placeholders", english, translation)
		}
		delete(chinese, english)
	}
	for english := range chinese {
		t.Errorf("zh-CN.json translates %q, which no page uses", english)
	}
}

// texts maps each English text to a file that uses it.
func texts(t *testing.T, sources fs.FS) map[string]string {
	found := map[string]string{}
	err := fs.WalkDir(sources, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasPrefix(path.Ext(name), ".ts") {
			return err
		}
		source, err := fs.ReadFile(sources, name)
		for _, match := range translated.FindAllSubmatch(source, -1) {
			found[string(match[1])] = name
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func placeholders(text string) []string {
	return slices.Sorted(slices.Values(placeholder.FindAllString(text, -1)))
}
