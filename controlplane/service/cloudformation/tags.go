package cloudformation

import (
	"encoding/xml"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/internal/partition"
	cfnv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
)

// tagged adds the tags of the stack to the properties of a resource that can have some. Its own win.
func (s *scope) tagged(kind, id string, now values, tags []*cfnv1.Tag) values {
	property := schemaOf(kind).Tags.Property
	if property == "" {
		return now
	}
	all := map[string]any{"aws:cloudformation:stack-name": s.values["AWS::StackName"], "aws:cloudformation:stack-id": s.values["AWS::StackId"], "aws:cloudformation:logical-id": id}
	for _, t := range tags {
		all[t.GetKey()] = t.GetValue()
	}
	maps.Copy(all, mapOf(now[property]))
	out := maps.Clone(now)
	if out[property] = any(all); schemaOf(kind).Tags.Variant != "map" {
		out[property] = tagList(all)
	}
	return out
}

// retag changes the tags of a resource by the operations that its service has for that.
func (s *step) retag() {
	property := schemaOf(s.kind).Tags.Property
	before, now := mapOf(s.old[property]), mapOf(s.values[property])
	of, noun := s.service(), s.noun()
	if same(before, now) {
		return
	}
	var gone []string
	for _, key := range keysOf(before) {
		if _, kept := now[key]; !kept {
			gone = append(gone, key)
		}
	}
	add, remove := "TagResource", "UntagResource"
	in, added, removed := values{}, values{"Tags": now}, values{"TagKeys": gone}
	switch of {
	case "apigateway":
		in["ResourceArn"] = s.physical
		if !strings.HasPrefix(s.physical, "arn:") {
			path := "/" + strings.ToLower(noun) + "s/" + s.physical
			if noun == "Stage" {
				path = "/restapis/" + s.text("RestApiId") + "/stages/" + s.physical
			}
			in["ResourceArn"] = partition.ARN(of, service.CallerOf(s.ctx).Region, "", path)
		}
	case "ec2":
		add, remove = "CreateTags", "DeleteTags"
		in["ResourceIds"] = or(s.attributes[s.row.id], s.physical)
		removed = values{"Tags": tagList(only(before, gone...))}
	case "ecr":
		in["ResourceArn"] = s.attributes["Arn"]
	case "iam":
		add, remove, in[noun+"Name"] = "Tag"+noun, "Untag"+noun, s.physical
	case "lambda":
		in["Resource"] = s.attributes["Arn"]
	case "logs":
		in["ResourceArn"] = s.arn("logs", "log-group:"+s.physical)
	case "route53":
		add, remove = "ChangeTagsForResource", "ChangeTagsForResource"
		in["ResourceType"], in["ResourceId"] = "hostedzone", s.physical
		added, removed = values{"AddTags": now}, values{"RemoveTagKeys": gone}
	case "s3":
		s.run("s3.PutBucketSetting", values{"Bucket": s.physical, "Setting": "BucketTagging", "Document": tagging(now)})
		return
	case "ssm":
		add, remove = "AddTagsToResource", "RemoveTagsFromResource"
		in["ResourceType"], in["ResourceId"] = "Parameter", s.physical
	default:
		return
	}
	if len(gone) > 0 {
		s.run(of+"."+remove, merged(in, removed))
	}
	if len(now) > 0 {
		s.run(of+"."+add, merged(in, added))
	}
}

// tagging returns the document with the tags of a bucket.
func tagging(tags map[string]any) string {
	type tag struct{ Key, Value string }
	document := struct {
		XMLName xml.Name `xml:"http://s3.amazonaws.com/doc/2006-03-01/ Tagging"`
		Tags    []tag    `xml:"TagSet>Tag"`
	}{}
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		value, _ := text(tags[key])
		document.Tags = append(document.Tags, tag{key, value})
	}
	out, _ := xml.Marshal(document) // which has only texts
	return string(out)
}
