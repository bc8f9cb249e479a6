package httpapi

import (
	"github.com/duolog/duolog/admin"
	"github.com/duolog/duolog/protocol/mirrorapi"
	"github.com/duolog/duolog/protocol/remoting/client"
)

func listMirrors(c *call, r *client.Client, _ none) ([]mirrorapi.Summary, error) {
	return admin.Mirrors(c.ctx, r)
}

func createMirror(c *call, r *client.Client, in struct{ Body mirrorapi.Create }) (mirrorapi.Preflight, error) {
	return admin.CreateMirror(c.ctx, r, &in.Body)
}

type ofMirror struct {
	Mirror string `path:"mirror"`
}

// ofMirrorTopics selects some topics of a mirror, by default all.
type ofMirrorTopics struct {
	ofMirror
	Topic   string `query:"topic"`
	Pattern string `query:"pattern"`
}

func (in *ofMirrorTopics) selection() mirrorapi.Selection {
	if in.Topic == "" {
		return mirrorapi.Selection{Pattern: in.Pattern}
	}
	return mirrorapi.Selection{Topics: []string{in.Topic}, Pattern: in.Pattern}
}

type mirrorQuery struct {
	ofMirrorTopics
	Partitions bool `query:"partitions"`
}

func getMirror(c *call, r *client.Client, in mirrorQuery) (mirrorapi.Status, error) {
	return admin.MirrorStatus(c.ctx, r, in.Mirror, mirrorapi.Query{
		Selection: in.selection(), Partitions: in.Partitions,
	})
}

type mirrorUpdate struct {
	ofMirror
	Body struct {
		Source         *mirrorapi.Source `json:"source,omitempty"`
		BytesPerSecond *int64            `json:"bytesPerSecond,omitempty"`
	}
}

func updateMirror(c *call, r *client.Client, in mirrorUpdate) (none, error) {
	return none{}, admin.AlterMirror(c.ctx, r, in.Mirror,
		mirrorapi.Alter{Action: mirrorapi.Update, Source: in.Body.Source, BytesPerSecond: in.Body.BytesPerSecond})
}

// controlMirror returns the handler of an action without further parameters.
func controlMirror(action string) func(*call, *client.Client, ofMirrorTopics) (none, error) {
	return func(c *call, r *client.Client, in ofMirrorTopics) (none, error) {
		return none{}, admin.AlterMirror(c.ctx, r, in.Mirror,
			mirrorapi.Alter{Action: action, Selection: in.selection()})
	}
}

type mirrorDeletion struct {
	ofMirrorTopics
	DeleteTopics bool `query:"deleteTopics"`
	Force        bool `query:"force"`
}

func deleteMirror(c *call, r *client.Client, in mirrorDeletion) (none, error) {
	return none{}, admin.AlterMirror(c.ctx, r, in.Mirror, mirrorapi.Alter{
		Action: mirrorapi.Delete, Selection: in.selection(), DeleteTopics: in.DeleteTopics, Force: in.Force,
	})
}
