package controller

import (
	"errors"
	"strings"
	"testing"

	"github.com/duolog/duolog/kraft/image"
)

func clusterAt(level int32) *image.Image {
	return mustApply(new(image.Image), &image.Cluster{ID: "c1", FeatureLevel: level})
}

func registration(subject, text string, expected ...SubjectState) *RegisterSchema {
	content := image.SchemaContent{Type: "AVRO", Text: text}
	copy(content.GUID[:], text)
	content.Normalized = content.GUID
	return &RegisterSchema{SubjectChange: SubjectChange{subject, expected}, Content: content}
}

func TestSchemaCommandNeedsCheckedState(t *testing.T) {
	empty := clusterAt(schemasLevel)
	for name, first := range map[string]Command{
		"version": registration("a", "1"),
		"setting": &ConfigureSubject{SubjectChange{Subject: "a"}, map[string]string{"mode": "READONLY"}},
	} {
		img, _, _ := Run(empty, first, 1)
		_, records, result := Run(img, registration("a", "2", SubjectState{"a", 0}), 2)
		if err, _ := result.(error); !errors.Is(err, ErrSubjectChanged) || len(records) > 0 {
			t.Errorf("after a new %s: %v, %d records", name, result, len(records))
		}
		current := SubjectState{"a", img.Schemas().Subject("a").State}
		_, records, result = Run(img, registration("a", "2", current), 2)
		if len(records) == 0 {
			t.Errorf("after a new %s, with the current state: %v", name, result)
		}
	}
}

func TestSchemasWithEqualDigestsGetDifferentIDs(t *testing.T) {
	prefix := strings.Repeat("x", len(image.UUID{}))
	img, _, _ := Run(clusterAt(schemasLevel), registration("a", prefix+"1"), 1)
	if _, _, result := Run(img, registration("b", prefix+"2"), 1); result.(*image.SchemaVersion).ID != 2 {
		t.Errorf("%+v", result)
	}
}

func TestSchemaValidationNeedsFeatureLevel(t *testing.T) {
	for level, want := range map[int32]bool{schemasLevel - 1: false, schemasLevel: true} {
		check := &configCheck{img: clusterAt(level), topic: "t"}
		if err := check.value(topicConfigs, image.ValueSchemaValidation, "false"); (err == nil) != want {
			t.Errorf("level %d: %v", level, err)
		}
	}
}

func TestRejectedReplacementKeepsVersion(t *testing.T) {
	img, _, _ := Run(clusterAt(schemaSyncLevel), registration("a", "1"), 1)
	img, _, _ = Run(img, registration("b", "2"), 1)
	cmd := registration("a", "3")
	cmd.Version, cmd.ID, cmd.Replace = 1, 2, true
	_, records, result := Run(img, cmd, 2)
	if err, _ := result.(error); !errors.Is(err, ErrSchemaConflict) || len(records) > 0 {
		t.Errorf("with the id of another schema: %v, %d records", result, len(records))
	}
	cmd.ID = 1
	img, _, result = Run(img, cmd, 2)
	if s, _ := img.Schemas().Schema(image.DefaultContext, 1); s.Text != "3" {
		t.Errorf("with the id of the replaced version: %v, text %q", result, s.Text)
	}
}

func TestMirroredRegistryReservesIDs(t *testing.T) {
	for _, action := range []MirrorAction{FailOver, Remove} {
		m := image.Mirror{Name: "old", ID: number(7)}
		copied := registration("a", "1")
		copied.ID = 5
		img := clusterAt(schemaSyncLevel)
		for _, cmd := range []Command{
			&PutMirror{Mirror: m},
			&PutMirrorRegistry{RefOf(&m), image.MirrorSource{Addresses: []string{"http://a"}}},
			copied,
			&ControlMirror{Mirror: RefOf(&m), Do: Pause, All: true},
		} {
			img, _, _ = Run(img, cmd, 1)
		}
		if _, records, result := Run(img, registration("b", "2"), 1); len(records) > 0 {
			t.Errorf("a mirrored registry assigned an id: %+v", result)
		}
		img, _, _ = Run(img, &ControlMirror{Mirror: RefOf(&m), Do: action, All: true}, 1)
		img, _, _ = Run(img, &ControlMirror{Mirror: RefOf(&m), Do: Remove, All: true}, 1)
		_, _, result := Run(img, registration("b", "2"), 1)
		if v, _ := result.(*image.SchemaVersion); v == nil || v.ID != 5+ReservedSchemaIDs+1 {
			t.Errorf("after action %d: %+v", action, result)
		}
		if _, ok := img.MirrorRegistry("old"); ok {
			t.Error("the source registry outlives its mirror")
		}
	}
}
