package fsm_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/fsm"
	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// describe returns the write of an UpdateRestApi call that arrived at another node.
func describe(api int, modified uint64) *statev1.Txn {
	id := fmt.Sprintf("api%07d", api)
	key := &statev1.Key{Type: statev1.Type_TYPE_REST_API, Account: "123456789012", Region: "us-west-2", Id: id}
	hash := bytes.Repeat([]byte{1}, 32)
	return &statev1.Txn{
		Guards: []*statev1.Guard{{Key: key, ModifyIndex: modified}},
		Puts: []*statev1.Record{{Key: key, Value: &statev1.Record_RestApi{RestApi: &apigatewayv1.RestApi{
			Id: proto.String(id), Name: proto.String("orders"), Description: proto.String(fmt.Sprint("version ", modified)),
			CreatedDate: proto.Float64(1.7e9), ApiKeySource: proto.String("HEADER"), RootResourceId: proto.String("abcdefghij"),
			EndpointConfiguration: &apigatewayv1.EndpointConfiguration{Types: &awsv1.StringList{Values: []string{"PRIVATE"}}, IpAddressType: proto.String("dualstack")},
		}}}},
		Audit: &statev1.AuditEvent{
			TimeUnixNano: 1.7e18, Operation: "apigateway:UpdateRestApi", Account: key.GetAccount(), Region: key.GetRegion(),
			Principal: "arn:aws:iam::123456789012:root", Source: "127.0.0.1", UserAgent: "grpc-go/1.85.0",
			RequestId: "c6af9ac6-7b61-11e6-9a41-93e8deadbeef",
			Changes:   []*statev1.AuditChange{{Key: key, Before: hash, After: hash}},
		},
		Receipt: &statev1.Receipt{Session: "node-2/6c62272e07bb0142", Call: modified, Answer: &statev1.Token{
			Operation: "invocation", ExpiresAt: 1.7e9, SealedBy: "key", Response: bytes.Repeat([]byte{2}, 250),
		}},
	}
}

// BenchmarkApply applies entries of 25 writes each to some of 64 APIs. The APIs are never read.
func BenchmarkApply(b *testing.B) {
	const apis, writes = 64, 25
	var logs []*raft.Log
	modified := make([]uint64, apis)
	for at := 0; len(logs) < 500; {
		entry, index := &statev1.Entry{}, uint64(len(logs)+1)
		for range writes {
			entry.Txns = append(entry.Txns, describe(at%apis, modified[at%apis]))
			modified[at%apis] = index
			at++
		}
		data, err := proto.Marshal(entry)
		if err != nil {
			b.Fatal(err)
		}
		logs = append(logs, &raft.Log{Index: index, Data: data, Extensions: []byte("sealed")})
	}
	b.ReportAllocs()
	var f *fsm.FSM
	for i := 0; b.Loop(); i++ {
		if i%len(logs) == 0 {
			f = fsm.New(state.New(), nil)
		}
		for _, r := range f.Apply(logs[i%len(logs)]).([]state.Result) {
			if r.Refused != nil {
				b.Fatal("refused")
			}
		}
	}
}
