package kafkacompat

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/duolog/duolog/kraft/controller"
	"github.com/duolog/duolog/kraft/image"
	"github.com/duolog/duolog/protocol/kafka"
	"github.com/duolog/duolog/service/route"
)

// DescribeConfigs, v0-v4: the configs of topics, groups and this node, including defaults.
//
// v1 config sources and synonyms (KIP-226); v3 types and documentation (KIP-569); v4 flexible. v2 changes only
// throttling. A node describes only its own broker configs; clients send the request to the broker concerned (KIP-133).

func (f *Front) describeConfigs(r *kafka.Request) kafka.Reply {
	req, caller := r.Body.(*kmsg.DescribeConfigsRequest), callerOf(r)
	return kafka.Deferred(func(context.Context) (kafka.Response, error) {
		plain := f.plainTopics(req)
		if describeCost(f.svc.Image(), req, plain) > f.options().RequestBytes { // closes the connection
			return nil, faultf(invalidRequest, "response for %d resources is too large; request fewer at a time",
				len(req.Resources))
		}
		return f.describeResources(&caller, req, plain), nil
	})
}

// Memory cost of a response entry: its struct, the data that it points to, and its encoded bytes.
const (
	configCost        = 224
	configSynonymCost = 128
	configDocCost     = 128 // encoded bytes only; the text is shared
)

// describeCost estimates the response's memory. Topics without overrides share one copy of the configs.
func describeCost(img *image.Image, req *kmsg.DescribeConfigsRequest, plain []bool) int64 {
	each := int64(configCost)
	if req.IncludeSynonyms {
		each += configSynonymCost
	}
	if req.IncludeDocumentation {
		each += configDocCost
	}
	all := int64(len(controller.TopicConfigs())) // a node has somewhat more, a group fewer
	sum := int64(0)
	if slices.Contains(plain, true) {
		sum = all * each
	}
	for i := range req.Resources {
		if plain != nil && plain[i] {
			sum += plainCost + int64(len(req.Resources[i].ResourceName))
			continue
		}
		entries := all
		if n := int64(len(req.Resources[i].ConfigNames)); n > 0 {
			entries = min(n, all)
		}
		sum += (1 + entries) * each
		for name, value := range overridesOf(img, &req.Resources[i]) {
			sum += each + 2*int64(len(name)+len(value)) // a synonym repeats them
		}
		if sum > math.MaxInt32 { // above any limit
			break
		}
	}
	return sum
}

// overridesOf returns the stored configs of a topic or group.
func overridesOf(img *image.Image, r *kmsg.DescribeConfigsRequestResource) map[string]string {
	switch r.ResourceType {
	case kmsg.ConfigResourceTypeTopic:
		if topic := route.ResolveKafka(img, r.ResourceName).Topic; topic != nil {
			return topic.Configs
		}
	case kmsg.ConfigResourceTypeGroupConfig:
		return route.GroupConfigs(img, r.ResourceName)
	}
	return nil
}

func (f *Front) describeResources(c *route.Caller, req *kmsg.DescribeConfigsRequest, plain []bool) kafka.Response {
	resp := kmsg.NewPtrDescribeConfigsResponse()
	resp.Resources = make([]kmsg.DescribeConfigsResponseResource, len(req.Resources))
	for i := range req.Resources {
		requested, out := &req.Resources[i], &resp.Resources[i]
		out.ResourceType, out.ResourceName = requested.ResourceType, requested.ResourceName
		if plain[i] {
			continue
		}
		out.Configs = []kmsg.DescribeConfigsResponseResourceConfig{}
		configs, err := f.configsOf(c, requested.ResourceType, requested.ResourceName)
		if err != nil {
			out.ErrorCode = codeOf(err)
			out.ErrorMessage = errorMessage(err)
			continue
		}
		out.Configs = append(out.Configs, describeAll(req, configs, requested.ConfigNames)...)
	}
	if !slices.Contains(plain, true) {
		return resp
	}
	return &plainConfigs{resp, plain, describeAll(req, f.configs().topicConfigs(nil), nil)}
}

// describeAll describes the named configs, or all of them if named is empty, ordered by name.
func describeAll(
	req *kmsg.DescribeConfigsRequest, configs []config, named []string,
) (all []kmsg.DescribeConfigsResponseResourceConfig) {
	slices.SortFunc(configs, func(a, b config) int { return cmp.Compare(a.name, b.name) })
	for n := range configs {
		if len(named) == 0 || slices.Contains(named, configs[n].name) {
			all = append(all, describeConfig(req, &configs[n]))
		}
	}
	return all
}

// configsOf returns the configs of a resource.
func (f *Front) configsOf(c *route.Caller, kind kmsg.ConfigResourceType, name string) ([]config, error) {
	img := f.svc.Image()
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		topic, err := f.topicToDescribe(c, img, name)
		if err != nil {
			return nil, err
		}
		return f.configs().topicConfigs(topic.Configs), nil
	case kmsg.ConfigResourceTypeGroupConfig:
		if name == "" {
			return nil, faultf(invalidRequest, "group id is empty")
		}
		return f.configs().groupConfigs(route.GroupConfigs(img, name)), nil
	case kmsg.ConfigResourceTypeBroker:
		if name == "" {
			return f.configs().clusterConfigs(), nil
		}
		if err := f.checkBroker(name); err != nil {
			return nil, err
		}
		return f.configs().brokerConfigs(), nil
	default:
		return nil, unknownResource(kind)
	}
}

// checkBroker returns an error unless name is this node's id.
func (f *Front) checkBroker(name string) error {
	id, err := strconv.ParseInt(name, 10, 32)
	switch {
	case err != nil:
		return faultf(invalidRequest, "invalid node id %.100q", name)
	case int32(id) != int32(f.svc.ID()):
		return faultf(invalidRequest, "node %d serves only its own configs; send the request to node %d", f.svc.ID(),
			id)
	}
	return nil
}

// unknownResource returns the error for an unsupported config resource type.
func unknownResource(kind kmsg.ConfigResourceType) error {
	switch kind {
	case kmsg.ConfigResourceTypeBrokerLogger:
		return faultf(invalidRequest,
			"broker logger configs are not supported; a node has one log level, set at startup (log.level)")
	case kmsg.ConfigResourceTypeClientMetrics:
		return faultf(invalidRequest, "client metrics configs are not supported")
	default:
		return faultf(invalidRequest, "unknown config resource type %d", kind)
	}
}

func describeConfig(req *kmsg.DescribeConfigsRequest, c *config) kmsg.DescribeConfigsResponseResourceConfig {
	out := kmsg.NewDescribeConfigsResponseResourceConfig()
	out.Name = c.name
	out.Value = c.shown(c.value())
	out.Source = c.source()
	out.IsDefault = c.source() == kmsg.ConfigSourceDefaultConfig
	out.ReadOnly = c.fixed
	out.IsSensitive = c.secret
	out.ConfigType = kmsg.ConfigType(c.kind)
	if req.IncludeSynonyms {
		for _, s := range c.synonyms {
			synonym := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
			synonym.Name = s.name
			synonym.Value = c.shown(s.value)
			synonym.Source = s.source
			out.ConfigSynonyms = append(out.ConfigSynonyms, synonym)
		}
	}
	if req.IncludeDocumentation && c.doc != "" {
		out.Documentation = &c.doc
	}
	return out
}
