package s3

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"

	"github.com/duolog/duolog/internal/charset"
	"github.com/duolog/duolog/internal/vfs"
)

// maxFileBytes limits a file of settings, credentials or certificates.
const maxFileBytes = 4 << 20

func profileName() string {
	return cmp.Or(os.Getenv("AWS_PROFILE"), os.Getenv("AWS_DEFAULT_PROFILE"), "default")
}

// homeFile returns the path of a file in ~/.aws.
func homeFile(name string) string {
	home, _ := os.UserHomeDir()
	return filepath.Join(home, ".aws", name)
}

// readSections parses one of AWS's files into keys by section. A key that is indented below an empty one is named
// PARENT.KEY.
func readSections(file string) (map[string]map[string]string, error) {
	data, err := vfs.ReadFile(vfs.Disk{}, file, maxFileBytes)
	if err != nil {
		return nil, err
	}
	sections := map[string]map[string]string{"": {}}
	section, parent := "", ""
	parentIndent := 0
	for line := range strings.Lines(charset.Decode(data)) {
		indent := len(line) - len(strings.TrimLeft(line, " \t"))
		line, _, _ = strings.Cut(line, " #")
		line = strings.TrimSpace(line)
		if header, ok := strings.CutPrefix(line, "["); ok {
			header, _, _ = strings.Cut(header, "]")
			section = strings.Join(strings.Fields(header), " ")
			parent = ""
			if sections[section] == nil {
				sections[section] = map[string]string{}
			}
			continue
		}
		key, value, ok := strings.Cut(line, "=")
		if !ok || line[0] == '#' || line[0] == ';' {
			continue
		}
		key = strings.ToLower(strings.TrimSpace(key))
		value = strings.TrimSpace(value)
		switch {
		case parent != "" && indent > parentIndent:
			key = parent + "." + key
		case value == "":
			parent, parentIndent = key, indent
		default:
			parent = ""
		}
		sections[section][key] = value
	}
	return sections, nil
}

// readConfigFile returns the current profile of ~/.aws/config, with the S3 endpoint of its services section.
func readConfigFile() (map[string]string, error) {
	named := os.Getenv("AWS_CONFIG_FILE")
	sections, err := readSections(cmp.Or(named, homeFile("config")))
	if err != nil && named != "" && !errors.Is(err, os.ErrNotExist) {
		return nil, err // the default file is optional: a service account may have no access to its home
	}
	profile := sections["profile "+profileName()]
	if profile == nil && profileName() == "default" {
		profile = sections["default"]
	}
	if endpoint := sections["services "+profile["services"]]["s3.endpoint_url"]; endpoint != "" {
		profile["s3.endpoint_url"] = endpoint
	}
	return profile, nil
}
