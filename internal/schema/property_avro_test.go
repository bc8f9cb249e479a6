package schema

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// The generator and the reader below work on plain JSON and follow the specification's section on schema resolution.
// They share no code with the checker.

type plain = map[string]any

func generateAvro(c chooser, path string, depth int) any {
	name := choose(c, path+"n", "A", "A", "A", "B") + path
	switch kind := c.pick(path, 12); {
	case depth == 0, depth < 3 && kind < 2:
		fields := []any{}
		for i := range 1 + c.pick(path+"c", 3) {
			at := fmt.Sprint(path, "_", i)
			f := plain{"name": fmt.Sprint(choose(c, at+"f", "f", "f", "g"), i), "type": generateAvro(c, at, depth+1)}
			if c.pick(at+"a", 3) == 0 {
				f["aliases"] = []any{fmt.Sprint("f", i)}
			}
			if c.pick(at+"d", 2) == 0 {
				f["default"] = generateAvroDefault(f["type"])
			}
			if c.pick(at+"x", 40) == 0 {
				f["default"] = "invalid for most types"
			}
			fields = append(fields, f)
		}
		return plain{"type": "record", "name": name, "fields": fields, "aliases": choose(c, path+"l", []any{}, []any{"A" + path})}
	case kind == 2:
		t := plain{"type": "enum", "name": name, "symbols": []any{"X", "Y", "Z"}[:1+c.pick(path+"s", 3)]}
		if c.pick(path+"e", 3) == 0 {
			t["default"] = "X"
		}
		return t
	case kind == 3:
		return plain{"type": "fixed", "name": name, "size": 1 + c.pick(path+"z", 2)}
	case kind == 4 && depth < 3:
		return plain{"type": "array", "items": generateAvro(c, path+"i", depth+1)}
	case kind == 5 && depth < 3:
		return plain{"type": "map", "values": generateAvro(c, path+"v", depth+1)}
	case kind < 8 && depth < 3:
		return []any{choose(c, path+"u", "null", "int", "string"), generateAvro(c, path+"b", 3)}
	}
	return choose(c, path+"p", "null", "boolean", "int", "long", "float", "double", "bytes", "string")
}

func kindOf(t any) string {
	switch t := t.(type) {
	case []any:
		return "union"
	case plain:
		return t["type"].(string)
	}
	return t.(string)
}

func generateAvroDefault(t any) any {
	switch kindOf(t) {
	case "union":
		return generateAvroDefault(t.([]any)[0])
	case "record":
		value := plain{}
		for _, f := range t.(plain)["fields"].([]any) {
			value[f.(plain)["name"].(string)] = generateAvroDefault(f.(plain)["type"])
		}
		return value
	}
	return plain{
		"null": nil, "boolean": true, "int": 1, "long": 1, "float": 1, "double": 1, "bytes": "X", "string": "X",
		"enum": "X", "fixed": "X", "array": []any{}, "map": plain{},
	}[kindOf(t)]
}

// avroTypesMatch is the specification's rule for selecting a type, without looking into it.
func avroTypesMatch(r, w any) bool {
	promotions := []string{
		"int long", "int float", "int double", "long float", "long double", "float double", "string bytes", "bytes string",
	}
	if kindOf(r) != kindOf(w) {
		return slices.Contains(promotions, kindOf(w)+" "+kindOf(r))
	}
	read, _ := r.(plain)
	written, _ := w.(plain)
	aliases, _ := read["aliases"].([]any)
	return (read["name"] == written["name"] || slices.Contains(aliases, written["name"])) && read["size"] == written["size"]
}

// readAvro generates one value of the type w while it reads the value as the type r.
func readAvro(r, w any, random *rand.Rand) error {
	if branches, ok := w.([]any); ok {
		return readAvro(r, branches[random.IntN(len(branches))], random)
	}
	if branches, ok := r.([]any); ok {
		if i := slices.IndexFunc(branches, func(branch any) bool { return avroTypesMatch(branch, w) }); i >= 0 {
			return readAvro(branches[i], w, random)
		}
	}
	if !avroTypesMatch(r, w) {
		return fmt.Errorf("a value of %s is not a %s", jsonOf(w), jsonOf(r))
	}
	read, _ := r.(plain)
	written, _ := w.(plain)
	switch kindOf(r) {
	case "array":
		return readAvro(read["items"], written["items"], random)
	case "map":
		return readAvro(read["values"], written["values"], random)
	case "enum":
		symbols := written["symbols"].([]any)
		symbol := symbols[random.IntN(len(symbols))]
		if read["default"] == nil && !slices.Contains(read["symbols"].([]any), symbol) {
			return fmt.Errorf("symbol %s is unknown", symbol)
		}
	case "record":
		for _, f := range read["fields"].([]any) {
			if err := readAvroField(f.(plain), written["fields"].([]any), random); err != nil {
				return err
			}
		}
	}
	return nil
}

func readAvroField(f plain, written []any, random *rand.Rand) error {
	aliases, _ := f["aliases"].([]any)
	for _, w := range written {
		if name := w.(plain)["name"]; name == f["name"] || slices.Contains(aliases, name) {
			return readAvro(f["type"], w.(plain)["type"], random)
		}
	}
	branches, ok := f["type"].([]any)
	if !ok {
		branches = []any{f["type"]}
	}
	value, hasDefault := f["default"]
	fits := func(t any) bool { return jsonOf(generateAvroDefault(t))[0] == jsonOf(value)[0] } // the same JSON type
	if !hasDefault || !slices.ContainsFunc(branches, fits) {
		return fmt.Errorf("field %s has no value", f["name"])
	}
	return nil
}

func TestAvroVerdictsHoldForData(t *testing.T) {
	generate := func(c chooser) string { return jsonOf(generateAvro(c, "", 0)) }
	checkVerdicts(t, Avro, generate, func(reader, writer *Schema, random *rand.Rand) (err error) {
		var r, w any
		_ = json.Unmarshal([]byte(reader.Text()), &r) // printed by Parse
		_ = json.Unmarshal([]byte(writer.Text()), &w)
		for i := 0; i < 30 && err == nil; i++ {
			err = readAvro(r, w, random)
		}
		return err
	})
}
