package httpapi

import (
	"strings"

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

type mirrorVerification struct {
	ofMirrorTopics
	Records bool   `query:"records"`
	Cursor  string `query:"cursor"`
}

func verifyMirror(c *call, r *client.Client, in mirrorVerification) (mirrorapi.Verification, error) {
	return admin.VerifyMirror(c.ctx, r, in.Mirror, in.selection(),
		mirrorapi.Verify{Records: in.Records, Cursor: in.Cursor})
}

// findingNames splits a list of findings, whose names have no commas.
func findingNames(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

type mirrorAcceptance struct {
	ofMirror
	Finding string `query:"finding"`
	Revoke  bool   `query:"revoke"`
}

func acceptFindings(c *call, r *client.Client, in mirrorAcceptance) (none, error) {
	change := mirrorapi.Alter{Action: mirrorapi.Accept, Findings: findingNames(in.Finding)}
	if in.Revoke {
		change.Action = mirrorapi.Revoke
	}
	return none{}, admin.AlterMirror(c.ctx, r, in.Mirror, change)
}

type mirrorPromotion struct {
	ofMirrorTopics
	Accept string `query:"accept"`
}

func promoteMirror(c *call, r *client.Client, in mirrorPromotion) (none, error) {
	return none{}, admin.AlterMirror(c.ctx, r, in.Mirror,
		mirrorapi.Alter{Action: mirrorapi.Promote, Selection: in.selection(), Findings: findingNames(in.Accept)})
}

type mirrorUpdate struct {
	ofMirror
	Body struct {
		Source         *mirrorapi.Source   `json:"source,omitempty"`
		Registry       *mirrorapi.Registry `json:"registry,omitempty"`
		BytesPerSecond *int64              `json:"bytesPerSecond,omitempty"`
		Exclude        *string             `json:"exclude,omitempty"`
		Cluster        *string             `json:"cluster,omitempty"`
	}
}

func updateMirror(c *call, r *client.Client, in mirrorUpdate) (none, error) {
	return none{}, admin.AlterMirror(c.ctx, r, in.Mirror, mirrorapi.Alter{
		Action: mirrorapi.Update, Source: in.Body.Source, BytesPerSecond: in.Body.BytesPerSecond,
		Registry: in.Body.Registry,
		Exclude:  in.Body.Exclude, Cluster: in.Body.Cluster,
	})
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
	DeleteTopics bool   `query:"deleteTopics"`
	Force        bool   `query:"force"`
	Accept       string `query:"accept"`
}

func deleteMirror(c *call, r *client.Client, in mirrorDeletion) (none, error) {
	return none{}, admin.AlterMirror(c.ctx, r, in.Mirror, mirrorapi.Alter{
		Action: mirrorapi.Delete, Selection: in.selection(), DeleteTopics: in.DeleteTopics, Force: in.Force,
		Findings: findingNames(in.Accept),
	})
}

type mirrorReversal struct {
	ofMirrorTopics
	Body mirrorapi.Reverse
}

func reverseMirror(c *call, r *client.Client, in mirrorReversal) (mirrorapi.ReversePlan, error) {
	return admin.ReverseMirror(c.ctx, r, in.Mirror, in.selection(), in.Body)
}
