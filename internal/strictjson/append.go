package strictjson

import "encoding/json"

// Append appends the value as JSON. Numbers keep their literals, and objects the order of their fields.
func (v *Value) Append(to []byte) []byte {
	switch v.Kind {
	case Null:
		return append(to, "null"...)
	case String:
		return appendString(to, v.Text)
	case Array:
		return append(v.appendItems(append(to, '[')), ']')
	case Object:
		return append(v.appendItems(append(to, '{')), '}')
	}
	return append(to, v.Text...)
}

func (v *Value) appendItems(to []byte) []byte {
	for i := range v.Items {
		if i > 0 {
			to = append(to, ',')
		}
		if v.Kind == Object {
			to = append(appendString(to, v.Items[i].Name), ':')
		}
		to = v.Items[i].Append(to)
	}
	return to
}

func appendString(to []byte, text string) []byte {
	quoted, _ := json.Marshal(text) // strings always encode
	return append(to, quoted...)
}
