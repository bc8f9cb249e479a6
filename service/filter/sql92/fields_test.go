package sql92

import (
	"strings"
	"testing"
)

type fields map[string]string

func (f fields) Property(name string) []byte {
	if text, ok := f[name]; ok {
		return append([]byte{}, text...)
	}
	return nil
}

func TestFieldVerdicts(t *testing.T) {
	data := fields{
		"value.total": "129.90", "value.id": "9007199254740993", "value.parent": "9007199254740992", "value.note": "",
		"value.paid": "false", "value.items.0.sku": "A-1", "value.名": "x",
	}
	for text, want := range map[string]bool{
		"value.total > 100":                     true,
		"value.total BETWEEN 129 AND 130":       true,
		"value.total = 129.9":                   true,
		"value.id > 5":                          true,
		"value.id = 9007199254740993":           true,
		"value.id = 9007199254740992":           false,
		"value.id > value.parent":               true,
		"value.note = ''":                       true,
		"value.note IS NULL":                    false,
		"value.other IS NULL":                   true,
		"value.paid = FALSE":                    true,
		"NOT value.paid":                        true,
		"value.items.0.sku IN ('A-1')":          true,
		"value.items.0.sku > 1":                 false,
		`"value.名" = 'x'`:                       true,
		"value.items.0.sku = 1 OR value.id > 5": true,
	} {
		e, err := ParseFields(text, "value", "key")
		if err != nil || e.Matches(data) != want {
			t.Errorf("%s: error %v, want %v", text, err, want)
		}
	}
	if _, err := ParseFields("total > 1", "value", "key"); err == nil || !strings.Contains(err.Error(), "value.total") {
		t.Errorf("a field without a root gave %v", err)
	}
}

func TestFieldsCompareAll64BitIntegers(t *testing.T) {
	data := fields{
		"value.min": "-9223372036854775808", "value.half": "9223372036854775808", "value.max": "18446744073709551615",
	}
	for text, want := range map[string]bool{
		"value.min = -9223372036854775808":  true,
		"value.min = 9223372036854775808":   false,
		"value.min < -9223372036854775807":  true,
		"value.min > -18446744073709551615": true,
		"value.min < value.half":            true,
		"value.half > 9223372036854775807":  true,
		"value.half = 9223372036854775809":  false,
		"value.max = 18446744073709551615":  true,
		"value.max > 18446744073709551614":  true,
		"value.max = -1":                    false,
		"value.max > 1.5":                   true,
	} {
		e, err := ParseFields(text, "value")
		if err != nil || e.Matches(data) != want {
			t.Errorf("%s: error %v, want %v", text, err, want)
		}
	}
}
